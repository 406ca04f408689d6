#!/usr/bin/env python3
"""How walrus-harness reads scenario files, and whether the reference documents every key.

  scenario_files_test.py HARNESS PROJECT [Class.method]
"""

import contextlib
import csv
import io
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
from pathlib import Path

HARNESS, PROJECT = (Path(word).resolve() for word in sys.argv[1:3])

SYSTEM = '[[system]]\nname = "s"\ndriver = "file"\n'
ROW = '[[row]]\nname = "r"\ndurability = "process"\nsystems = ["s"]\n'
BENCHMARK = 'name = "n"\n' + SYSTEM + ROW
RESILIENCE = 'name = "n"\nkind = "resilience"\n' + SYSTEM
WORKLOAD = """name: café
topics: 1
messageSize: 100
producersPerTopic: 1
producerRate: 10
testDurationMinutes: 1
"""


def harness(*arguments):
    return subprocess.run([HARNESS, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=120).stdout


class FileCase(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, content, name="s.toml"):
        path = self.work / name
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    def validate(self, content, name="s.toml"):
        return harness("validate", self.write(content, name))


class Reference(FileCase):
    """For a word that resembles no known one, the parser's error lists all that it accepts."""

    UNKNOWN = "q" * 40
    KEY = f"{UNKNOWN} = 1\n"

    def accepted(self, text, name="s.toml"):
        output = self.validate(text, name)
        lists = re.findall(self.UNKNOWN + r'" \(known: ([^)]*)\)', output)
        self.assertTrue(lists, output)
        return {word for words in lists for word in words.split(", ")}

    def assert_documented(self, heading, words):
        page = (PROJECT / "harness/docs/scenario-reference.md").read_text()
        section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^##|\Z)", page, re.M | re.S)
        self.assertIsNotNone(section, heading)
        documented = set(re.findall(r"`\[*([\w.*-]+)\]*`", section[1]))
        self.assertEqual(words - documented, set(), f"missing under '{heading}'")

    def test_every_key_of_a_table_is_documented(self):
        for heading, text in {
            "Benchmark scenarios": self.KEY + BENCHMARK,
            "Systems": 'name = "n"\n' + SYSTEM + self.KEY + ROW,
            "Rows": BENCHMARK + self.KEY,
            "Workloads": BENCHMARK + "[workload]\n" + self.KEY,
            "Fault injection scenarios": self.KEY + RESILIENCE,
            "Load": RESILIENCE + "[load]\n" + self.KEY,
            "Churn": RESILIENCE + "[churn]\n" + self.KEY,
            "Operator": RESILIENCE + "[operator]\n" + self.KEY,
            "Phases": RESILIENCE + "[phases]\n" + self.KEY,
            "Checks": RESILIENCE + "[check]\n" + self.KEY,
            "Availability": RESILIENCE + "[availability]\n" + self.KEY,
            "Suites": f'name = "n"\nkind = "suite"\n{self.KEY}[[variant]]\n{self.KEY}',
        }.items():
            self.assert_documented(heading, self.accepted(text))

    def test_every_fault_and_its_keys_are_documented(self):
        kinds = self.accepted(RESILIENCE + f'[[fault]]\nkind = "{self.UNKNOWN}"\n')
        self.assert_documented("Faults", kinds)
        faults = "".join(f'[[fault]]\nkind = "{kind}"\n{self.KEY}' for kind in kinds)
        self.assert_documented("Faults", self.accepted(RESILIENCE + faults))

    def test_every_value_of_an_enumeration_is_documented(self):
        unknown = f'"{self.UNKNOWN}"'
        for heading, text in [
            ("Rows", BENCHMARK + f"measure = {unknown}\nending = {unknown}\n"),
            ("Rows", BENCHMARK.replace('"process"', unknown)),
            ("Workloads", BENCHMARK + f"[workload]\nload = {unknown}\narrivals = {unknown}\n"),
            ("Fault injection scenarios", f"network = {unknown}\n" + RESILIENCE),
            ("Faults", RESILIENCE + f'[[fault]]\nkind = "kill"\ntarget = {unknown}\n'),
            ("Checks", RESILIENCE + f"[check]\nexpect = [{unknown}]\n"),
            ("Checks", RESILIENCE + f"[check]\nflat = [{unknown}]\n"),
        ]:
            self.assert_documented(heading, self.accepted(text))

    def test_every_driver_setting_is_documented(self):
        names = {driver["name"] for driver in json.loads(harness("-o", "json", "list"))["drivers"]}
        self.assert_documented("Systems", names)
        for name in names - {"null"}:  # The null driver has no settings.
            system = SYSTEM.replace("file", name) + f"settings = {{ {self.UNKNOWN} = 1 }}\n"
            heading = "kafka and walrusd" if name in ("kafka", "walrusd") else name
            self.assert_documented(f"Settings of {heading}",
                                   self.accepted('name = "n"\n' + system + ROW))

    def test_every_openmessaging_key_is_documented(self):
        keys = self.accepted(WORKLOAD + f"{self.UNKNOWN}: 1\n", "w.yaml")
        self.assert_documented("OpenMessaging workloads", keys)


class Tutorials(FileCase):
    """Checks the files and commands of the tutorials without measuring anything."""

    def check_page(self, name: str) -> None:
        page = (PROJECT / "harness/docs" / name).read_text()
        files = re.findall(r"(?ms)^cat >(\S+) <<'END'\n(.*?)^END$", page)
        commands = re.findall(r"(?m)^(?:\$ )?walrus-harness (.*)", page)
        self.assertTrue(commands)
        for subcommand, *words in map(shlex.split, commands):
            usage = harness(subcommand, "--help")
            self.assertIn(f" {subcommand} [OPTIONS]", usage)
            self.assertLessEqual({word for word in words if word.startswith("--")},
                                 set(re.findall(r"--[\w-]+", usage)))
        overrides = [f"--set={value}" for value in re.findall(r"--set ([\w.]+=\w+)", page)]
        for file_name, content in files:
            path = self.write(content, file_name)
            if 'kind = "driver"' not in content:  # The scenario that uses a driver file checks it.
                self.assertIn(f"{file_name}: ok", harness("validate", path, *overrides))

    def test_compare_systems(self) -> None:
        if re.search(r"rocksdb .*not in this build", harness("list")):
            self.skipTest("the harness was built without RocksDB")
        self.check_page("benchmarking.md")

    def test_gate_ci(self) -> None:
        self.check_page("gate-tutorial.md")

    def test_a_system_under_faults(self) -> None:
        self.check_page("fault-tutorial.md")


class Advice(FileCase):
    def test_an_error_names_the_table_as_written(self):
        for scenario in (BENCHMARK, RESILIENCE):
            for table in ("[load]", "[workload]"):
                self.assertIn(f'{table}: unknown key "record_size" (did you mean "payload_bytes"?)',
                              self.validate(f"{scenario}{table}\nrecord_size = 100\n"))

    def test_a_misspelled_override_is_not_blamed_on_the_file(self):
        self.assertIn('s.toml with --set: [load]: unknown key "durabilty"',
                      harness("validate", self.write(RESILIENCE), "--set=load.durabilty=process"))

    def test_a_misplaced_key_is_told_its_place(self):
        output = self.validate(RESILIENCE + "nodes = 3\nrate = 5\nseed = 1\n")
        for advice in ("settings.nodes under [[system]]", "workload table", "top of the file"):
            self.assertIn(advice, output)

    def test_a_synonym_draws_one_error(self):
        output = self.validate(RESILIENCE + '[[fault]]\ntype = "kill"\nafter = "1s"\n')
        self.assertEqual([line.split()[-1] for line in output.splitlines()], ['"at"?)', '"kind"?)'])

    def test_the_name_of_a_flag_is_accepted(self):
        load = '[load]\nrecord-bytes = 100\nmax-record-bytes = "1KiB"\n'
        self.assertIn(": ok", self.validate(BENCHMARK + load))

    def test_side_is_valid_and_hides_no_other_error(self):
        text = BENCHMARK.replace('"file"', '"command"\nsettings.library = "{side}/a {data}"\n'
                                 'settings.durability.process = ""')
        self.assertIn("ok (only for gate", self.validate(text))
        self.assertIn("unknown placeholder {dta}", self.validate(text.replace("{data}", "{dta}")))

    def test_the_output_of_explore_is_not_taken_for_a_bundle(self):
        page = self.write("", "crash-points.html")
        (self.work / "finding-1").mkdir()
        for subcommand in ("report", "verify"):
            output = harness(subcommand, self.work)
            for advice in ("directory of explore", str(page), f" replay {self.work}/finding-1"):
                self.assertIn(advice, output)


class Reading(FileCase):
    def test_the_yaml_suffix_may_have_any_case(self):
        for name in ("w.YAML", "w.Yml"):
            self.assertIn(": ok", self.validate(WORKLOAD, name))

    def test_a_duplicate_yaml_key_is_rejected_with_both_lines(self):
        self.assertIn('w.yaml:7: duplicate key "topics": it is already set on line 2',
                      self.validate(WORKLOAD + '"topics": 2\n', "w.yaml"))

    def test_a_second_yaml_document_is_rejected(self):
        self.assertIn(": ok", self.validate(f"---\n{WORKLOAD}---\n", "w.yaml"))
        self.assertIn("2 YAML documents", self.validate(f"{WORKLOAD}---\n{WORKLOAD}", "w.yaml"))

    def test_the_error_names_the_encoding_of_a_toml_file(self):
        for encoding in ("UTF-16-LE", "UTF-16-BE", "UTF-32-LE", "UTF-32-BE"):
            expected = f"encoded as {encoding[:6]}"
            self.assertIn(f"{expected};", self.validate(BENCHMARK.encode(encoding)))
            self.assertIn(f"{expected} with a byte order mark (BOM)",
                          self.validate(("\ufeff" + RESILIENCE).encode(encoding)))
        self.assertIn("w.yaml:1: byte 0xe9 is not valid UTF-8",
                      self.validate(WORKLOAD.encode("latin-1"), "w.yaml"))
        self.assertIn("s.toml:2: a byte order mark", self.validate("\n\ufeff" + BENCHMARK))

    def test_a_utf8_bom_and_utf16_yaml_are_accepted(self):
        self.assertIn(": ok", self.validate("\ufeff" + BENCHMARK))
        for encoding in ("utf-8-sig", "utf-16"):
            self.assertIn(": ok", self.validate(WORKLOAD.encode(encoding), "w.yaml"))

    def test_patience_is_an_alias_of_timeout_multiplier(self):
        check = RESILIENCE + "[check]\n"
        self.assertNotIn("[check]", self.validate(check + "timeout_multiplier = 2\n"))
        self.assertNotIn("[check]", self.validate(check + "patience = 2\n"))
        self.assertIn("set only one", self.validate(check + "patience = 2\ntimeout_multiplier = 2"))


class Released(FileCase):
    def test_the_scenario_and_driver_files_of_every_release_still_load(self):
        """The archive holds the directory `scenarios` of each release, without its documents."""
        with tarfile.open(PROJECT / "harness/scenario/testdata/released.tar.xz") as archive:
            archive.extractall(self.work)
        paths = [*self.work.rglob("*.toml"), *self.work.rglob("*.yaml")]
        self.assertGreater(len(paths), 300)
        files = json.loads(harness("-o", "json", "validate", *paths))
        self.assertEqual([each["problems"] for each in files if not each["ok"]], [])


class Options(FileCase):
    def test_validate_applies_overrides(self):
        output = harness("validate", "--set", "load.producers=[1, 2]", self.write(BENCHMARK))
        self.assertIn("ok (2 rows", output)

    def test_validate_accepts_a_scenario_that_is_only_for_explore(self):
        drivers = json.loads(harness("-o", "json", "list"))["drivers"]
        for name in {"rocksdb", "upstream"} & {each["name"] for each in drivers}:
            path = PROJECT / f"scenarios/known/stores/{name}.toml"
            self.assertIn(": ok (only for explore", harness("validate", path))
            self.assertIn("use: walrus-harness explore", harness("run", path))
            for mistake in ("system.0.settings.typo=1", "load.durability=quorum-disk"):
                self.assertNotIn(": ok", harness("validate", "--set", mistake, path))

    def test_simultaneous_runs_get_their_own_bundles(self):
        path = self.write(RESILIENCE + '[load]\ndurability = "process"\n[phases]\n'
                          'warm_up = "0s"\nsteady = "100ms"\nfault = "0s"\nhealed = "10ms"\n')
        # Another run has taken the name, in whichever second these two start.
        for second in range(now := int(time.time()), now + 300):
            name = time.strftime("bundles/%Y%m%d-%H%M%S-n-7", time.gmtime(second))
            (self.work / name).mkdir(parents=True)
        runs = [subprocess.Popen([HARNESS, "run", "--seed=7", path], cwd=self.work,
                                 stdout=subprocess.DEVNULL) for _ in range(2)]
        for run in runs:
            run.wait()
        self.assertEqual(len(list(self.work.glob("bundles/*-n-7-[23]/result.json"))), 2)
        self.assertEqual(list(self.work.glob("bundles/*-n-7/*")), [])

    def test_a_part_of_a_suite_can_be_selected(self):
        self.write(RESILIENCE + '[load]\ndurability = "process"\n[phases]\n'
                   'warm_up = "0s"\nsteady = "100ms"\nfault = "0s"\nhealed = "10ms"\n')
        suite = self.write('name = "v"\nkind = "suite"\nscenarios = ["s.toml"]\n'
                           + "".join(f'[[variant]]\nname = "{name}"\n' for name in "abcd"),
                           "v.toml")
        run = ["run", "--out", self.work / "out", suite]
        output = harness(*run, "--scenario", "n-[bc]", "--scenario", "*d", "--shard", "2/2")
        self.assertEqual(re.findall(r"^  (n-.) ", output.partition("exit code")[2], re.M), ["n-c"])
        self.assertIn("no scenario matches", harness(*run, "--scenario", "n-e"))
        self.assertIn("selects none", harness(*run, "--shard", "5/5"))
        for shard in ("0/2", "3/2", "1", "a/b"):
            self.assertIn("is not K/N", harness(*run, "--shard", shard))

    def test_doctor_says_what_a_fault_lacks(self):
        done = subprocess.run([HARNESS, "-o", "json", "doctor", "--data", self.work],
                              env={**os.environ, "PATH": str(self.work)}, stdout=subprocess.PIPE)
        faults = json.loads(done.stdout)["faults"]
        self.assertTrue(faults["kill"]["available"])
        self.assertFalse(faults["cut-object-store"]["available"])
        self.assertIn("--with-minio", faults["cut-object-store"]["advice"])


class Running(FileCase):
    def test_an_interrupted_rate_search_reports_its_finished_steps(self):
        scenario = self.write(BENCHMARK + 'measure = "max-rate"\np99 = "1h"\nworkload = '
                              '{ rate = 10, payload_bytes = 1000, duration = "400ms" }\n')
        data = self.work / "data"
        data.mkdir()
        with subprocess.Popen([HARNESS, "run", "--no-gate", "--out", self.work / "out", "--data",
                               data, scenario], stdout=subprocess.PIPE, text=True) as run:
            # A step that has written a record is finished before the search ends.
            while run.poll() is None and not any(
                    os.path.getsize(Path(directory, name)) >= 1000
                    for directory, _, names in os.walk(data) if "r0-" in directory
                    for name in names):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    run.wait(0.05)
            run.send_signal(signal.SIGINT)
            output = run.communicate()[0]
        self.assertEqual(run.returncode, 130, output)
        self.assertRegex(output, r"reason\n  10 .* (passed|failed) +\w+")

    def test_names_stay_text_in_csv_and_markdown(self):
        scenario = self.write(
            'title = "<b>\\n# x"\nrepetitions = 1\nworkload = { max_bytes = "1MiB" }\n'
            + BENCHMARK.replace('"s"', '"=1+1"').replace('"r"', '"@[a](b)"'))
        bundle = self.work / "bundle"
        harness("run", "--no-gate", "--out", bundle, scenario)
        rows = list(csv.reader(io.StringIO(harness("report", "--format", "csv", bundle))))
        self.assertEqual(rows[1][1:3], ["'@[a](b)", "'=1+1"])
        markdown = (bundle / "report.md").read_text()
        self.assertTrue(markdown.startswith("## \\<b\\> \\# x\n"), markdown)
        self.assertIn(r"| \@\[a\](b) |", markdown)

    def test_the_picture_of_a_suite_with_variants_can_be_drawn_again_from_its_bundles(self) -> None:
        self.write(RESILIENCE + '[load]\ndurability = "process"\n[availability]\n[phases]\n'
                   'warm_up = "0s"\nsteady = "500ms"\nfault = "0s"\nhealed = "10ms"\n')
        suite = self.write(
            'name = "v"\nkind = "suite"\nscenarios = ["s.toml"]\nset = ["title=suite"]\n'
            '[[variant]]\nname = "a"\n[[variant]]\nname = "b"\nset = ["system.0.name=t"]\n',
            "suite.toml")
        out = self.work / "out"
        output = harness("run", "--out", out, "--set", "title=user", suite)
        self.assertIn("n-a / s: passed", output)
        self.assertIn("n-b / t: passed", output)
        picture = (out / "availability.svg").read_text()
        self.assertEqual(picture.count(">user<"), 1)
        self.assertEqual(harness("report", "--format", "svg", *sorted(out.glob("*-n-*"))), picture)

    def test_the_timeout_multiplier_applies_to_starting_a_broker(self):
        if "walrusd" in json.loads(harness("-o", "json", "list"))["absent"]:
            self.skipTest("built without librdkafka")
        never_ready = self.write("#!/bin/sh\nexec sleep 600\n", "broker")
        never_ready.chmod(0o755)
        scenario = self.write(
            RESILIENCE.replace('"n"', '"<b>```"').replace("file", "walrusd")
            + f'settings = {{ binary = "{never_ready}", start_timeout = "500ms" }}\n'
            + "[check]\npatience = 4\n")
        bundle = self.work / "bundle"
        self.assertIn("was not ready within 2", harness("run", "--out", bundle, scenario))
        markdown = (bundle / "report.md").read_text()
        self.assertTrue(markdown.startswith("# \\<b\\>\\`\\`\\`\n\n````\n"), markdown)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
