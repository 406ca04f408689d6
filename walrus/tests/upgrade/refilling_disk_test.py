"""A cluster of the previous release is upgraded while one broker refills a replaced disk.

WALRUSD_PREVIOUS names the previous release's walrusd (scripts/build_release.sh builds it).
"""

import json
import os
import re
import shutil
import sys
import tempfile
import unittest
import urllib.error
from pathlib import Path
from typing import Any

from confluent_kafka import KafkaError, Message, Producer
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from lib.cluster import Cluster
from lib.log_dirs import move_partition
from lib.one_and_three import SMALL, TOLERATE_PAUSES, await_voters
from lib.waiting import PATIENCE_S, until
from rolling_upgrade_test import PREVIOUS, SKIPPED, cli, is_ready, read_all, version

REPLICAS = {"twice": [2, 3], "thrice": [1, 2, 3]}
SEGMENT_RECORDS = 100
RECORD_BYTES = 2_000
SEGMENTS = 5
# At this rate, broker 3 needs over half an hour for one segment.
STALLED = "--repair-rate-bytes=100"
SLOW = "--repair-rate-bytes=400KiB"


class RefillingDisk(unittest.TestCase):
    def setUp(self) -> None:
        self.disks = Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = Cluster(PREVIOUS, *SMALL, TOLERATE_PAUSES, add_cleanup=self.addCleanup)
        self.servers = cluster.brokers
        for node in (1, 2, 3):
            (self.disks / str(node)).mkdir()
            cluster.add(node, f"--extra-data-dirs={self.disks}/{node}")
        await_voters(self.servers[1], 3, PATIENCE_S)
        self.flags = {node: server.flags for node, server in self.servers.items()}
        self.bootstrap = ",".join(server.kafka for server in self.servers.values())
        admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})
        # Broker 1 would otherwise take a replica of `twice` whenever another broker restarts.
        throttle = ConfigResource("broker", "1", {"follower.replication.throttled.rate": "100"})
        admin.alter_configs([throttle])[throttle].result(PATIENCE_S)
        for topic, replicas in REPLICAS.items():
            created = NewTopic(topic, 1, replica_assignment=[replicas], config={
                "walrus.segment.records": str(SEGMENT_RECORDS),
                "follower.replication.throttled.replicas": "" if 1 in replicas else "0:1"})
            admin.create_topics([created])[topic].result(PATIENCE_S)
            for node in replicas:
                move_partition(self.servers[node], topic, self.disks / f"{node}/node_{node}")
        self.acknowledged: dict[str, list[bytes]] = {topic: [] for topic in REPLICAS}
        self.write(SEGMENTS * SEGMENT_RECORDS)
        until("all replicas of the full segments", lambda: [
            3 in each["replicas"] for each in self.full_segments()
        ] == [True] * len(REPLICAS) * SEGMENTS and self.under_replicated() == 0)

    def write(self, count: int) -> None:
        def delivered(error: KafkaError | None, record: Message) -> None:
            self.assertIsNone(error)
            self.acknowledged[record.topic()].append(record.value())

        producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True,
                             "batch.num.messages": 1, "log_level": 0})
        for topic in REPLICAS:
            for _ in range(count):
                producer.produce(topic, os.urandom(RECORD_BYTES), on_delivery=delivered)
        self.assertEqual(producer.flush(PATIENCE_S), 0)

    def page(self, path: str) -> Any:
        return json.loads(self.servers[1].get(path))

    def full_segments(self) -> list[dict[str, Any]]:
        """Returns the segments that were sealed before the disk was replaced."""
        return [each for each in self.page("/v1/segments")["segments"]
                if each["state"] == "sealed" and each["records"] > 0 and
                each["base_offset"] < SEGMENTS * SEGMENT_RECORDS]

    def under_replicated(self) -> int:
        return int(self.page("/v1/cluster")["under_replicated_segments"])

    def refilled_segments(self) -> int:
        """Returns how many full segments broker 3 can have, by the bytes that it has received."""
        found = re.search(r"^walrus_repair_received_bytes_total (\d+)$",
                          self.servers[3].get("/metrics"), re.MULTILINE)
        assert found
        # Each earlier run can have received the first batch of a segment before it was throttled.
        return int(found[1]) // (SEGMENT_RECORDS * RECORD_BYTES * 9 // 10)

    def restart(self, node: int, program: str, *flags: str, replaces_disk: bool = False) -> None:
        """Restarts one broker as the manual says, and writes some records afterwards."""
        server = self.servers[node]
        cli(server, f"--timeout={PATIENCE_S}s", "cluster", "may-stop", str(node), "--wait")
        self.assertEqual(server.end(), 0)
        if replaces_disk:
            shutil.rmtree(self.disks / f"{node}/node_{node}")
            flags += ("--forget-offline-data-dirs",)
        server.program, server.flags = program, (*self.flags[node], *flags)
        server.start()
        until("the broker to be ready", lambda: is_ready(server))
        self.write(3)

    def has_refilled(self) -> bool:
        """Checks that the reports claim no more than broker 3 has received until after them."""
        under_replicated = self.under_replicated()
        counted = sum(3 in each["replicas"] for each in self.full_segments())
        refilled = self.refilled_segments()
        self.assertLessEqual(counted, refilled)
        self.assertGreaterEqual(under_replicated, len(REPLICAS) * SEGMENTS - refilled,
                                self.full_segments())
        return under_replicated == 0

    def upgrade(self, *order: int) -> None:
        current = os.environ["WALRUSD"]
        self.restart(3, PREVIOUS, STALLED, replaces_disk=True)
        for node in order:
            self.restart(node, current, *([STALLED] if node == 3 else []))
        until("the version to rise", lambda: all(
            version(server)["state"] == "current" for server in self.servers.values()))
        self.assertGreaterEqual(version(self.servers[1])["cluster_version"], 9)

        until(lambda: f"the empty replicas to be recorded: {self.full_segments()}",
              lambda: all(3 not in each["replicas"] for each in self.full_segments()))
        self.assertEqual(self.refilled_segments(), 0)
        self.assertFalse(self.has_refilled())
        # Broker 2 has the only complete replicas of a topic.
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            self.servers[2].get("/v1/may-stop")
        self.assertIn("twice", refusal.exception.read().decode())

        self.restart(3, current, SLOW)
        until("the end of the refill", self.has_refilled)
        # The old records of the topic with two replicas then exist only on the refilled broker.
        self.restart(2, current, STALLED, replaces_disk=True)
        for topic, records in self.acknowledged.items():
            self.assertTrue(read_all(self.bootstrap, topic, 1) == records, topic)

    def test_the_refilling_broker_is_upgraded_first(self) -> None:
        self.upgrade(3, 2, 1)

    def test_the_refilling_broker_is_upgraded_last(self) -> None:
        self.upgrade(1, 2, 3)


if __name__ == "__main__":
    if not PREVIOUS:
        print("skipped: WALRUSD_PREVIOUS is not set; scripts/check.sh --only upgrade sets it")
        sys.exit(SKIPPED)
    unittest.main(verbosity=2)
