#!/usr/bin/env python3
"""The gate with the real benchmark tools.  The benchmarks report times that the test chooses.

  gate_tools_test.py HARNESS CARGO_TARGET_DIRECTORY
"""

import importlib.util
import json
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, CARGO_TARGET = (Path(word).resolve() for word in sys.argv[1:3])
PYTHON = shlex.quote(sys.executable)
GENERIC = """
import json, os
only = os.environ.get("WALRUS_GATE_ONLY", "steady\\nchanged").split("\\n")
values = {"steady": 100, "changed": int(open("microseconds").read())}
print(*only, sep="\\n", file=open("runs", "a"))
print(json.dumps([{"name": name, "value": values[name], "unit": "allocations", "better": "lower"}
                  for name in only]))
"""
# pytest-benchmark would spend more than a second of each run on identifying the CPU.
CONFTEST = """
import pytest_benchmark.plugin
pytest_benchmark.plugin.get_cpu_info = dict
"""
PYTEST = """
from pathlib import Path
import pytest

HERE = Path(__file__).parent
now = 0.0

def clock():
    global now
    now += 1e-9
    return now

def work(microseconds):
    global now
    now += microseconds / 1e6

@pytest.mark.benchmark(timer=clock)
@pytest.mark.parametrize("name", ["steady", "it's changed"])
def test_work(benchmark, name):
    print(name, file=open(HERE / "runs", "a"), flush=True)
    microseconds = 100 if name == "steady" else int((HERE / "microseconds").read_text())
    benchmark.pedantic(work, (microseconds,), rounds=3)
"""


class GateTools(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a=b")))
        for side, microseconds in (("old", 100), ("same", 100), ("new", 120)):
            (self.work / side).mkdir()
            (self.work / side / "microseconds").write_text(str(microseconds))
            (self.work / side / "generic.py").write_text(GENERIC)
            (self.work / side / "test_work.py").write_text(PYTEST)

    def gate(self, head, output_format, command, *options):
        """Returns the exit code and the rows."""
        out = Path(tempfile.mkdtemp(dir=self.work))
        done = subprocess.run([HARNESS, "gate", "old", head, "--format", output_format, "--run",
                               command, "--quiet", "--out", out, *options], cwd=self.work,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        print(done.stdout)
        return done.returncode, json.loads((out / "gate.json").read_text())["rows"]

    def runs(self):
        """Returns how often the head ran the steady benchmark and the changed one."""
        text = (self.work / "new/runs").read_text()
        return text.count("steady"), text.count("changed")

    def expect_verdicts(self, output_format, command):
        code, rows = self.gate("new", output_format, command)
        self.assertEqual(code, 10)
        self.assertEqual({("changed" in row["name"], row["verdict"]) for row in rows},
                         {(False, "no regression"), (True, "regressed")})
        self.assertEqual(self.runs(), (11, 21))

    def test_generic_json(self):
        self.expect_verdicts("json", f"env -C {{side}} {PYTHON} -S generic.py")

    def test_all_benchmarks_can_be_run_again(self):
        self.gate("new", "json", f"env -C {{side}} {PYTHON} -S generic.py", "--rerun-all")
        self.assertEqual(self.runs(), (21, 21))

    def test_a_selection_that_fails_is_replaced_by_full_runs(self):
        script = f'test -z "$WALRUS_GATE_ONLY" && cd "$0" && {PYTHON} -S generic.py'
        self.assertEqual(self.gate("new", "json", f"sh -c {shlex.quote(script)} {{side}}")[0], 10)
        self.assertEqual(self.runs(), (21, 21))

    @unittest.skipUnless(importlib.util.find_spec("pytest_benchmark"), "no pytest-benchmark")
    def test_pytest_benchmark(self):
        (self.work / "conftest.py").write_text(CONFTEST)
        self.expect_verdicts("pytest-benchmark",
                             f"env PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 {PYTHON} -m pytest {{side}} "
                             "-p pytest_benchmark.plugin --assert=plain --benchmark-json={result}")

    @unittest.skipUnless(shutil.which("cargo"), "Rust is not installed")
    def test_criterion(self):
        cargo = ["--locked", "--offline", "--manifest-path",
                 Path(__file__).with_name("criterion_example") / "Cargo.toml"]
        if subprocess.run(["cargo", "fetch", *cargo]).returncode != 0:
            self.skipTest("scripts/setup.sh has not fetched Criterion")
        subprocess.run(["cargo", "build", "-q", *cargo, "--target-dir", CARGO_TARGET], check=True)
        program = shlex.quote(str(CARGO_TARGET / "debug/criterion-example"))
        self.expect_verdicts("criterion", f"env -C {{side}} {program} --bench --sample-size 10 "
                             "--warm-up-time 0.001 --measurement-time 0.01 --nresamples 1001")

    @unittest.skipUnless(shutil.which("hyperfine"), "hyperfine is not installed")
    def test_hyperfine(self):
        """hyperfine has no clock but the real one, so only the rows are checked."""
        command = """hyperfine -N --runs 2 --export-json {result} "ls '{side}'" true"""
        rows = self.gate("same", "hyperfine", command)[1]
        rows = [row for row in rows if "memory" not in row["name"]]  # hyperfine 2 reports it.
        self.assertEqual([(row["name"], row["left_out"], row["failed"]) for row in rows],
                         [("ls '{side}'", "", ""), ("true", "", "")])
        self.assertGreaterEqual(len(rows[0]["pairs"]), 10)

    @unittest.skipUnless(shutil.which("hyperfine"), "hyperfine is not installed")
    def test_a_head_that_fails_under_hyperfine_does_not_pass(self):
        (self.work / "new/generic.py").unlink()
        command = """hyperfine -N -i --runs 2 --export-json {result} "cat '{side}/generic.py'" """
        code, rows = self.gate("new", "hyperfine", command)
        self.assertEqual(code, 11)
        self.assertIn("exits with 0 in the base, and with 1 in the head", rows[0]["why"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], buffer=True)
