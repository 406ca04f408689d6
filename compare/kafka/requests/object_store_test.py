#!/usr/bin/env python3
"""The capacity scenario of object storage at small sizes, on a real MinIO.

  object_store_test.py HARNESS WALRUSD PROJECT [Class.method]
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, WALRUSD, PROJECT = sys.argv.pop(1), sys.argv.pop(1), Path(sys.argv.pop(1))
STORED = "walrus_object_store_size_bytes@n1"
TRANSFERRED = "walrus_object_store_transferred_bytes_total"
os.environ["PATH"] += f":{PROJECT}/build/tools"


class ObjectStoreSteps(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_row(self, row, *changes):
        """Runs the row once, verifies the bundle, and returns the values of each step."""
        changes = ["repetitions=1", "row.*.settings.broker.retention_check_interval_ms=100",
                   *(f"row.{row}.{change}" for change in changes)]
        # A dotted name cannot be a part of an override's path, so the whole table is replaced.
        changes.append('row.*.settings.topic={ "segment.bytes" = 1048576 }')
        done = subprocess.run(
            [HARNESS, "run", "--no-gate", "--out", self.work / "bundle", f"--row={row}",
             *(f"--set={change}" for change in changes),
             PROJECT / "scenarios/capacity/object-store.toml"],
            capture_output=True, text=True, check=False, timeout=300)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        result = next(self.work.rglob("result.json"))
        subprocess.run([HARNESS, "verify", result.parent], check=True, capture_output=True)
        write = json.loads(result.read_text())["rows"][0]["systems"][0]["repetitions"][0]["write"]
        return {step["name"]: step["values"] for step in write["steps"]}

    def test_a_steady_producer_continues_while_nothing_reaches_the_bucket(self):
        steps = self.run_row("produce: bucket down", "steps.first.duration=0s",
                             "steps.steady.duration=1s", "steps.steady.bytes_per_s=3MB")
        self.assertAlmostEqual(steps["steady"]["bytes"] / 3e6, 1, delta=0.02)
        self.assertEqual(steps["steady"][STORED], 0)

    def test_latency_counts_from_the_time_at_which_a_request_is_due(self):
        # All requests are due at the start, so the last ones wait for nearly the whole step.
        steady = self.run_row("produce: no bucket", "steps.first.duration=0s",
                              "steps.steady.duration=0s", "steps.steady.bytes_per_s=1000GB",
                              "steps.steady.count=300", "steps.steady.connections=1")["steady"]
        self.assertGreater(steady["p99_ns"], steady["time_ns"] / 3)

    def test_the_consumer_and_the_download_get_the_history_through_the_delay(self):
        # A segment takes writes until its successor exists, and the last sealed one stays local.
        # One burst could therefore stay local as a whole, so the producer is paced.
        steps = self.run_row("read", "steps.fill.count=30", "steps.fill.bytes_per_s=15MB",
                             "steps.fill.in_flight=1", "steps.upload.duration=0s",
                             "steps.upload.until=walrus_object_store_size_bytes>15M",
                             "steps.local retention.duration=1s", "steps.consume.max_bytes=5MB",
                             "steps.slow-object-store.delay=200ms")
        download, consume = steps["download-objects"], steps["consume"]
        self.assertGreaterEqual(download["bytes"], steps["local retention"][STORED])
        self.assertGreater(min(download["p99_ns"], consume["time_ns"]), 200e6)
        self.assertTrue(5e6 <= consume["bytes"] < 7e6, consume)
        self.assertGreater(consume[f"{TRANSFERRED}@n1"], 5e6)

    def test_three_empty_brokers_serve_the_records_of_a_checkpoint(self):
        steps = self.run_row("restore: 1 GB", "settings.nodes=3", "durability=quorum-disk",
                             "steps.fill.count=5", "steps.first record.max_bytes=0",
                             f'steps.first record.metrics=["{TRANSFERRED}"]')
        read = steps["first record"]
        self.assertGreater(read["bytes"], steps["fill"]["bytes"])
        self.assertGreater(sum(value for name, value in read.items() if "@" in name), 5e6)


if __name__ == "__main__":
    if not shutil.which("minio"):
        print("skipped: MinIO is missing; scripts/setup.sh --with-minio installs it")
        sys.exit(77)
    unittest.main()
