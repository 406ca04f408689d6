#!/usr/bin/env python3
"""The scripts in scripts/measure/scale apply their flags, and print their released results.

  measuring_scripts_test.py HARNESS PROJECT [Class.method]
"""

import json
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HARNESS, PROJECT = (Path(sys.argv.pop(1)).resolve() for _ in range(2))
# For each script: small arguments, keys of the steps that must have run, and a released result.
SCRIPTS = {
    "rolling_restart": ("--partitions 2 --rounds 1 --settle 0.1", {},
                        "most segments added to an idle partition"),
    "large_group": ("--members 3 --topics 2 --partitions 3 --brokers 1",
                    {"join-group.count": 3, "create-topics.partitions": 6},
                    "pattern: CPU time of a join"),
    "event_loops": ("--loops 1 2 --workloads plain --seconds 1 --rounds 1 --clients 2",
                    {"produce.connections": 2}, "plain, --loops 2: CPU of the main loop"),
    "cpu_loads": ("commits --scale 0.02 --rounds 1 --client harness", {"commit.count": 180},
                  "commits, --loops 1: all threads"),
    "wal_rewrite": ("--gigabytes 0.002 --backlog-mib 600", {"produce.count": 2},
                    "small, backlog of 600 MiB: throughput"),
    "memory_slopes": ("bytes --gigabytes 0.01", {"more.count": 2}, "memory for 10 TB"),
    "segment_replicas": ("--replicas 200 --partitions 20", {"produce.count": 10},
                         "peak memory after SIGTERM"),
    "memory_budget": ("--clients 2 --partitions 3 --batch-bytes 250000",
                      {}, "round trip at the tail meanwhile"),
    "failover": ("--partitions 5", {"create-topics.partitions": 5},
                 "elections while the controller lived"),
    "restart": ("--partitions 7", {"create-topics.partitions": 7}, "CPU time after SIGKILL"),
    "idle_partitions": ("--partitions 6 --operations 5 --open-transactions 2",
                        {"create-topics.partitions": 6, "init-transactions.open": 2},
                        "offset commit, ratio"),
    "replace_broker": ("--partitions 2 --megabytes 1 --baseline 0.2 --timeout 300 --stalls",
                       {"fill.count": 2, "repair.timeout_ns": 300 * 10**9},
                       "longest stall of the controller"),
    "consumer_groups": ("--groups 20 --partitions 4 --brokers 1 --idle-partitions 9 --commits 11",
                        {"commit.clients": 20, "create-topics.partitions": 9, "commit.count": 11},
                        "the same beside idle partitions"),
    "transactional_ids": ("--ids 10 --open-transactions 2 --brokers 1",
                          {}, "first request to the new controller"),
}
# These overrides shorten the waits and the preparation, which no flag controls.
SHORTER = {"memory_slopes": ["row.slope: bytes.steps.first.count=1"]}
WALRUSD = os.environ.get("WALRUSD", str(HARNESS.parents[1] / "walrus/node/walrusd"))


def run_script(script, arguments=None, overrides=()):
    """Returns the finished process, and each key and value of the steps that it ran."""
    with tempfile.TemporaryDirectory() as work:
        changes = ["step_defaults.wait.duration=10ms", *SHORTER.get(script, []), *overrides]
        harness = Path(work, "harness")
        harness.write_text(f'#!/bin/sh\nexec {shlex.quote(str(HARNESS))} "$@" '
                           + shlex.join(f"--set={change}" for change in changes))
        harness.chmod(0o755)
        default = "absent" if script == "cpu_loads" else str(harness)  # --client replaces it.
        done = subprocess.run(
            [sys.executable, "-B", PROJECT / f"scripts/measure/scale/{script}.py",
             *(arguments or SCRIPTS[script][0]).split(), "-o", "json"],
            env={**os.environ, "WALRUS_HARNESS": default, "WALRUSD": WALRUSD, "TMPDIR": work},
            cwd=work, capture_output=True, text=True, check=False)
        moved = [(f"{step['name']}.bytes", step["values"]["bytes"])
                 for path in Path(work).rglob("result.json")
                 for each in json.loads(path.read_text())["rows"][0]["systems"][0]["repetitions"]
                 for step in each["write"]["steps"]]
        return done, [(f"{step['name']}.{key}", value)
                      for path in Path(work).rglob("scenario.json")
                      for row in json.loads(path.read_text())["rows"]
                      for step in row["steps"] for key, value in step.items()] + moved


class MeasuringScripts(unittest.TestCase):
    def test_flags_reach_their_steps_and_results_keep_their_names(self):
        scripts = {path.stem for path in (PROJECT / "scripts/measure/scale").glob("*.py")
                   if path.read_text().startswith("#!")}
        self.assertEqual(scripts, set(SCRIPTS))
        pool = self.enterContext(ThreadPoolExecutor(3))
        for script, (done, steps) in zip(SCRIPTS, pool.map(run_script, SCRIPTS)):
            with self.subTest(script):
                _, keys, name = SCRIPTS[script]
                self.assertIn(json.dumps(name), done.stdout, done.stderr)
                rows = {row["name"]: row for row in json.loads(done.stdout)}
                self.assertLessEqual({"value", "unit", "target", "met"}, set(rows[name]))
                self.assertIsNotNone(rows[name]["value"])
                if not keys:  # The script has no scenario.
                    self.assertNotIn(None, [row["value"] for row in rows.values()])
                # A busy machine can miss a target.
                is_met = all(row["met"] for row in rows.values())
                self.assertEqual(done.returncode, 0 if is_met else 1, done.stderr)
                for item in keys.items():
                    self.assertIn(item, steps)
                if script == "segment_replicas":
                    self.assertEqual(rows["segment replicas"]["value"], 200)

    def test_a_client_that_is_not_a_harness_is_rejected(self):
        done, _ = run_script("cpu_loads", "commits --client /bin/true")
        self.assertEqual(done.returncode, 2)
        self.assertIn("is not a walrus-harness", done.stderr)

    def test_the_tls_consumers_read_again_until_the_time_has_passed(self):
        done, steps = run_script("event_loops",
                                 "--loops 1 --workloads tls --seconds 3 --rounds 1 --clients 1",
                                 ["row.tls.steps.fill.count=1"])
        self.assertIn(("consume.duration_ns", 3 * 10**9), steps, done.stderr)
        values = dict(steps)
        self.assertGreater(values["consume.bytes"], values["warm-up.bytes"])

    def test_start_time_reports_each_size(self):
        for flags in ([], ["--alone", "--kill"]):
            output = subprocess.check_output(
                [sys.executable, "-B", PROJECT / "scripts/measure/start_time.py", "--gib", "0.001",
                 "0.002", "--partitions=2", "--rounds=1", *flags],
                env={**os.environ, "WALRUSD": WALRUSD}, text=True)
            self.assertRegex(output, r"0.001 GiB: ready after \d+ ms.*\n0.002 GiB: ready after")


if __name__ == "__main__":
    unittest.main()
