#!/usr/bin/env python3
"""Validates results against results/walrus.bench.v1.schema.json, and the schema against its prose.

  schema_test.py HARNESS PROJECT

Exit code 77 (skipped) when the jsonschema module is missing.
"""

import copy
import json
import re
import subprocess
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

SKIPPED = 77
SCENARIO = """
name = "tiny"
repetitions = 1
[workload]
payload_bytes = 100
max_bytes = "1MiB"
[[system]]
name = "sut"
driver = "file"
[[row]]
name = "appends"
durability = "process"
systems = ["sut"]
baseline = "sut"
[[row]]
name = "restart"
measure = "restart"
durability = "process"
systems = ["sut"]
"""
KAFKA_SCENARIO = """
name = "kafka"
repetitions = 1
[[system]]
name = "sut"
driver = "walrusd"
settings = {warm_up = "0s"}
[[row]]
name = "groups"
measure = "tail"
durability = "process"
systems = ["sut"]
expect = ["rate>1"]
workload = {partitions = 4, keys = 10, groups = 1, rate_per_s = 500, duration = "5s"}
"""

harness = project = Path()


def property_names(node) -> set[str]:
    """Every key that a document may have, wherever."""
    names = set()
    if isinstance(node, dict):
        names |= set(node.get("properties", {}))
        for value in node.values():
            names |= property_names(value)
    elif isinstance(node, list):
        for value in node:
            names |= property_names(value)
    return names


class SchemaTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.schema = json.loads((project / "results/walrus.bench.v1.schema.json").read_text())
        cls.validator = jsonschema.Draft202012Validator(cls.schema)
        cls.prose = (project / "results/schema.md").read_text()

    def problems(self, document) -> list[str]:
        errors = self.validator.iter_errors(document)
        return [f"{error.json_path}: {error.message[:200]}" for error in errors]

    def fresh_result(self, text: str = SCENARIO) -> dict:
        with tempfile.TemporaryDirectory() as folder:
            scenario = Path(folder) / "tiny.toml"
            scenario.write_text(text)
            bundle = Path(folder) / "bundle"
            command = [harness, "run", "--quiet", "--no-gate", "--out", bundle, scenario]
            done = subprocess.run(command, capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            return json.loads((bundle / "result.json").read_text())

    def test_the_schema_itself_is_valid(self):
        jsonschema.Draft202012Validator.check_schema(self.schema)

    def test_every_reference_bundle_is_valid(self):
        bundles = sorted((project / "results/reference").glob("*/result.json"))
        self.assertTrue(bundles)
        for bundle in bundles:
            self.assertEqual(self.problems(json.loads(bundle.read_text())), [], bundle)

    def test_the_bundles_of_earlier_versions_are_valid(self):
        with tarfile.open(project / "harness/report/testdata/released_bundles.tar.xz") as archive:
            names = [name for name in archive.getnames() if name.endswith("/result.json")]
            self.assertTrue(names)
            for name in names:
                self.assertEqual(self.problems(json.load(archive.extractfile(name))), [], name)

    def test_a_fresh_result_is_valid_and_nothing_else_may_be_in_it(self):
        result = self.fresh_result()
        self.assertEqual(self.problems(result), [])
        repetition = result["rows"][0]["systems"][0]["repetitions"][0]
        for place, key in ((result, "x"), (result["run"], "x"), (repetition["write"], "x")):
            place[key] = 1
            self.assertTrue(self.problems(result))
            del place[key]
        broken = copy.deepcopy(result)
        broken["rows"][0]["systems"][0]["repetitions"][0]["write"]["appends"] = -1
        self.assertTrue(self.problems(broken))
        broken = copy.deepcopy(result)
        del broken["rows"][0]["systems"][0]["repetitions"][0]["read_back"]
        self.assertTrue(self.problems(broken), "checked, but nothing says what was found")

    def test_the_result_of_a_kafka_workload_is_valid(self):
        result = self.fresh_result(KAFKA_SCENARIO)
        if skipped := result["rows"][0]["systems"][0]["skipped"]:
            self.skipTest(skipped)
        self.assertEqual(self.problems(result), [])
        self.assertEqual(result["rows"][0]["row"]["workload"]["stream"]["partitions"], 4)

    def test_the_program_prints_this_schema(self):
        printed = subprocess.check_output([harness, "report", "--format", "schema"], text=True)
        self.assertEqual(json.loads(printed), self.schema)

    def test_every_key_of_the_schema_is_in_the_prose(self):
        words = set()
        for code in re.findall(r"`([^`]+)`", self.prose):
            words |= set(re.findall(r"\w+", code))
        self.assertEqual(sorted(property_names(self.schema) - words), [])

    def test_every_key_of_the_tables_is_in_the_schema(self):
        named = set()
        for line in self.prose.splitlines():
            if not line.startswith("| `"):
                continue
            for code in re.findall(r"`([^`]+)`", line.split("|")[1]):
                named |= set(re.findall(r"[a-z]\w*", code))
        self.assertTrue(named)
        self.assertEqual(sorted(named - property_names(self.schema)), [])


if __name__ == "__main__":
    try:
        import jsonschema
    except ImportError:
        print("SKIPPED: no jsonschema module; scripts/setup.sh installs it")
        sys.exit(SKIPPED)
    harness, project = (Path(argument) for argument in sys.argv[1:3])
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
