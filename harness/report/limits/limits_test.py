#!/usr/bin/env python3
"""Plants limits in real runs, and checks what the reports name.

  limits_test.py HARNESS

Other load on the host can become the limit, so the tests only rule out wrong answers.
"""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = sys.argv.pop(1)
SCENARIO = """
name = "planted"
repetitions = 1
[[system]]
name = "sut"
driver = "walrusd"
settings = {warm_up = "0s"}
[[row]]
name = "row"
durability = "process"
systems = ["sut"]
settings = {SETTINGS}
[row.workload]
partitions = 1
payload_bytes = 1000
compressible_percent = 30
outstanding = 3000
warmup = "500ms"
duration = "3s"
"""


class PlantedLimits(unittest.TestCase):
    def harness(self, *arguments):
        done = subprocess.run([HARNESS, *arguments], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def run_with(self, settings):
        """Returns the limit and the raw figures of the only measurement."""
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (work / "planted.toml").write_text(SCENARIO.replace("SETTINGS", settings))
        result = json.loads(self.harness("-o", "json", "run", "--quiet", "--no-gate",
                                         "--out", work / "out", work / "planted.toml"))
        system = result["rows"][0]["systems"][0]
        if system["skipped"]:
            self.skipTest(system["skipped"])
        self.harness("verify", work / "out")
        again = json.loads(self.harness("report", "--format", "json", work / "out"))
        self.assertEqual(again["limits"], result["limits"])
        return result["limits"][0], system["repetitions"][0]["write"]

    def test_a_compressing_producer_is_not_taken_for_polling_or_for_the_broker(self):
        limit, write = self.run_with('compression = "gzip"')
        sender = max((thread for thread in write["clients"][0]["threads"]
                      if thread["name"].startswith("rdk:broker")), key=lambda t: t["cpu_ns"])
        self.assertLess(sender.get("polling_ns", 0), 0.9 * sender["cpu_ns"])
        self.assertNotIn(limit["kind"], ("broker-thread", "offered-rate", "syncs"), limit)

    def test_a_compressing_broker_is_not_taken_for_the_polling_client(self):
        limit, write = self.run_with('topic."compression.type" = "gzip"')
        self.assertIn("worker", [thread["name"] for thread in write["resources"]["threads"]])
        self.assertNotIn(limit["kind"], ("offered-rate", "syncs"), limit)
        if limit["kind"] == "client":
            self.assertNotIn("rdk:broker", limit["evidence"])


if __name__ == "__main__":
    unittest.main()
