#!/usr/bin/env python3
"""The table of verdicts for Kafka brokers, with one defective broker for each promise.

  broker_verdicts_test.py HARNESS WALRUSD
"""

import json
import shlex
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from verdict_table_test import HARNESS, PASSED, SAFETY, Row, run_harness

PARALLEL_ROWS = 4
PROCESSING = ("load.read_process_write=true", "load.transaction=5")
ROWS = [
    Row("drops-output", SAFETY, "! lost-output: ", overrides=PROCESSING),
    Row("repeats-output", SAFETY, "! duplicate-output: ", overrides=PROCESSING),
    Row("none", PASSED, r"checked for .*exactly-once processing \([1-9]",
        overrides=(*PROCESSING, "load.rebalance_every=100ms")),
    Row("none", PASSED, "checked for .*partitions, keys, headers, timestamps, .*committed offsets"),
    Row("changes-keys", SAFETY, "! wrong-key: "),
    Row("renames-headers", SAFETY, "! wrong-header: "),
    Row("shifts-timestamps", SAFETY, "! wrong-timestamp: ", overrides=("load.groups=0",)),
    Row("swaps-partitions", SAFETY, "! phantom: ", overrides=("load.keys=0",)),
    Row("lowers-commits", SAFETY, "! lost-commit: "),
    Row("raises-commits", SAFETY, "! phantom-commit: "),
]


def scenario(defect: str) -> str:
    proxy = shlex.join([sys.executable, "-S",
                        str(Path(__file__).resolve().with_name("test_broker.py")), defect])
    walrusd = shlex.quote(str(Path(sys.argv[2]).resolve()))
    start = (proxy + " {port.client} {port.inner} " + walrusd + " --data-dir {data} {durability}"
             " --client-port {port.text} --admin-port {port.admin} --raft-port {port.raft}")
    return f"""name = "{defect}"
        kind = "resilience"
        phases = {{ warm_up = "0s", steady = "100ms", fault = "0s", healed = "200ms" }}
        fault = [{{ kind = "pause", after_acks = 50, duration = "300ms" }}]
        [load]
        durability = "process"
        partitions = 2
        keys = 100
        groups = 1
        rate_per_s = 50
        rebalance_every = "0s"
        settle = "120s"
        [[system]]
        name = "broker"
        driver = "command"
        [system.settings]
        native_client = "kafka"
        start = {json.dumps(start)}
        ready.log = "walrusd ready"
        durability.process = "--durability process"
        consumer.auto.commit.interval.ms = 100
        """


class BrokerVerdicts(unittest.TestCase):
    def test_each_broker_gets_its_verdict(self) -> None:
        with ThreadPoolExecutor(PARALLEL_ROWS) as pool:
            runs = [pool.submit(run_harness, [HARNESS, "run"], [scenario(row.variant)],
                                row.overrides) for row in ROWS]
        for row, run in zip(ROWS, runs):
            with self.subTest(row.variant, overrides=row.overrides):
                code, output = run.result()
                self.assertEqual(code, row.code, output)
                self.assertRegex(output, row.pattern)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
