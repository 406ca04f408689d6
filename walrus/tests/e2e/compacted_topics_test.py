#!/usr/bin/env python3
"""Compacted topics: reading across gaps, DeleteRecords, size retention and reported configs."""

import os
import struct
import subprocess
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

from lib.kafka_wire import Wire
from lib.one_and_three import Served, on_one_and_three, run_tests
from lib.partition_requests import (EARLIEST, LATEST, alter_configs, append, delete_records,
                                    describe_configs, fetch_batches, list_offset)
from lib.record_batches import crc32c, record, seal

INVALID_CONFIG, POLICY_VIOLATION = 40, 44
COMPACTED_END = -1000  # Walrus's own ListOffsets timestamp.
DEBUGGING_REPLICA = -2
GAP = 100_000  # The most offsets that compaction puts into one batch.


def batch_of(*records: tuple[bytes, bytes | None]) -> bytes:
    now = int(time.time() * 1000)
    data = b"".join(record(number, 0, value, key) for number, (key, value) in enumerate(records))
    return seal(data, len(records), now, now)


def spanning(batch: bytes, offsets: int) -> bytes:
    """Returns the batch with a gap after its records, as every release's compaction stores it."""
    checked = batch[21:23] + struct.pack(">i", offsets - 1) + batch[27:]
    return batch[:17] + struct.pack(">I", crc32c(checked)) + checked


EMPTY = spanning(seal(b"", 0, -1, -1), GAP)


@on_one_and_three
class CompactedTopics:
    flags = ("--retention-check-interval-ms=200",)

    def write(self, client: Wire, topic: str, *batches: bytes) -> None:
        for batch in batches:
            self.assertEqual(append(client, topic, batch)[0], 0)

    def wait_for_compaction(self, client: Wire, topic: str, end: int) -> None:
        self.until("compaction", lambda: list_offset(client, topic, COMPACTED_END) == (0, end))

    def read_to_end(self, topic: str) -> list[bytes]:
        """Returns the keys that librdkafka reads before it reports the end of the partition."""
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": topic,
                             "enable.partition.eof": True, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        keys = []
        while not (message := consumer.poll(60)).error():
            keys.append(message.key())
        self.assertEqual(message.error().code(), KafkaError._PARTITION_EOF)
        return keys

    def test_a_leader_balance_leaves_compaction_output_alone(self) -> None:
        def cli(*words: str) -> str:
            return subprocess.check_output([os.environ["WALRUS_CLI"], "cluster", *words], text=True,
                                           env=self.servers[0].cli_environment())

        for _ in range(3):
            topic = self.topic(cleanup_policy="compact", max_compaction_lag_ms="1")
            cli("transfer", "--topic", topic, "--to", "1")
            self.until("the transfer", lambda: self.leader(topic) == self.servers[0].kafka)
            with self.wire(topic) as client:
                self.write(client, topic, batch_of((b"key", b"value")))
                self.wait_for_compaction(client, topic, 1)
        self.assertNotIn("/compacted/", cli("balance"))

    def test_a_fetch_in_a_gap_returns_the_next_record(self) -> None:
        topic = self.topic(walrus_accept_gaps="true", walrus_segment_records=str(100 * GAP))
        record = spanning(batch_of((b"key", b"value")), GAP)
        with self.wire(topic) as client:
            self.write(client, topic, *[EMPTY] * 3, record, *[EMPTY] * 3, record, EMPTY)
            self.await_readable(topic)
            expected = {0: 3 * GAP, GAP + 5: 3 * GAP, 3 * GAP: 3 * GAP, 3 * GAP + 1: 7 * GAP,
                        7 * GAP - 1: 7 * GAP}
            for offset, first in expected.items():
                for options in ({}, {"max_bytes": 1}, {"committed": True}, {"wait_ms": 0}):
                    batches = fetch_batches(client, topic, offset, **options)
                    self.assertEqual(batches[0].first, first, (offset, options))
                    self.assertTrue(all(batch.records for batch in batches), batches)
            self.assertEqual(len(fetch_batches(client, topic, 0, max_bytes=1)), 1)
            stored = fetch_batches(client, topic, 0, replica_id=DEBUGGING_REPLICA)
            self.assertEqual([batch.records for batch in stored], [0, 0, 0, 1, 0, 0, 0, 1, 0])

    def test_a_gap_at_the_end_waits_for_a_record_and_then_moves_the_position(self) -> None:
        topic = self.topic(walrus_accept_gaps="true")
        with self.wire(topic) as client:
            self.write(client, topic, batch_of((b"key", b"value")), *[EMPTY] * 3)
            self.await_readable(topic)
            began = time.monotonic()
            batches = fetch_batches(client, topic, 1, wait_ms=300)
            # The broker rounds the start of the wait down to a millisecond.
            self.assertGreater(time.monotonic() - began, 0.299)
            self.assertEqual([batch[:3] for batch in batches], [(1, 3 * GAP, 0)])
            self.assertEqual(self.read_to_end(topic), [b"key"])
            self.write(client, topic, batch_of((b"new", b"value")))
            self.await_readable(topic)
            self.assertEqual([batch[:3] for batch in fetch_batches(client, topic, 1)],
                             [(3 * GAP + 1, 3 * GAP + 1, 1)])

    def test_aborted_records_and_expired_tombstones_leave_no_empty_batch(self) -> None:
        topic = self.topic(cleanup_policy="compact", max_compaction_lag_ms="200",
                           delete_retention_ms="0")
        producer = Producer({"bootstrap.servers": self.bootstrap, "transactional.id": topic})
        producer.init_transactions(60)
        with self.wire(topic) as client:
            self.write(client, topic, batch_of((b"kept", b"1"), (b"gone", b"1"), (b"gone", None)))
            producer.begin_transaction()
            for _ in range(100):
                producer.produce(topic, key=b"aborted", value=b"1")
            self.assertEqual(producer.flush(60), 0)
            producer.abort_transaction(60)
            self.wait_for_compaction(client, topic, 104)
            self.until("the tombstone expires", lambda: self.read_to_end(topic) == [b"kept"])
            self.write(client, topic, batch_of((b"new", b"1")))
            self.await_readable(topic)
            for committed in (False, True):
                batches = fetch_batches(client, topic, 1, committed=committed)
                self.assertEqual([batch.records for batch in batches], [1])
                self.assertEqual(batches[0].last, 104)
                self.assertGreater(batches[0].first, 0)

    def test_delete_records_requires_the_delete_policy(self) -> None:
        for policy, error, start in (("compact", POLICY_VIOLATION, 0), ("compact,delete", 0, 2)):
            topic = self.topic(cleanup_policy=policy)
            with self.wire(topic) as client:
                self.write(client, topic, batch_of((b"a", b"1"), (b"b", b"1")))
                for offset in (1, -1):
                    self.assertEqual(delete_records(client, topic, offset), error)
                self.assertEqual(list_offset(client, topic, EARLIEST), (0, start))

    def test_retention_bytes_counts_compacted_records(self) -> None:
        for policy in ("delete", "compact,delete"):
            topic = self.topic(cleanup_policy="compact", max_compaction_lag_ms="200")
            with self.wire(topic) as client:
                self.write(client, topic,
                           *(batch_of((b"%d" % key, os.urandom(40_000))) for key in range(12)))
                self.wait_for_compaction(client, topic, 12)
                limits = {"cleanup.policy": policy, "retention.bytes": "100000"}
                self.assertEqual(alter_configs(client, topic, limits), 0)
                self.until("retention", lambda: list_offset(client, topic, EARLIEST)[1] > 0)
                self.assertEqual(self.read_to_end(topic), [b"9", b"10", b"11"])

    def test_only_the_configs_that_were_set_are_reported_as_set(self) -> None:
        topic = self.topic(cleanup_policy="compact")
        with self.wire(topic) as client:
            configs = describe_configs(client, topic)
        self.assertEqual([name for name, (_, is_set) in configs.items() if is_set],
                         ["cleanup.policy"])
        for name in ("retention.ms", "segment.ms"):
            self.assertEqual(configs[name][0], "604800000")

    def test_the_minimum_compaction_lag_may_not_exceed_the_maximum(self) -> None:
        topic = self.topic(max_compaction_lag_ms="1000")
        with self.wire(topic) as client:
            lags = {"min.compaction.lag.ms": "1001", "max.compaction.lag.ms": "1000"}
            self.assertEqual(client.create_topic("lags", 1, lags)[0], INVALID_CONFIG)
            for lag, error in (("1001", INVALID_CONFIG), ("1000", 0)):
                change = {"min.compaction.lag.ms": lag}
                self.assertEqual(alter_configs(client, topic, change), error)


class OffsetsLostInAPowerCut(Served):
    def test_a_consumer_passes_them_at_the_end_of_the_log(self) -> None:
        server, topic = self.servers[0], self.topic(walrus_durability="process")
        with self.wire(topic) as client:
            self.assertEqual(append(client, topic, batch_of((b"key", b"value")))[0], 0)
        server.kill()
        # The broker now finds that the host has rebooted, and skips the rest of the segment.
        for note in server.directory.glob("data/**/replicas/running"):
            note.write_text("another boot\n")
        server.start()
        with self.wire(topic) as client:
            self.until("a new segment", lambda: list_offset(client, topic, LATEST)[1] > 1)
            end = list_offset(client, topic, LATEST)[1]
            self.assertEqual([batch[:3] for batch in fetch_batches(client, topic, 1)],
                             [(1, end - 1, 0)])


if __name__ == "__main__":
    run_tests()
