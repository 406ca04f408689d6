#!/usr/bin/python3
"""walrus-cli migrate, with a Walrus broker as the source.

scripts/measure/migration.py migrates a real Kafka cluster.
"""

import json
import os
import subprocess
import tempfile
import unittest

from confluent_kafka import Consumer, Producer, TopicPartition

from lib.kafka_wire import Wire, batch
from lib.partition_requests import (LATEST, alter_configs, delete_records, describe_configs,
                                    list_offset)
from lib.server_case import ServerCase
from lib.waiting import PATIENCE_S, until

EARLIEST = -2
HIGH = 5_000_000_000


class Migration(ServerCase):
    def setUp(self):
        super().setUp()
        self.source = self.start()
        self.target = self.start(data_dir=self.enterContext(tempfile.TemporaryDirectory()))
        self.old = self.enterContext(Wire(self.source.kafka))
        self.new = self.enterContext(Wire(self.target.kafka))
        self.command = [os.environ["WALRUS_CLI"], "--kafka", self.target.kafka, "-o", "json",
                        "migrate", "--from", self.source.kafka]

    def migrate(self, *flags, code=0):
        done = subprocess.run([*self.command, *flags], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return json.loads(done.stdout) if code == 0 else done.stdout + done.stderr

    def copy_and_kill(self, topic, end):
        with subprocess.Popen(self.command, stdout=subprocess.DEVNULL) as running:
            try:
                until("the copy has caught up",
                      lambda: list_offset(self.new, topic, LATEST) == (0, end))
            finally:
                running.kill()

    def consumer(self, server):
        consumer = Consumer({"bootstrap.servers": server.kafka, "group.id": "g"})
        self.addCleanup(consumer.close)
        return consumer

    @staticmethod
    def records(server):
        return sorted(subprocess.check_output(
            ["kcat", "-Cqe", "-b", server.kafka, "-t", "t", "-f", "%p %o %T %k %s %h\n"],
            timeout=PATIENCE_S).splitlines())

    def test_records_groups_and_configs_survive_a_kill_and_keep_their_offsets(self):
        self.old.create_topic("t", 2, {"walrus.start.offsets": f"{HIGH},7", "segment.ms": "90000"})
        producer = Producer({"bootstrap.servers": self.source.kafka, "transactional.id": "p",
                             "compression.type": "zstd"})
        producer.init_transactions(PATIENCE_S)

        def transaction(end):
            producer.begin_transaction()
            for i in range(200):
                producer.produce("t", f"value {i}", str(i), i % 2, headers={"h": "1"})
            producer.flush(PATIENCE_S)
            end(PATIENCE_S)

        transaction(producer.commit_transaction)
        transaction(producer.abort_transaction)
        delete_records(self.old, "t", HIGH + 10)
        self.copy_and_kill("t", HIGH + 202)
        self.assertEqual(len(json.loads(self.target.get("/v1/segments"))["segments"]), 2)

        transaction(producer.commit_transaction)
        delete_records(self.old, "t", HIGH + 20)
        alter_configs(self.old, "t", {"cleanup.policy": "compact", "segment.ms": "800000"})
        self.old.create_topic("late")
        self.consumer(self.source).commit(offsets=[TopicPartition("t", 0, HIGH + 50)],
                                          asynchronous=False)
        result = self.migrate("--cut-over", "--verify")
        self.assertEqual((result["topics"], result["verified_records"]), (2, 380))
        self.assertEqual(self.records(self.target), self.records(self.source))
        self.assertEqual(list_offset(self.new, "t", EARLIEST), (0, HIGH + 20))
        committed = self.consumer(self.target).committed([TopicPartition("t", 0)], PATIENCE_S)
        self.assertEqual(committed[0].offset, HIGH + 50)
        old, new = ({name: value for name, (value, _) in describe_configs(client, "t").items()}
                    for client in (self.old, self.new))
        self.assertEqual(new, old)

    def test_retention_may_overtake_a_stopped_migration(self):
        self.old.create_topic("t")
        self.old.produce("t", batch(b"copied"))
        self.copy_and_kill("t", 1)
        for value in (b"missed", b"kept"):
            self.old.produce("t", batch(value))
        delete_records(self.old, "t", 2)
        self.migrate("--cut-over")
        self.assertEqual(self.records(self.target), self.records(self.source))

    def test_a_record_of_another_producer_fails_the_cut_over(self):
        self.old.create_topic("t")
        self.old.produce("t", batch(b"same"))
        self.copy_and_kill("t", 1)
        self.old.produce("t", batch(b"source"))
        self.new.produce("t", batch(b"target"))
        self.assertIn("differs between the clusters at offset 1",
                      self.migrate("--cut-over", code=1))

    def test_a_topic_that_the_migration_did_not_create_is_not_touched(self):
        self.old.create_topic("t")
        self.old.produce("t", batch(b"source"))
        self.new.create_topic("t")
        self.assertIn("already exist", self.migrate(code=1))
        self.assertEqual(list_offset(self.new, "t", LATEST), (0, 0))

    def test_impossible_start_offsets_are_rejected(self):
        for value in ("x", "-1", "1,2", str(1 << 60)):
            error, message = self.new.create_topic("t", 1, {"walrus.start.offsets": value})
            self.assertNotEqual(error, 0)
            self.assertIn("walrus.start.offsets", message)


if __name__ == "__main__":
    unittest.main()
