#!/usr/bin/env python3
"""Capacity steps on real brokers.

  steps_test.py HARNESS [Class.method]
"""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = sys.argv.pop(1)
SCENARIO = """name = "steps"
repetitions = 1
system = [{{ name = "walrusd", driver = "walrusd", settings = {{ warm_up = "0s", {settings} }} }}]
[[row]]
name = "row"
durability = "{durability}"
{keys}
steps = [{{ do = "create-topics", partitions = 12, topics = 2 }}, {steps}]
"""


class Steps(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_steps(self, steps, settings="nodes = 1", durability="disk", code=0, keys=""):
        """Runs the steps, verifies the bundle, and returns the values of each step."""
        scenario, bundle = self.work / "steps.toml", self.work / "bundle"
        scenario.write_text(SCENARIO.format(steps=steps, settings=settings, durability=durability,
                                            keys=keys))
        command = [HARNESS, "run", "--no-gate", "--out", bundle, "--data", self.work, scenario]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
        self.output = done.stdout + done.stderr
        self.assertEqual(done.returncode, code, self.output)
        result = next(bundle.rglob("result.json"))
        subprocess.run([HARNESS, "verify", result.parent], check=True, capture_output=True)
        write = json.loads(result.read_text())["rows"][0]["systems"][0]["repetitions"][0]["write"]
        line = json.loads(result.with_name("figures.json").read_text())["lines"][0]
        self.figures = {name: figure["value"] for name, figure in line["figures"].items()}
        self.write = write
        return {step["name"]: step["values"] for step in write.get("steps", [])}

    def test_everything_survives_the_death_of_the_controller(self):
        steps = self.run_steps("""
            { do = "produce", batch_bytes = "10KB", count = 30, connections = 3, in_flight = 5, \
              consumers = 2 },
            { do = "commit", clients = 40, connections = 4 },
            { do = "init-transactions", count = 25, open = 3 },
            { do = "join-group", count = 6 },
            { do = "kill", brokers = "controller" },
            { do = "produce", name = "failover", stalls = true },
            { do = "start" }, { do = "heartbeat" }, { do = "describe-groups" },
            { do = "alter-topics" },
            { do = "describe-transactions", metrics = ["walrus_transactional_ids"] },
            { do = "transact", count = 5 }, { do = "consume" }, { do = "delete-groups" }""",
                               'nodes = 3, compression = "lz4"', "quorum-disk")
        counts = {"produce": 30, "commit": 40, "join-group": 6, "failover": 1,
                  "heartbeat": 6, "transact": 5}
        self.assertEqual({name: steps[name]["operations"] for name in counts}, counts)
        self.assertAlmostEqual(steps["produce"]["bytes"] / (30 * 12 * 10_000), 1, delta=0.2)
        self.assertGreater(steps["produce"]["written_bytes"], steps["consume"]["bytes"])
        self.assertIn("stall_ns", steps["failover"])
        described = steps["describe-transactions"]
        self.assertEqual(sum(value for name, value in described.items() if "@" in name), 25)

    def test_a_share_group_accepts_every_record_once(self):
        for commit_sync in ("false", "true"):
            with self.subTest(commit_sync=commit_sync):
                self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
                steps = self.run_steps(f"""
                    {{ do = "produce", count = 50, measured = false }},
                    {{ do = "join-group", protocol = "share", count = 5, \
                       commit_sync = {commit_sync} }},
                    {{ do = "share-consume", name = "some", count = 100 }},
                    {{ do = "share-consume", name = "rest" }}""")
                self.assertGreaterEqual(steps["some"]["operations"], 100)
                self.assertEqual(steps["some"]["operations"] + steps["rest"]["operations"], 600)
                self.assertIn("records/s", self.output)

    def test_the_everyday_actions_run_on_three_brokers(self):
        steps = self.run_steps("""
            { do = "produce", count = 4, record_bytes = "50KB", reconnect = true },
            { do = "metadata", count = 4 }, { do = "search-by-time", count = 4 },
            { do = "transact", count = 4, offsets = true },
            { do = "transact", name = "new", count = 4, offsets = true, transaction_version = 2 }
            """, "nodes = 3", "quorum-disk")
        self.assertEqual([step["operations"] for step in steps.values()], [0, 4, 4, 4, 4, 4])
        self.assertAlmostEqual(steps["produce"]["bytes"] / (4 * 12 * 50_000), 1, delta=0.01)

    def test_the_rate_of_a_consumer_on_a_kept_broker_counts_records(self):
        self.run_steps('{ do = "produce", count = 50, measured = false }, { do = "consume" }',
                       keys='measure = "step-rate"\nending = "keep"')
        self.assertAlmostEqual(self.figures["figure"] * self.write["window_ns"] / 1e9, 600)
        self.assertAlmostEqual(self.figures["cpu_per_operation_ns"],
                               self.write["broker"]["cpu_ns"] / 600)

    def test_the_p99_of_a_row_is_that_of_its_bystander(self):
        for action in ("produce", "commit"):
            with self.subTest(action):
                self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
                steps = self.run_steps(
                    f'{{ do = "commit", repeat = true, duration = "0.1s", bystander = "{action}"}}',
                    keys='measure = "step-p99"\nending = "keep"')
                # Every request that was due counts, however slow the host is.
                self.assertGreaterEqual(self.write["appends"], 49)
                self.assertEqual(round(self.figures["figure"] * 1e9),
                                 steps["commit"]["bystander_p99_ns"])

    def test_a_broker_is_replaced(self):
        steps = self.run_steps("""
            { do = "produce", batch_bytes = "100KB" }, { do = "kill", brokers = "n3" },
            { do = "remove", brokers = "down" }, { do = "add" },
            { do = "wait", until = "walrus_under_replicated_segments<=0", \
              metrics = ["walrus_segment_replicas"] },
            { do = "produce", name = "repeated", repeat = true, duration = "200ms" }""",
                               "nodes = 3", "quorum-disk")
        self.assertGreaterEqual(steps["wait"]["walrus_segment_replicas@n3"], 12)
        self.assertGreaterEqual(steps["repeated"]["time_ns"], 200e6)

    def test_a_compaction_leaves_the_last_value_of_each_key(self):
        keyed = 'do = "produce", keys = 1000, record_bytes = 10, batch_bytes = "10KB"'
        steps = self.run_steps(f"""
            {{ {keyed}, name = "first", request_partitions = 5 }}, {{ {keyed}, name = "second" }},
            {{ do = "produce", record_bytes = "600KB", count = 3 }}, {{ do = "compact" }},
            {{ do = "run", command = "sh -c '{{walrus_cli}} --kafka {{bootstrap}} consume \
               {{topic}} -e -f %k\\\\\\\\n | grep -v user'" }}""",
                               'topic."segment.bytes" = 1048576, '
                               "broker.retention_check_interval_ms = 50")
        self.assertEqual(steps["run"]["command_lines"], 6 * 1000)

    def test_a_compaction_fails_if_the_keys_stay_in_the_open_segment(self):
        self.run_steps('{ do = "produce", keys = 3, record_bytes = 1 }, '
                       '{ do = "compact", timeout = "100ms" }', code=1)
        self.assertIn("still has the replaced record at offset 2", self.output)

    def test_commands_share_a_directory_and_get_the_addresses(self):
        steps = self.run_steps("""
            { do = "run", name = "write", command = "sh -c 'echo PUT {topic} x >input'" },
            { do = "run", name = "put", command = "false", min_lines = 1, \
              commands.walrusd = "sh -c '{walrus_cli} --addr {text} <input'" },
            { do = "run", command = "{walrus_cli} --admin {admin} cluster partitions" }""")
        self.assertEqual(steps["run"]["command_lines"], 13)
        self.assertGreater(steps["run"]["command_cpu_ns"], 0)
        self.assertIn("command CPU", self.output)

    def test_a_command_that_does_not_do_its_work_fails_the_run(self):
        for keys, cause in (("command = \"sh -c 'echo broken >&2; exit 3'\"", "code 3.*broken"),
                            ('command = "echo", min_lines = 2', "printed 1 lines"),
                            ('command = "sleep 1000", timeout = "1ms"', "did not finish"),
                            ('command = "echo {topik}"', "unknown placeholder")):
            with self.subTest(cause):
                self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
                self.run_steps(f'{{ do = "run", {keys} }}', code=1)
                self.assertRegex(self.output, cause)

    def test_a_timeout_ends_every_process_of_a_command(self):
        script, pids = self.work / "hang.sh", self.work / "pids"
        script.write_text(f"trap '' TERM; setsid sleep 1000 & echo $$ $! >{pids}; sleep 1000")
        self.run_steps(f'{{ do = "run", command = "sh {script}", timeout = "2s" }}', code=1)
        self.assertIn("did not finish within 2", self.output)
        if not pids.exists():
            self.skipTest("the host was too busy to start the script before its timeout")
        self.assertEqual([pid for pid in pids.read_text().split() if Path("/proc", pid).exists()],
                         [])

    def test_a_missed_limit_gives_exit_code_13(self):
        self.run_steps('{ do = "produce", expect = ["memory<1MB", "time<1h"] }, '
                       '{ do = "wait", expect = ["p99<1h"] }', code=13)
        self.assertRegex(self.output, "MISSED +wait: p99<1h +no result")
        self.assertRegex(self.output, r"memory<1MB.*MISSED|MISSED.*memory<1MB")

    def test_a_broker_that_loses_a_record_fails_the_run(self):
        self.run_steps('{ do = "produce", count = 600, request_partitions = 1 }', code=1,
                       settings='binary = "walrusd-mutant", idempotence = false, '
                                'arguments = "--defect=reuse-offsets --loops=1"')
        self.assertIn("ends at offset 49, but its acknowledged records need 50", self.output)

    def test_an_unknown_metric_is_named(self):
        self.run_steps('{ do = "produce" }, { do = "wait", until = "no_such_metric<1" }', code=1)
        self.assertIn("no running broker has the metric no_such_metric", self.output)

    def test_requests_without_a_broker_fail_immediately(self):
        self.run_steps('{ do = "kill" }, { do = "produce" }', code=1)
        self.assertIn("no broker is running", self.output)


if __name__ == "__main__":
    unittest.main()
