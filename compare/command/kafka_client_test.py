#!/usr/bin/env python3
"""A driver file that starts brokers and names the built-in Kafka client.

  kafka_client_test.py HARNESS WALRUSD [Class.method]
"""

import json
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, WALRUSD = (Path(word).resolve() for word in sys.argv[1:3])
# The broker ids differ from the numbers of the nodes.
START = shlex.quote(str(WALRUSD)) + (
    " --data-dir {data} --node-id 7{id} --kafka-port {port.client} --client-port {port.text}"
    " --admin-port {port.admin} --raft-port {port.raft} {durability}")
DRIVER = f"""kind = "driver"
native_client = "kafka"
start = {json.dumps(START + " --join {n1:{host}:{port.raft}}")}
start_of.n1 = {json.dumps(START)}
ready.log = "ready"
durability.process = "--durability process"
durability.disk = "--durability disk"
"""
FAULTS = """name = "s"
kind = "resilience"
load = { partitions = 6, keys = 100, groups = 1, rate_per_s = 200, transaction = 10 }
phases = { steady = "500ms", fault = "0s", healed = "500ms" }
check = { timeout_multiplier = 4 }
fault = [{ kind = "kill", target = "leader", after_acks = 50 },
         { kind = "kill", target = "follower", after_acks = 50 }]
[[system]]
name = "mine"
driver = "command"
settings = { file = "mine.toml", nodes = 3, compression = "lz4" }
"""
# Metadata omits the killed broker after 5 s, but still names it as a replica.
FOLLOWER_DOWN = """name = "s"
kind = "resilience"
load = { rate_per_s = 100 }
phases = { steady = "500ms", fault = "0s", healed = "500ms" }
check = { timeout_multiplier = 4 }
fault = [{ kind = "kill", target = "follower", most = 1, lasts = true, duration = "8s" },
         { kind = "command", target = "follower", inject = "true", heal = "true", setup = true }]
system = [{ name = "mine", driver = "command", settings = { file = "mine.toml", nodes = 3 } }]
"""
BENCHMARK = """name = "s"
repetitions = 1
workload = { partitions = 4, groups = 1, rate_per_s = 200, duration = "3s" }
system = [{ name = "mine", driver = "command", settings = { file = "mine.toml", warm_up = "0s" } }]
row = [{ name = "a", durability = "disk", ending = "keep", systems = ["mine"] },
       { name = "b", durability = "process", ending = "keep", systems = ["mine"] },
       { name = "c", durability = "disk", systems = ["mine"] }]
"""


class KafkaClient(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a;b")))
        (self.work / "mine.toml").write_text(DRIVER)

    def harness(self, *arguments, code=0):
        done = subprocess.run([HARNESS, *arguments], cwd=self.work, text=True, timeout=600,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def run_scenario(self, text, *options):
        (self.work / "s.toml").write_text(text)
        self.harness("run", "s.toml", "--out", "out", *options)
        self.harness("verify", "out")
        return json.loads((self.work / "out/result.json").read_text())

    def test_the_driver_passes_the_check(self):
        output = self.harness("check-driver", "mine.toml")
        self.assertIn("The driver works", output)
        self.assertNotIn("[thrd:", output, "the kill of the node is no error")

    def test_a_cluster_gets_groups_transactions_and_faults_by_role(self):
        run = self.run_scenario(FAULTS)["runs"][0]
        self.assertEqual([fault["kind"] for fault in run["faults"]], ["kill"] * 3)
        self.assertIn("half-transaction", run["anomalies"])

    def test_a_follower_is_found_while_metadata_omits_its_broker(self):
        run = self.run_scenario(FOLLOWER_DOWN)["runs"][0]
        self.assertEqual([fault["kind"] for fault in run["faults"]], ["kill", "command", "command"])

    def test_a_kept_broker_is_restarted_for_another_durability_class(self):
        rows = self.run_scenario(BENCHMARK, "--no-gate")["rows"]
        configs = [row["systems"][0]["repetitions"][0]["write"]["effective_config"] for row in rows]
        self.assertEqual([config["topic.walrus.durability"] for config in configs],
                         ["disk", "process", "disk"])

    def test_a_setting_without_effect_is_rejected(self):
        for line, message in (("tls = true", "need the driver kafka or walrusd"),
                              ('compresion = "lz4"', 'did you mean "compression"'),
                              ('producer.acks = "0"', "needs the producer's acks=all")):
            (self.work / "mine.toml").write_text(DRIVER + line)
            self.assertIn(message, self.harness("check-driver", "mine.toml", code=2))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
