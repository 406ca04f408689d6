#!/usr/bin/env python3
"""walrus-harness against a cluster that it did not start.

  external_cluster_test.py HARNESS WALRUSD WALRUS_CLI [Class.method]
"""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

HARNESS, WALRUSD, CLI = (str(Path(word).resolve()) for word in sys.argv[1:4])
TIMEOUT_S = 120
USER_TOPICS = {"bench-press-results", "bench-2025-baseline", "orders"}

SYSTEM = """
[[system]]
name = "mine"
driver = "kafka"
settings = {{ address = "{address}" }}
"""
BENCHMARK = """
name = "visit"
repetitions = 1
[workload]
warmup = "0s"
duration = "3s"
topics = 2
[[row]]
name = "load"
durability = "process"
systems = ["mine"]
workload = { load = "open", rate_per_s = 100, outstanding = 100 }
"""
RESILIENCE = """
name = "visit"
kind = "resilience"
[load]
durability = "process"
rate_per_s = 50
[phases]
warm_up = "100ms"
steady = "1s"
fault = "100ms"
healed = "100ms"
"""


def wait_until(what, condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.1)
    return result


class ClusterCase(unittest.TestCase):
    brokers = 1

    @classmethod
    def reserve_port(cls):
        """Returns a port that stays bound, so that only a broker (SO_REUSEADDR) can take it."""
        holder = socket.socket()
        holder.bind(("127.0.0.1", 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        cls.addClassCleanup(holder.close)
        return holder.getsockname()[1]

    @classmethod
    def start_broker(cls, directory, node_id, flags):
        ports = {name: cls.reserve_port() for name in ("kafka", "client", "raft", "admin")}
        command = [WALRUSD, "--data-dir", f"{directory}/{node_id}", "--node-id", str(node_id)]
        for name, port in ports.items():
            command += [f"--{name}-host", "127.0.0.1", f"--{name}-port", str(port)]
        log = Path(directory, f"{node_id}.log")
        with log.open("w") as output:
            broker = subprocess.Popen(command + flags, stdout=output, stderr=output)
        cls.last_broker = broker
        cls.addClassCleanup(broker.wait)
        cls.addClassCleanup(broker.kill)
        ready = f"kafka=127.0.0.1:{ports['kafka']}"
        wait_until("the broker did not start", lambda: ready in log.read_text())
        return ports

    @classmethod
    def setUpClass(cls):
        directory = cls.enterClassContext(tempfile.TemporaryDirectory())
        first = cls.start_broker(directory, 1, ["--bootstrap"] if cls.brokers > 1 else [])
        for node_id in range(2, cls.brokers + 1):
            cls.start_broker(directory, node_id, ["--join", f"127.0.0.1:{first['raft']}"])
        cls.address = f"127.0.0.1:{first['kafka']}"
        create = ["topics", "create", "--if-not-exists", "-r", str(cls.brokers), *USER_TOPICS]
        wait_until("the cluster did not form", lambda: cls.cli(*create).returncode == 0)

    @classmethod
    def cli(cls, *arguments):
        return subprocess.run([CLI, *arguments], env={**os.environ, "WALRUS_KAFKA": cls.address},
                              capture_output=True, text=True, timeout=TIMEOUT_S)

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def topics(self):
        listed = self.cli("topics", "list", "--names")
        self.assertEqual(listed.returncode, 0, listed.stderr)
        return set(listed.stdout.split())

    def start(self, scenario, *overrides, name="run", command=("run", "--no-gate")):
        path = self.work / f"{name}.toml"
        path.write_text(scenario + SYSTEM.format(address=self.address))
        arguments = [HARNESS, *command, str(path), "--quiet", "--out", str(self.work / name)]
        for override in overrides:
            arguments += ["--set", override]
        run = self.enterContext(subprocess.Popen(arguments, stdout=subprocess.PIPE,
                                                 stderr=subprocess.STDOUT, text=True))
        self.addCleanup(run.kill)
        return run

    def finish(self, run, exit_code=0):
        output = run.communicate(timeout=TIMEOUT_S)[0]
        self.assertEqual(run.returncode, exit_code, output)
        return output

    def wait_for_new_topics(self, count):
        wait_until("no new topics", lambda: len(self.topics() - USER_TOPICS) >= count)
        return self.topics() - USER_TOPICS

    def assert_cleaned_up(self, name="run"):
        """Checks that only the user's topics are left, and returns those that the bundle lists."""
        wait_until("topics were left behind", lambda: self.topics() <= USER_TOPICS)
        self.assertEqual(self.topics(), USER_TOPICS)
        lines = (self.work / name / "topics.jsonl").read_text().splitlines()
        entries = [json.loads(line) for line in lines]
        self.assertTrue(entries)
        self.assertEqual({(e["address"], e["deleted"]) for e in entries}, {(self.address, True)})
        return {entry["topic"] for entry in entries}


class OneBroker(ClusterCase):
    def test_a_benchmark_deletes_its_own_topics_and_no_others(self):
        self.finish(self.start(BENCHMARK, "row.0.ending=keep"))
        self.assertEqual(len(self.assert_cleaned_up()), 2)
        subprocess.run([HARNESS, "verify", self.work / "run"], check=True, capture_output=True)

    def test_a_second_run_leaves_the_first_alone_and_an_interrupt_cleans_up(self):
        first = self.start(BENCHMARK, "workload.duration=10m", name="first")
        topics_of_first = self.wait_for_new_topics(2)
        self.finish(self.start(BENCHMARK, name="second"))
        self.assertLessEqual(topics_of_first, self.topics())
        first.send_signal(signal.SIGINT)
        self.finish(first, 130)
        self.assertEqual(self.assert_cleaned_up("first"), topics_of_first)
        self.assertFalse(self.assert_cleaned_up("second") & topics_of_first)

    def test_long_row_names_do_not_give_two_runs_the_same_topics(self):
        runs = [self.start(BENCHMARK, "row.0.name=" + "x" * 205, name=name) for name in "ab"]
        for run in runs:
            self.finish(run)
        self.assertFalse(self.assert_cleaned_up("a") & self.assert_cleaned_up("b"))

    def test_a_failed_repetition_deletes_its_topics(self):
        self.finish(self.start(BENCHMARK, "workload.payload_bytes=3000000"), 1)
        self.assert_cleaned_up()

    def test_a_resilience_run_deletes_its_topics(self):
        self.finish(self.start(RESILIENCE))
        self.assert_cleaned_up()

    def test_an_interrupted_resilience_run_deletes_its_topics(self):
        run = self.start(RESILIENCE, "phases.steady=10m")
        created = self.wait_for_new_topics(1)
        run.terminate()
        self.finish(run, 143)
        self.assertEqual(self.assert_cleaned_up(), created)

    def test_the_gate_deletes_the_topics_of_both_sides(self):
        gate = ("gate", "--only", "times", str(self.work), str(self.work), "--scenario")
        run = self.start(BENCHMARK, "workload.duration=10m", command=gate)
        created = self.wait_for_new_topics(4)
        run.terminate()
        self.finish(run, 143)
        self.assertEqual(self.assert_cleaned_up(), created)

    def test_the_report_claims_nothing_about_the_brokers_disk_or_version(self):
        output = self.finish(self.start(BENCHMARK, "row.0.durability=disk"))
        self.assertIn("syncing is not verifiable from here", output)
        self.assertIn("mine (external cluster, version unknown): replication factor 1,", output)
        self.assertNotIn("disk sync latency", output)
        line = json.loads((self.work / "run/figures.json").read_text())["lines"][0]
        self.assertEqual(line["derived_class"], "unknown (external cluster)")
        self.assertNotIn("flushes_per_append", line["figures"])

    def test_quorum_disk_needs_more_than_one_broker(self):
        output = self.finish(self.start(BENCHMARK, "row.0.durability=quorum-disk"), 1)
        self.assertIn("quorum-disk needs at least 2 brokers", output)


class ThreeBrokers(ClusterCase):
    brokers = 3

    def replica_counts(self, topics):
        described = self.cli("-o", "jsonl", "topics", "describe", *topics).stdout
        return {len(partition["replicas"]) for line in described.splitlines()
                for partition in json.loads(line)["partitions"]}

    def test_topics_get_three_replicas_by_default(self):
        run = self.start(BENCHMARK, "workload.duration=10m")
        created = self.wait_for_new_topics(2)
        wait_until("the topics lack replicas", lambda: self.replica_counts(created) == {3})
        run.terminate()
        self.finish(run, 143)
        self.assert_cleaned_up()

    def test_quorum_disk_works_without_settings(self):
        output = self.finish(self.start(BENCHMARK, "row.0.durability=quorum-disk"))
        self.assertIn("replication factor 3,", output)
        self.assert_cleaned_up()


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
