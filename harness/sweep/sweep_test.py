#!/usr/bin/env python3
"""walrus-harness sweep, on an engine that it starts and on an existing cluster.

  sweep_test.py HARNESS WALRUSD WALRUS_CLI [Class.method]
"""

import csv
import json
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from external_cluster_test import HARNESS, TIMEOUT_S, USER_TOPICS, ClusterCase, wait_until

LIGHT = ["--expect", "p99<60s", "--max-rate", "200", "--duration", "1s", "--warmup", "0s",
         "--durability", "process", "--no-gate"]
MEASURED = (0, 11)  # A busy host can make a cell inconclusive.


class SweepCase(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.out = self.work / "sweep"

    def harness(self, *arguments, codes=(0,)):
        done = subprocess.run([HARNESS, *map(str, arguments)], capture_output=True, text=True,
                              timeout=3 * TIMEOUT_S, cwd=self.work)
        self.assertIn(done.returncode, codes, done.stdout + done.stderr)
        return done

    def freeze_when(self, arguments, condition):
        """Starts the harness, and returns it stopped at a moment when `condition` holds."""
        run = self.enterContext(subprocess.Popen([HARNESS, *map(str, arguments), "--quiet"],
                                                 stdout=subprocess.DEVNULL))
        self.addCleanup(run.kill)

        def is_frozen():
            run.send_signal(signal.SIGSTOP)
            return condition() or run.send_signal(signal.SIGCONT)

        wait_until("the sweep did not get there", is_frozen)
        return run

    def table(self):
        with (self.out / "sweep.csv").open() as file:
            return list(csv.DictReader(file))


class OnAnEngine(SweepCase):
    def test_a_killed_sweep_resumes_only_with_its_own_parameters(self):
        sweep = ["sweep", "--start", "file", *LIGHT, "--out", self.out]
        sizes = ["--vary", "payload_bytes=100,200,300"]
        first = self.out / "cells/001"
        run = self.freeze_when(sweep + sizes, (first / "manifest.json").exists)
        self.assertIn("another sweep is running", self.harness(*sweep, *sizes, codes=[22]).stderr)
        run.kill()
        run.wait()
        measured = (first / "result.json").read_text()

        for other, message in ((["--vary", "payload_bytes=100,200"], "=100,200,300, but"),
                               ([*sizes, "--producers", "2"], "writers was 1, and is now 2")):
            self.assertIn(message, self.harness(*sweep, *other, codes=[2]).stderr)
        resumed = self.harness("-o", "json", *sweep, *sizes, codes=MEASURED)
        self.assertEqual((first / "result.json").read_text(), measured)
        self.assertNotIn("[1/3", resumed.stderr)
        cells = json.loads(resumed.stdout)["cells"]
        self.assertEqual([(row["payload_bytes"], int(row["held_per_s"])) for row in self.table()],
                         [(c["parameters"]["payload_bytes"], c["held_per_s"]) for c in cells])
        self.assertEqual([row["payload_bytes"] for row in self.table()], ["100", "200", "300"])

        self.harness("verify", self.out)
        self.assertIn("held 200 records/s in",
                      self.harness(*sweep, *sizes, "--target", "200", codes=(0, 11, 13)).stdout)
        table = self.out / "sweep.csv"
        table.write_text(table.read_text().replace("\n100,", "\n101,"))
        self.assertIn("sweep.csv: differs", self.harness("verify", self.out, codes=[1]).stdout)
        self.harness("report", "--write", self.out)
        self.harness("verify", self.out)

    def test_a_bad_cell_stops_the_sweep_before_the_first_one_runs(self):
        sweep = ["sweep", "--start", "walrusd", "--expect", "p99<1s", "--out", self.out]
        for options, message in (
                (["--vary", "brokers=3,1", "--replication", "3"], "cannot run brokers=1"),
                (["--vary", "linger.ms=5,soon"], "cannot run linger.ms=soon"),
                (["--vary", "partitons=1,2"], 'did you mean "partitions"'),
                (["--vary", "compression=lz4,zstd", "--compression", "gzip"], "overrides it")):
            self.assertIn(message, self.harness(*sweep, *options, codes=[2]).stderr)
            self.assertFalse(self.out.exists())

    def test_the_durability_class_follows_the_brokers_and_acks(self):
        planned = self.harness("-o", "json", "sweep", "--start", "walrusd", "--expect", "p99<1s",
                               "--vary", "brokers=1,3", "--vary", "acks=all,1,0", "--dry-run")
        self.assertEqual([cell["durability_class"] for cell in json.loads(planned.stdout)["cells"]],
                         ["disk", "disk", "none", "quorum-disk", "disk", "none"])

    def test_a_quoted_value_keeps_its_comma(self):
        sweep = ["-o", "json", "sweep", "--start", "walrusd", "--expect", "p99<1s", "--dry-run"]
        planned = self.harness(*sweep, "--vary", 'topic.cleanup.policy="compact,delete" , delete')
        self.assertEqual([cell["parameters"] for cell in json.loads(planned.stdout)["cells"]],
                         [{"topic.cleanup.policy": each} for each in ("compact,delete", "delete")])
        self.harness(*sweep, "--vary", 'topic.cleanup.policy="compact,delete', codes=[2])

    def test_only_the_chosen_row_of_a_scenario_becomes_a_search(self):
        (self.work / "s.toml").write_text("""name = "s"
system = [{ name = "plain", driver = "file" }]
[[row]]
name = "scan"
measure = "scan"
workload = { max_bytes = "1MiB" }
[[row]]
name = "appends"
workload = { writers = [1, 10] }
""")
        sweep = ["sweep", "s.toml", "--expect", "p99<1s", "--vary", "writers=2,4", "--dry-run"]
        self.assertIn("choose it with --row", self.harness(*sweep, codes=[2]).stderr)
        self.assertIn("0 of 2 cells", self.harness(*sweep, "--row", "appends").stdout)


class OnAnExistingCluster(SweepCase, ClusterCase):
    TOKEN = "token-of-the-metrics-endpoint"

    @classmethod
    def start_broker(cls, directory, node_id, flags):
        cls.token_file = Path(directory, "token")
        cls.token_file.write_text(cls.TOKEN + "\n")
        ports = super().start_broker(directory, node_id,
                                     [*flags, "--admin-token-file", str(cls.token_file)])
        cls.metrics = ["--metrics", f"127.0.0.1:{ports['admin']}"]
        return ports

    def test_a_resumed_sweep_deletes_the_topic_of_the_killed_one(self):
        sweep = ["sweep", self.address, *LIGHT, "--groups", "0", "--vary", "partitions=1,2",
                 *self.metrics, "--admin-token-file", self.token_file, "--out", self.out]

        def has_a_live_topic():
            return any(not (self.out / f"cells/00{path.parts[-3]}/topics.jsonl").exists()
                       for path in self.out.glob("data/*/*/created-topics"))

        run = self.freeze_when(sweep, has_a_live_topic)
        self.wait_for_new_topics(1)
        run.kill()
        run.wait()
        self.harness(*sweep, codes=MEASURED)
        wait_until("topics were left behind", lambda: self.topics() <= USER_TOPICS)
        self.assertEqual(self.topics(), USER_TOPICS)
        self.assertGreater(max(int(row["broker_resident_bytes"] or 0) for row in self.table()), 1e6)
        for path in filter(Path.is_file, self.out.rglob("*")):
            self.assertNotIn(self.TOKEN, path.read_text(), path)

    def test_broker_settings_are_rejected(self):
        for parameter in ("brokers=1,3", "broker.num.io.threads=1,2"):
            done = self.harness("sweep", self.address, *LIGHT, "--vary", parameter, codes=[2])
            self.assertIn("the harness", done.stderr)
            self.assertIn("starts", done.stderr)

    def test_bench_reports_the_costs_or_the_reason(self):
        bench = ["bench", self.address, "--rate", "200", "--duration", "1s", "--partitions", "1",
                 "--groups", "0", "--durability", "process", *self.metrics]
        self.assertIn("HTTP 401", self.harness(*bench, codes=[22]).stderr)
        done = self.harness(*bench, "--admin-token-file", self.token_file, codes=MEASURED)
        self.assertRegex(done.stdout, r"Brokers: +[\d.]+ CPUs and [\d.]+ .iB on 1 broker")


class OnThreeBrokers(SweepCase, ClusterCase):
    brokers = 3

    @classmethod
    def start_broker(cls, directory, node_id, flags):
        ports = super().start_broker(directory, node_id, flags)
        cls.admin = f"127.0.0.1:{ports['admin']}"
        return ports

    def test_the_metrics_of_some_brokers_are_not_taken_for_those_of_all(self):
        done = self.harness("bench", self.address, "--metrics", self.admin, codes=[22])
        self.assertIn("endpoints of 1 of the cluster's 3 brokers", done.stderr)


if __name__ == "__main__":
    unittest.main(argv=[__file__, *sys.argv[4:]])
