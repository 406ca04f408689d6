#!/usr/bin/env python3
"""A capacity limit shows in the metrics, the server log, doctor and the manual before it is hit."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.kafka_wire import Wire
from lib.one_and_three import SMALL, run_tests
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd

MANUAL = Path(__file__).resolve().parents[2] / "docs" / "kafka" / "limits.md"


class CapacityLimits(unittest.TestCase):
    def setUp(self) -> None:
        self.log = Path(self.enterContext(tempfile.TemporaryDirectory())) / "log"
        self.server = Walrusd(os.environ["WALRUSD"], *SMALL, "--max-topics=5", log_file=self.log)
        self.addCleanup(self.server.close)
        self.topics = 0

    def samples(self, metric: str) -> dict[str, int]:
        found = re.findall(rf'(?m)^{metric}\{{limit="(.*)"\}} (\d+)$', self.server.get("/metrics"))
        return {name: int(value) for name, value in found}

    def create_topics(self, count: int) -> None:
        with Wire(self.server.kafka) as client:
            for _ in range(count):
                self.topics += 1
                self.assertEqual(client.create_topic(f"t{self.topics}")[0], 0)

    def wait_for_log(self, text: str) -> None:
        until(text, lambda: text in self.log.read_text())

    def test_the_manual_lists_exactly_the_limits_that_have_metrics(self) -> None:
        section = MANUAL.read_text().split("## Capacity limits")[1].split("\n## ")[0]
        documented = set(re.findall(r"(?m)^\| `([a-z_]+)[:`]", section))
        for metric in ("walrus_limit_used", "walrus_limit_max"):
            self.assertEqual({name.split(":")[0] for name in self.samples(metric)}, documented)

    def test_the_log_warns_once_near_a_limit_and_once_at_it(self) -> None:
        self.create_topics(4)
        self.assertEqual(self.samples("walrus_limit_used")["topics"], 4)
        self.assertEqual(self.samples("walrus_limit_max")["topics"], 5)
        self.wait_for_log("the limit 'topics' is nearly reached, with 4 of 5 used; delete topics")
        self.create_topics(1)
        self.wait_for_log("the limit 'topics' is reached, with 5 of 5 used")
        self.assertEqual(self.log.read_text().count("the limit '"), 2)

    def test_doctor_warns_near_a_limit(self) -> None:
        def findings() -> list[tuple[str, str]]:
            command = [os.environ["WALRUS_CLI"], "--admin", self.server.admin, "--kafka",
                       self.server.kafka, "--addr", self.server.client, "-o", "json", "doctor"]
            done = subprocess.run(command, capture_output=True, check=True, timeout=PATIENCE_S)
            return [(each["verdict"], each["name"]) for each in json.loads(done.stdout)
                    if each["check"] == "limits"]

        self.create_topics(3)
        self.assertEqual(findings(), [("ok", "topics")])
        self.create_topics(1)
        self.assertEqual(findings(), [("warning", "topics")])


if __name__ == "__main__":
    run_tests()
