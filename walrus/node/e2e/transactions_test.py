"""Transactions and compacted topics with real clients, through kills and through a backup."""

import os
import struct
import subprocess
import tempfile

import kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from committed import committed_offset
from kafka_wire import Wire, text
from one_and_three import on_one_and_three, run_tests, start_cluster
from walrusd_process import PATIENCE_S

COMPACTED = {"cleanup_policy": "compact", "max_compaction_lag_ms": "1"}


def consumer_of(bootstrap, group="readers", isolation="read_committed"):
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0,
                     "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True,
                     "isolation.level": isolation, "fetch.wait.max.ms": 10})


def read(bootstrap, topic, isolation="read_committed"):
    """Offset, key and value of all records."""
    consumer = consumer_of(bootstrap, isolation=isolation)
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = []
    while not (message := consumer.poll(PATIENCE_S)).error():
        found.append((message.offset(), message.key(), message.value()))
    consumer.close()
    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
    return found


@on_one_and_three
class Transactions:
    flags = ("--retention-check-interval-ms=100",)

    def producer(self, topic, **settings):
        producer = Producer({"bootstrap.servers": self.bootstrap, "transactional.id": topic,
                             "log_level": 0, **settings})
        producer.list_topics(topic, PATIENCE_S)
        producer.init_transactions(PATIENCE_S)
        return producer

    def begin(self, producer, topic, *values, key=None):
        producer.begin_transaction()
        for value in values:
            producer.produce(topic, value, key)
        self.assertEqual(producer.flush(PATIENCE_S), 0)

    def values(self, topic, isolation="read_committed"):
        return [value for _, _, value in read(self.bootstrap, topic, isolation)]

    def test_an_open_transaction_outlives_every_node(self):
        topic = self.topic()
        producer = self.producer(topic)
        self.begin(producer, topic, b"aborted")
        producer.abort_transaction(PATIENCE_S)
        self.begin(producer, topic, b"committed")
        group = consumer_of(self.bootstrap, topic)
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, 7)],
                                             group.consumer_group_metadata(), PATIENCE_S)
        for server in self.servers:
            server.kill()
            server.start()
        self.assertEqual(self.values(topic), [])
        self.assertEqual(self.values(topic, "read_uncommitted"), [b"aborted", b"committed"])
        producer.commit_transaction(PATIENCE_S)
        self.until("the commit", lambda: self.values(topic) == [b"committed"])
        group.close()
        self.assertEqual(committed_offset(self.bootstrap, topic, topic), 7)

    def test_the_topic_of_offsets_shows_what_a_transaction_commits(self):
        feed, topic = "__consumer_offsets", self.topic()
        with Wire(self.servers[0].kafka) as client:
            self.assertEqual(client.create_topic(feed, 1, {}), (0, None))
        self.until("a leader", lambda: self.leader(feed))
        producer, group = self.producer(topic), consumer_of(self.bootstrap, "watched")
        self.begin(producer, topic, b"x")
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, 7)],
                                             group.consumer_group_metadata(), PATIENCE_S)
        producer.commit_transaction(PATIENCE_S)
        group.close()
        key = b"\0\1" + text("watched") + text(topic) + bytes(4)
        shown = self.until("the offset", lambda: [
            value for _, named, value in read(self.bootstrap, feed) if named == key])
        self.assertEqual(struct.unpack_from(">hq", shown[0]), (3, 7))

    def test_a_producer_that_was_replaced_cannot_commit(self):
        topic = self.topic()
        old = self.producer(topic)
        self.begin(old, topic, b"old")
        new = self.producer(topic)
        self.begin(new, topic, b"new")
        with self.assertRaisesRegex(KafkaException, "FENCED"):
            old.commit_transaction(PATIENCE_S)
        new.commit_transaction(PATIENCE_S)
        self.until("the commit", lambda: self.values(topic) == [b"new"])

    def test_clients_read_what_is_compacted_in_every_codec(self):
        topic = self.topic(**COMPACTED)
        codecs = ("none", "gzip", "snappy", "lz4", "zstd")
        for codec in codecs:
            producer = Producer({"bootstrap.servers": self.bootstrap, "compression.type": codec,
                                 "enable.idempotence": True})
            for value in (b"old" * 99, b"new" * 99):
                producer.produce(topic, value, codec)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
        left = [(2 * i + 1, codec.encode(), b"new" * 99) for i, codec in enumerate(codecs)]
        self.until("compaction", lambda: read(self.bootstrap, topic) == left)
        other = kafka.KafkaConsumer(topic, bootstrap_servers=self.bootstrap,
                                    auto_offset_reset="earliest", max_partition_fetch_bytes=1)
        self.assertEqual(next(other).offset, 1)
        other.close()

    def test_a_backup_has_what_counts_at_its_offsets(self):
        plain, compacted = self.topic(), self.topic(**COMPACTED)
        for topic in (plain, compacted):
            producer = self.producer(topic)
            for value in (b"first", b"aborted", b"last", b"aborted"):
                self.begin(producer, topic, value, key=b"k")
                is_aborted = value == b"aborted"
                (producer.abort_transaction if is_aborted else producer.commit_transaction)()
            self.begin(producer, topic, b"open", key=b"k")
        self.until("compaction", lambda: self.values(compacted) == [b"last"])
        [target] = start_cluster(os.environ["WALRUSD"], 1)
        self.addCleanup(target.close)

        def cli(server, *words):
            return subprocess.check_output(
                [os.environ["WALRUS_CLI"], "--kafka", server.kafka, "--addr", server.client,
                 "--admin", server.admin, *words], text=True)

        self.assertIn("first", cli(self.servers[0], "get", plain))
        with tempfile.TemporaryDirectory() as directory:
            cli(self.servers[0], "backup", directory)
            cli(target, "restore", directory)
        for topic in (plain, compacted):
            self.assertEqual(read(target.kafka, topic, "read_uncommitted"),
                             read(self.bootstrap, topic))
        self.assertIn("last", cli(target, "get", plain))


if __name__ == "__main__":
    run_tests()
