"""Transactions and compacted topics with real clients, through kills and through a backup."""

import os
import signal
import struct
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kafka
from confluent_kafka import KafkaException, Producer, TopicPartition

from lib.committed import committed_offset, consumer_of, read
from lib.kafka_wire import Wire
from lib.one_and_three import on_one_and_three, run_tests, start_cluster
from lib.walrusd_process import PATIENCE_S

COMPACTED = {"cleanup_policy": "compact", "max_compaction_lag_ms": "1"}


def command(server, *words):
    return [os.environ["WALRUS_CLI"], "--kafka", server.kafka, "--addr", server.client,
            "--admin", server.admin, "--timeout", f"{PATIENCE_S}s", *words]


def cli(server, *words):
    return subprocess.check_output(command(server, *words), text=True)


@on_one_and_three
class Transactions:
    flags = ("--retention-check-interval-ms=100",)

    def setUp(self):
        self.backups = self.enterContext(tempfile.TemporaryDirectory())

    def restored(self, *topics):
        """A new server with these topics of one more backup."""
        cli(self.servers[0], "backup", self.backups)
        return self.restore(*topics)

    def restore(self, *topics):
        [target] = start_cluster(os.environ["WALRUSD"], 1)
        self.addCleanup(target.close)
        cli(target, "restore", self.backups, "--topics", ",".join(topics),
            "--max-replication-factor=1")
        return target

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
        key = b"\0\1\0\7watched" + struct.pack(">h", len(topic)) + topic.encode() + bytes(4)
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
        self.assertIn("first", cli(self.servers[0], "get", plain))
        target = self.restored(plain, compacted)
        for topic in (plain, compacted):
            self.assertEqual(read(target.kafka, topic, "read_uncommitted"),
                             read(self.bootstrap, topic))
        self.assertIn("last", cli(target, "get", plain))

    def test_a_backup_has_what_committed_behind_an_open_transaction(self):
        topic = self.topic()
        slow, quick = self.producer(topic), self.producer(topic, **{"transactional.id": "quick"})
        self.begin(quick, topic, b"before")
        self.begin(slow, topic, b"open")
        quick.produce(topic, b"behind")
        quick.commit_transaction(PATIENCE_S)
        self.begin(quick, topic, b"aborted")
        quick.abort_transaction(PATIENCE_S)
        self.assertEqual(read(self.restored(topic).kafka, topic),
                         [(0, None, b"before"), (2, None, b"behind")])
        slow.commit_transaction(PATIENCE_S)
        self.assertEqual(read(self.restored(topic).kafka, topic),
                         [(0, None, b"before"), (1, None, b"open"), (2, None, b"behind")])

    def test_the_backup_that_compaction_overtakes_misses_no_key(self):
        topic = self.topic(**COMPACTED)
        producer = Producer({"bootstrap.servers": self.bootstrap})

        def put(name, key, value):
            producer.produce(name, value, key)
            self.assertEqual(producer.flush(PATIENCE_S), 0)

        cli(self.servers[0], "topics", "create", "0-read-first")
        for _ in range(40):
            put("0-read-first", None, bytes(500_000))
        put(topic, b"k", b"old")
        with subprocess.Popen(command(self.servers[0], "backup", self.backups)) as backup:
            while backup.poll() is None and not any(Path(self.backups).glob("records-*")):
                os.sched_yield()
            backup.send_signal(signal.SIGSTOP)
            try:
                for other in (b"a", b"b", b"c"):  # So that the new value is in a later batch.
                    put(topic, other, bytes(500_000))
                put(topic, b"k", b"new")
                self.until("compaction", lambda: b"old" not in self.values(topic))
            finally:
                backup.send_signal(signal.SIGCONT)
        self.assertEqual(backup.returncode, 0)
        self.assertIn(b"k", [key for _, key, _ in read(self.restore(topic).kafka, topic)])

    def test_backups_under_load_have_whole_transactions_with_their_offsets(self):
        topics = [self.topic() for _ in range(3)]
        producer, group = self.producer(topics[0]), consumer_of(self.bootstrap, "counting")
        self.addCleanup(group.close)
        for topic in topics:
            producer.list_topics(topic, PATIENCE_S)

        def commit(count):
            producer.begin_transaction()
            for topic in topics:
                producer.produce(topic, b"x")
            producer.send_offsets_to_transaction([TopicPartition(topics[0], 0, count)],
                                                 group.consumer_group_metadata(), PATIENCE_S)
            producer.commit_transaction(PATIENCE_S)

        commit(count := 1)
        with ThreadPoolExecutor(1) as beside:
            targets = [beside.submit(self.restored, *topics) for _ in range(4)]
            while not targets[-1].done():
                commit(count := count + 1)
        for address in (target.result().kafka for target in targets):
            self.assertEqual({len(read(address, topic)) for topic in topics},
                             {committed_offset(address, "counting", topics[0])})


if __name__ == "__main__":
    run_tests()
