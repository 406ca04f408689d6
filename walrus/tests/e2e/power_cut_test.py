#!/usr/bin/env python3
"""Each durability class keeps what it promises: a killed process, and a machine that went down."""

import unittest

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from lib.one_and_three import Served
from lib.ports import free_port
from lib.walrusd_process import PATIENCE_S

CLASSES = ("disk", "process", "os-interval")


class AfterACrash(Served):
    flags = ("--node-id=1", f"--raft-port={free_port()}", "--bootstrap")

    def write(self, topic: str, *values: str) -> list[int]:
        """The offsets that they were acknowledged with."""
        offsets: list[int] = []
        producer = Producer({"bootstrap.servers": self.bootstrap, "linger.ms": 0,
                             "message.timeout.ms": PATIENCE_S * 1000})
        for value in values:
            producer.produce(topic, value, partition=0, on_delivery=lambda error, record:
                             offsets.append(-1 if error else record.offset()))
        producer.flush(PATIENCE_S)
        return offsets

    def read(self, topic: str) -> list[str]:
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "all",
                             "enable.partition.eof": True})
        consumer.assign([TopicPartition(topic, 0, 0)])
        values = []
        while (record := consumer.poll(PATIENCE_S)) is not None:
            if record.error() is None:
                values.append(record.value().decode())
            elif record.error().code() == KafkaError._PARTITION_EOF:
                break
        consumer.close()
        return values

    def go_down(self) -> None:
        """The process ends, and the machine seems to have run anew since."""
        server = self.servers[0]
        server.kill()
        notes = list(server.directory.glob("data/**/replicas/running"))
        self.assertTrue(notes)
        for note in notes:
            note.write_text("another run\n")
        server.start()

    def test_topics_of_every_class_come_back(self) -> None:
        server = self.servers[0]
        topics = {each: self.topic(**{"walrus_durability": each}) for each in CLASSES}
        for topic in topics.values():
            self.assertEqual(self.write(topic, "a", "b"), [0, 1])
        server.kill()
        server.start()
        for topic in topics.values():
            self.assertEqual(self.write(topic, "c"), [2], "nothing was lost, nothing is skipped")
        self.assertNotIn("may be lost", server.log())

        self.go_down()
        for name, topic in topics.items():
            offset, = self.write(topic, "d")
            if name == "disk":
                self.assertEqual(offset, 3)
            else:
                self.assertGreater(offset, 3, "an offset that was acknowledged names one record")
                self.assertIn(f"partition {topic}: records from offset 3 on may be lost",
                              server.log())
            self.assertEqual(self.read(topic), ["a", "b", "c", "d"])

    def test_a_clean_stop_leaves_no_doubt(self) -> None:
        server = self.servers[0]
        topic = self.topic(walrus_durability="process")
        self.write(topic, "a")
        server.end()
        server.start()
        self.assertEqual(self.write(topic, "b"), [1])


if __name__ == "__main__":
    unittest.main(verbosity=2)
