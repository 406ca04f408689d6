#!/usr/bin/env python3
"""Overlapping steps, rolling restarts and fault commands, on real walrusd brokers.

  steps_test.py HARNESS WALRUSD [Class.method]
"""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, WALRUSD = (Path(word).resolve() for word in sys.argv[1:3])


class Steps(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_steps(self, code, *steps, nodes=1, settings=""):
        """Returns the output and the faults of a run, which `judge` must judge in the same way."""
        (self.work / "s.toml").write_text(f"""name = "s"
            load = {{ durability = "{'quorum-disk' if nodes > 1 else 'process'}", rate = 100 }}
            phases = {{ warm_up = "1s", steady = "300ms", fault = "0s", healed = "200ms" }}
            check = {{ final_crash = "none", timeout_multiplier = 4 }}
            fault = [{", ".join("{ " + step + " }" for step in steps)}]
            [[system]]
            name = "w"
            driver = "walrusd"
            settings = {{ nodes = {nodes}, warm_up = "0s"{settings} }}""")
        shutil.rmtree(self.work / "out", ignore_errors=True)
        for words in (["run", "s.toml", "--out", "out"], ["judge", "out"]):
            done = subprocess.run([HARNESS, *words], cwd=self.work, text=True, timeout=600,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            self.assertEqual(done.returncode, code, done.stdout)
        result = json.loads((self.work / "out/result.json").read_text())
        return done.stdout, result["runs"][0]["faults"]

    def test_the_leaving_broker_can_be_killed_during_its_decommission(self):
        # The paused broker keeps the replicas from moving until the kill has happened.
        output, faults = self.run_steps(
            0, 'kind = "pause", target = "n3", name = "p", duration = "3s"',
            'kind = "decommission", target = "n4", name = "d", during = "p"',
            'kind = "kill", target = "n4", during = "d", duration = "100ms"',
            nodes=4, settings=", replication = 3")
        self.assertIn('kill of n4 during "d"', output)
        self.assertLess(faults[2]["witnessed_ns"], faults[1]["witnessed_ns"])

    def test_a_step_that_comes_after_its_operation_proves_nothing(self):
        output, _ = self.run_steps(
            11, 'kind = "command", name = "c", inject = "pwd", heal = "pwd", setup = true',
            'kind = "pause", during = "c", at = "1s", after_acks = 100, duration = "50ms"')
        self.assertRegex(output, 'missed the step "c".*after_acks')

    def test_a_command_counts_if_the_harness_sees_its_effect(self):
        output, _ = self.run_steps(0, 'kind = "command", target = "n1", duration = "100ms", '
                                      'inject = "kill -STOP {pid}", heal = "kill -CONT {pid}"')
        self.assertNotIn("not proved", output)

    def test_a_rolling_restart_runs_the_new_program(self):
        shutil.copy(WALRUSD, self.work / "next")
        _, faults = self.run_steps(
            0, 'kind = "rolling-restart", settings = { binary = "./next" }', nodes=3)
        self.assertEqual([fault["node"] for fault in faults], ["n1", "n2", "n3"])
        for fault in faults:
            self.assertIn(f"runs {self.work.resolve()}/next", fault["what"][-1])

    def test_a_rolling_restart_that_changes_nothing_or_is_rejected_proves_nothing(self):
        for change, message in ((f'binary = "{WALRUSD}"', "before and after the restart"),
                                ("broker.loops = 1", "same program and configuration"),
                                ("broker.no_such_setting = 1", "rejected its new settings")):
            with self.subTest(change):
                output, _ = self.run_steps(
                    11, f'kind = "rolling-restart", settings = {{ {change} }}',
                    settings=", broker.loops = 1")
                self.assertIn(message, output)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
