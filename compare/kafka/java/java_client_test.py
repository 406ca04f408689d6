#!/usr/bin/env python3
"""Kafka's Java client as the load generator.  Exits with 77 without Java or Kafka's jars.

  PYTHONPATH=compare/kafka java_client_test.py HARNESS WALRUSD WALRUS_CLI [Class.method]
"""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import external_cluster_test as external
from kafka_workload_test import HarnessCase

HERE = Path(__file__).resolve().parent
JARS = sorted((HERE.parents[2] / "build/kafka/libs").glob("*.jar"))
LOAD = ["--client-library", "java", "--rate", "500", "--duration", "3s", "--warmup", "1s"]
PROCESSING = """
name = "s"
kind = "resilience"
system = [{ name = "a", driver = "walrusd", settings = { warm_up = "0s", client_library = "java" }}]
load = { keys = 9, groups = 1, transaction = 50, read_process_write = true, settle = "120s" }
phases = { steady = "100ms", fault = "0s", healed = "1s" }
fault = [{ kind = "pause", after_acks = 500 }]
"""
FAULTS = """
name = "s"
kind = "resilience"
system = [
    { name = "a", driver = "walrusd", settings = { warm_up = "0s", client_library = "java" } },
    { name = "b", driver = "walrusd", settings = { warm_up = "0s" } },
]
load = { partitions = 3, keys = 100, groups = 1, rate_per_s = 100, rebalance_every = "0s" }
phases = { steady = "100ms", fault = "0s", healed = "1s" }
fault = [{ kind = "load-burst", factor = 20 }, { kind = "pause", duration = "2s" }]
availability = { max_commit_gap = "60s", max_leader_changes = 0, max_elections = 10 }
check.final_crash = "kill"
"""


class OnACluster(external.ClusterCase, HarnessCase):
    def test_the_records_are_verified_and_nothing_is_left_behind(self):
        output = self.harness("bench", self.address, *LOAD, "--groups", "2", "--consumers", "2",
                              "--compression", "zstd", "-X", "max.poll.records=7")
        self.assert_verified()
        config, read = self.repetition()["write"]["effective_config"], self.repetition()["read"]
        self.assertEqual((config["client"], config["consumer.max.poll.records"]), ("java", "7"))
        self.assertGreater(read["records"], 0)
        self.assertEqual(read["bytes"], 1000 * read["records"])
        self.assertIn("JVM", output)
        self.assertEqual(self.topics(), external.USER_TOPICS)

    def test_transactions_are_verified(self):
        self.harness("bench", self.address, *LOAD, "--transaction", "20", "--keys", "1k")
        self.assert_verified()

    def test_a_property_that_only_librdkafka_has_is_rejected(self):
        output = self.harness("bench", self.address, *LOAD, "-X", "batch.num.messages=5", code=1)
        self.assertIn("there is no property batch.num.messages", " ".join(output.split()))


class OnStartedBrokers(HarnessCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_row(self, settings, row, systems=("a",), code=0):
        text = 'name = "s"\nrepetitions = 1\n'
        for name in systems:
            text += f'[[system]]\nname = "{name}"\ndriver = "walrusd"\n'
            text += f"settings = {{ {settings} }}\n"
        text += f'[[row]]\nname = "r"\ndurability = "process"\nsystems = {list(systems)}\n'
        text += f'settings = {{ client_library = "java" }}\n{row}\n'
        return self.harness("run", "--no-gate", self.write("s.toml", text), code=code)

    def test_transactions_are_committed_and_aborted_under_faults(self):
        scenario = FAULTS[:FAULTS.index("availability")].replace('"pause"', '"kill"')
        self.harness("run", "--set", "load.transaction=10", "--set", "check.timeout_multiplier=4",
                     "--set", "fault.0.factor=2", self.write("s.toml", scenario))
        self.assertGreater(self.result()["runs"][0]["records"]["failed"], 0)

    def test_the_sources_compile_without_a_warning(self):
        subprocess.run(["java", "-m", "jdk.compiler/com.sun.tools.javac.Main", "-proc:none",
                        "-Xlint:all,-path", "-Werror", "-d", self.work,
                        "-cp", ":".join(map(str, JARS)), *HERE.glob("*.java")], check=True)

    def test_two_kept_brokers_serve_a_backlog_of_several_topics_over_tls(self):
        output = self.run_row(
            'tls = true, warm_up = "1s"',
            'ending = "keep"\nmeasure = "drain"\nworkload = { topics = 2, partitions = 3, '
            'keys = 100, groups = 2, outstanding = 100, max_bytes = "5MB" }', systems=("a", "b"))
        self.assert_verified()
        self.assertNotIn("JVM", output)
        read = self.repetition()["read"]
        self.assertEqual(read["records"], 2 * read["backlog_records"])

    def test_a_broker_that_skips_a_committed_offset_is_caught(self):
        output = self.run_row(
            'warm_up = "0s", binary = "walrusd-mutant", broker.defect = "skip-committed-offset"',
            'workload = { partitions = 4, keys = 100, groups = 1, rate_per_s = 500, '
            'duration = "5s", rebalance_every = "500ms" }', code=20)
        self.assertIn("poll-skip", output)

    def test_both_libraries_show_a_paused_broker_and_offer_a_burst(self) -> None:
        scenario = self.write("s.toml", FAULTS)
        bundle = self.work / "faults"
        subprocess.run([sys.argv[1], "run", "--out", bundle, scenario], check=True)
        subprocess.run([sys.argv[1], "verify", bundle], check=True)
        for run in json.loads((bundle / "result.json").read_text())["runs"]:
            for name in ("write_gap_ns", "read_gap_ns", "commit_gap_ns"):
                self.assertGreater(run["availability"]["measures"][name]["value"], 0.5e9)
            self.assertGreater(run["recovery"]["phases"][2]["appends"], 1000)

    def test_offsets_are_committed_in_transactions(self) -> None:
        scenario, bundle = self.write("s.toml", PROCESSING), self.work / "processing"
        subprocess.run([sys.argv[1], "run", "--out", bundle, scenario], check=True)
        promises = json.loads((bundle / "result.json").read_text())["runs"][0]["promises"]
        for name in ("keys", "headers", "timestamps", "committed_offsets", "exactly_once"):
            self.assertTrue(promises[name]["checked"], promises)

    def test_a_workload_without_partitions_is_not_run_with_another_library(self):
        output = self.run_row('warm_up = "0s"', 'workload = { duration = "1s" }', code=1)
        self.assertIn("client_library", output)


if __name__ == "__main__":
    if not JARS or not shutil.which("java"):
        sys.exit(77)
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
