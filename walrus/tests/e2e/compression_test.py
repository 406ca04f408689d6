#!/usr/bin/env python3
"""The topic config compression.type and its levels, on one broker and on three."""

import gzip
import random
import struct
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition

from lib.kafka_wire import Wire, batch, produce, request
from lib.one_and_three import on_one_and_three, run_tests
from lib.record_batches import GZIP, batch_at, record, seal
from lib.waiting import PATIENCE_S

CODECS = ["uncompressed", "gzip", "snappy", "lz4", "zstd"]  # In the order of their numbers.
MESSAGE_TOO_LARGE = 10
CRC_AT, ATTRIBUTES_AT, RECORDS_AT, CONTROL = 17, 22, 61, 0x20
WORDS = b" ".join(b"word%d" % n for n in random.Random(1).choices(range(300), k=5_000))


def gzipped(value: bytes) -> bytes:
    return seal(gzip.compress(record(0, 0, value), 1), 1, 1_000, 1_000, codec=GZIP)


def codec_of(stored: bytes) -> str:
    return CODECS[stored[ATTRIBUTES_AT] & 7]


@on_one_and_three
class Compression:
    flags = ("--retention-check-interval-ms=100", "--topic-default=retention.ms=-1")

    def connect(self, topic: str) -> Wire:
        """Connects to the leader, once that broker knows the topic."""
        client: Wire = self.enterContext(self.wire(topic))
        self.until("the leader to serve", lambda: client.fetch(topic, 0)[0] == 0)
        return client

    def stored(self, client: Wire, topic: str, offset: int = 0) -> bytes:
        """Returns the batch that contains the offset."""
        data: bytes = self.until("the batch", lambda: client.fetch(topic, offset)[1])
        return data[:12 + struct.unpack_from(">i", data, 8)[0]]

    def consume(self, topic: str, count: int) -> list[Any]:
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "g", "log_level": 0,
                             "enable.auto.commit": False, "check.crcs": True})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(topic, 0, 0)])
        return [message.value() for message in consumer.consume(count, PATIENCE_S)]

    def test_pipelined_batches_get_the_codec_and_keep_their_order(self) -> None:
        values = [WORDS, b"x" * 2_500_000, b"a", b"b", WORDS[::-1], b"c"]
        for codec in CODECS[1:]:
            with self.subTest(codec):
                topic = self.topic(compression_type=codec)
                client = self.connect(topic)
                batches = [(gzipped if n % 2 else batch)(each) for n, each in enumerate(values)]
                client.send(b"".join(request("Produce", 3, **produce(topic, b)) for b in batches))
                for _ in values:
                    client.receive()
                self.assertTrue(self.consume(topic, len(values)) == values)
                for offset in range(len(values)):
                    self.assertEqual(codec_of(self.stored(client, topic, offset)), codec)

    def test_a_batch_with_the_right_codec_is_stored_unchanged(self) -> None:
        topic = self.topic(compression_type="gzip", compression_gzip_level="9")
        client, sent = self.connect(topic), gzipped(WORDS)
        self.assertEqual(client.produce(topic, sent), (0, 0))
        self.assertEqual(self.stored(client, topic)[CRC_AT:], sent[CRC_AT:])

    def test_a_higher_level_stores_fewer_bytes(self) -> None:
        def size(codec: str, level: int) -> int:
            topic = self.topic(compression_type=codec, **{f"compression_{codec}_level": str(level)})
            client = self.connect(topic)
            self.assertEqual(client.produce(topic, batch(WORDS)), (0, 0))
            return len(self.stored(client, topic))

        for codec, low, high in (("gzip", 1, 9), ("lz4", 9, 17), ("zstd", -5, 22)):
            self.assertLess(size(codec, high), size(codec, low), codec)

    def test_the_size_limit_applies_before_and_after_the_conversion(self) -> None:
        for codec, make in (("zstd", batch), ("uncompressed", gzipped)):
            topic = self.topic(compression_type=codec, max_message_bytes="1000")
            client = self.connect(topic)
            self.assertEqual(client.produce(topic, make(b"x" * 1_000))[0], MESSAGE_TOO_LARGE)
            self.assertEqual(client.produce(topic, make(b"x" * 900)), (0, 0))
            self.assertEqual(codec_of(self.stored(client, topic)), codec)

    def test_a_retry_is_stored_once(self) -> None:
        topic = self.topic(compression_type="lz4")
        client = self.connect(topic)
        for sequence in (0, 1, 0, 1, 2):
            sent = batch_at([1_000], producer=(77, 0, sequence))
            self.assertEqual(client.produce(topic, sent), (0, sequence))

    def test_transactions_are_converted_but_not_their_markers(self) -> None:
        topic = self.topic(compression_type="zstd")
        client = self.connect(topic)
        producer = Producer({"bootstrap.servers": self.bootstrap, "transactional.id": topic})
        producer.init_transactions(PATIENCE_S)
        producer.list_topics(topic, PATIENCE_S)
        for value, end in ((b"no", producer.abort_transaction),
                           (b"yes", producer.commit_transaction)):
            producer.begin_transaction()
            producer.produce(topic, value)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
            end(PATIENCE_S)
        self.assertEqual(self.consume(topic, 1), [b"yes"])
        self.assertEqual(codec_of(self.stored(client, topic)), "zstd")
        self.assertEqual(self.stored(client, topic, 1)[ATTRIBUTES_AT] & (CONTROL | 7), CONTROL)

    def test_compaction_keeps_the_codec(self) -> None:
        topic = self.topic(compression_type="gzip", cleanup_policy="compact",
                           min_cleanable_dirty_ratio="0", walrus_segment_records="2",
                           walrus_leader_rotation="off")
        client = self.connect(topic)
        for key, value in ((b"k", b"old"), (b"k", b"new"), (b"other", b"x")):
            self.assertEqual(client.produce(topic, batch(value, key))[0], 0)
        self.until("a compaction",
                   lambda: b"new" in gzip.decompress(self.stored(client, topic)[RECORDS_AT:]))


if __name__ == "__main__":
    run_tests()
