#!/usr/bin/env python3
"""`cluster scrub` repairs corrupt replicas, and `cluster recover` survives a lost majority."""

import json
import os
import shutil
import subprocess
import unittest
from pathlib import Path
from typing import Any

from confluent_kafka import Producer, TopicPartition

from lib.committed import committed_offset, consumer_of, read
from lib.kafka_wire import Wire, batch
from lib.server_case import ClusterCase
from lib.waiting import PATIENCE_S, until

NOT_ENOUGH_REPLICAS = 19


class DisasterRecoveryTest(ClusterCase):
    def cli(self, *arguments: str, code: int = 0) -> Any:
        """Runs walrus-cli.  Returns its JSON output, or its standard error if it is to fail."""
        done = subprocess.run([os.environ["WALRUS_CLI"], "-o", "json", *arguments], text=True,
                              capture_output=True, stdin=subprocess.DEVNULL, timeout=PATIENCE_S,
                              env=self.nodes[1].cli_environment())
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr if code else json.loads(done.stdout)

    def create_topic(self) -> None:
        until("three voters", lambda: len(self.cli("cluster", "status")["metadata"]["voters"]) == 3)
        self.cli("topics", "create", "t", "--replicas=3", "--config=min.insync.replicas=3")

    def begin(self, transactional_id: str, value: bytes) -> Producer:
        producer = Producer({"bootstrap.servers": self.nodes[1].kafka, "log_level": 0,
                             "transactional.id": transactional_id})
        producer.list_topics("t", PATIENCE_S)
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("t", value, partition=0)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        return producer

    def commit(self, value: bytes, offset: int) -> None:
        producer = self.begin("committer", value)
        consumer = consumer_of(self.nodes[1].kafka)
        producer.send_offsets_to_transaction([TopicPartition("t", 0, offset)],
                                             consumer.consumer_group_metadata(), PATIENCE_S)
        producer.commit_transaction(PATIENCE_S)
        consumer.close()

    def expect(self, number: int, values: list[bytes], offset: int) -> None:
        address = self.nodes[number].kafka
        until(f"{values}", lambda: [record[2] for record in read(address, "t")] == values)
        self.assertEqual(committed_offset(address, "readers", "t"), offset)

    def test_a_scrub_repairs_another_broker(self) -> None:
        self.node(1)
        self.node(2, "--shards=2", "--io-backend=buffered")
        self.node(3)
        self.create_topic()
        self.commit(b"a value to corrupt", 1)
        for path in Path(self.data_dir, "node_2").rglob("*.log"):
            if (position := path.read_bytes().find(b"a value to corrupt")) >= 0:
                with open(path, "r+b") as file:
                    os.pwrite(file.fileno(), b"A", position)

        self.assertEqual([row["state"] for row in self.cli("cluster", "scrub")],
                         ["ok", "repaired", "ok"])
        self.assertIn("walrus_scrub_corrupt_replicas_total 1", self.nodes[2].get("/metrics"))
        self.assertEqual(self.cli("cluster", "scrub", "--broker=2", "--rate=0")[0]["state"], "ok")
        self.assertIn("no broker 9", self.cli("cluster", "scrub", "--broker=9", code=3))

    def test_a_survivor_with_two_disks_serves_fences_and_grows(self) -> None:
        disks = f"--extra-data-dirs={self.directory}/extra"
        self.node(1, disks)
        self.node(2)
        self.node(3)
        self.create_topic()
        self.cli("topics", "create", "empty", "--replicas=3")
        self.commit(b"before", 1)
        self.expect(1, [b"before"], 1)
        self.begin("abandoned", b"never committed")
        cluster_id = self.cli("cluster", "status")["cluster_id"]
        recover = ("cluster", "recover", "--data-dir", self.data_dir, "--node-id=1")
        self.assertIn("is running", self.cli("--yes", *recover, disks, code=1))
        for server in self.nodes.values():
            server.kill()

        self.assertIn("--extra-data-dir", self.cli("--yes", *recover, code=2))
        self.assertIn("--yes", self.cli(*recover, disks, code=2))
        self.assertEqual(self.cli("--yes", *recover, disks)["lost_brokers"], [2, 3])
        self.node(1, disks)
        self.assertEqual(self.cli("cluster", "status")["cluster_id"], cluster_id)
        self.expect(1, [b"before"], 1)
        with Wire(self.nodes[1].kafka) as client:
            self.assertEqual(client.produce("t", batch(b"on one disk"))[0], NOT_ENOUGH_REPLICAS)
        self.cli("topics", "alter", "t", "--config=min.insync.replicas=1")
        # A backup takes the skipped offsets neither for records nor for a change.
        first, second = (self.cli("backup", f"{self.directory}/backup") for _ in range(2))
        self.assertEqual(first["records"], 1)
        self.assertEqual(second["new_bytes"], 0)

        for number in (2, 3):
            self.nodes[number].start(wait=False)
        for number in (2, 3):
            self.assertNotEqual(self.nodes[number].wait(), 0)
            self.assertIn("was removed", self.nodes[number].log())
        self.commit(b"after", 2)

        for number in (2, 3):
            shutil.rmtree(Path(self.data_dir, f"node_{number}"))
            self.node(number)
        until("three replicas of every record",
              lambda: "walrus_under_replicated_segments 0" in self.nodes[1].get("/metrics"))
        self.cli("cluster", "may-stop", "1", "--wait")
        self.expect(3, [b"before", b"after"], 2)


if __name__ == "__main__":
    unittest.main()
