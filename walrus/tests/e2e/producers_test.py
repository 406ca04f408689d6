#!/usr/bin/env python3
"""What a producer may send, and how one goes on that the log does not know."""

import zlib

from confluent_kafka import Producer

from lib.kafka_wire import Wire, only, produce
from lib.one_and_three import on_one_and_three, run_tests
from lib.record_batches import GZIP, batch_at, record, seal, varint

NO_ERROR, MESSAGE_TOO_LARGE, OUT_OF_ORDER, INVALID_RECORD = 0, 10, 45, 87
START = 1_700_000_000_000


def expanding(size: int) -> bytes:
    """A batch of one record that is `size` zeros, packed by gzip."""
    body = b"\0" + b"\0" + b"\0" + b"\1" + varint(size)
    head = varint(len(body) + size + 1) + body
    packer = zlib.compressobj(1, zlib.DEFLATED, 31)
    packed = packer.compress(head)
    for _ in range(size >> 20):
        packed += packer.compress(bytes(1 << 20))
    packed += packer.compress(b"\0") + packer.flush()
    return seal(packed, 1, START, START, codec=GZIP)


def append(client: Wire, topic: str, producer: tuple[int, int, int]) -> tuple[int, int, int]:
    """Error code, offset and log start of Produce version 5 for a batch of two records."""
    response = client.ask("Produce", 5, **produce(topic, batch_at([START, START], b"x", producer)))
    return only(response, "ErrorCode", "BaseOffset", "LogStartOffset")


@on_one_and_three
class Producers:
    def recreate(self, topic: str) -> None:
        """Deletes the topic and makes it again under its name."""
        with Wire(self.servers[0].kafka) as client:
            self.assertEqual(client.delete_topic(topic), NO_ERROR)
            for server in self.servers:
                self.until("its end", lambda at=server.kafka: self.is_unknown(at, topic))
            self.assertEqual(client.create_topic(topic), (NO_ERROR, None))
        self.await_known(topic)

    def is_unknown(self, address: str, topic: str) -> bool:
        with Wire(address) as client:
            return client.topic_error(topic.encode(), may_create=False) != NO_ERROR

    def test_rubbish_behind_a_right_crc_is_refused(self) -> None:
        topic = self.topic()
        good = record(0, 0, b"a") + record(1, 0, b"b")
        with self.wire(topic) as client:
            for wrong in (b"rubbish", good[:-1], good + b"\0", good + record(2, 0, b"c"),
                          record(0, 0, b"a") + record(2, 0, b"b"), b"\xff" * 40):
                for codec in range(5):
                    refused = client.produce(topic, seal(wrong, 2, START, START, codec=codec),
                                             version=7)[0]
                    self.assertEqual(refused, INVALID_RECORD, (wrong, codec))
            self.assertEqual(client.produce(topic, seal(good, 2, START, START)), (NO_ERROR, 0))
            self.await_readable(topic)
            self.assertEqual(client.fetch(topic, 0)[1][61:], good)

    def test_a_small_batch_that_expands_without_end_is_refused(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            self.assertEqual(client.produce(topic, expanding(60 << 20)), (NO_ERROR, 0))
            self.assertEqual(client.produce(topic, expanding(70 << 20))[0], MESSAGE_TOO_LARGE)
            self.assertEqual(client.produce(topic, batch_at([START])), (NO_ERROR, 1))

    def test_a_producer_that_the_log_does_not_know_goes_on_where_it_is(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            self.assertEqual(append(client, topic, (700, 0, 0)), (NO_ERROR, 0, 0))
            self.assertEqual(append(client, topic, (700, 0, 2)), (NO_ERROR, 2, 0))
        self.recreate(topic)
        with self.wire(topic) as client:
            self.assertEqual(append(client, topic, (700, 0, 4)), (NO_ERROR, 0, 0))
            self.assertEqual(append(client, topic, (700, 0, 6)), (NO_ERROR, 2, 0))
            self.assertEqual(append(client, topic, (700, 0, 6)), (NO_ERROR, 2, 0), "sent again")
            # It was never here: who took it for a duplicate would lose it.
            self.assertEqual(append(client, topic, (700, 0, 2))[0], OUT_OF_ORDER)
            self.assertEqual(append(client, topic, (700, 0, 10)), (OUT_OF_ORDER, -1, 0))
            self.assertEqual(append(client, topic, (700, 1, 8))[0], OUT_OF_ORDER, "a new epoch")
            self.assertEqual(append(client, topic, (700, 1, 0)), (NO_ERROR, 4, 0))

    def test_an_idempotent_client_writes_to_a_topic_that_was_made_again(self) -> None:
        topic = self.topic()
        reports = []
        producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True,
                             "allow.auto.create.topics": False,
                             "topic.metadata.refresh.interval.ms": 1_000})

        def send(value: str) -> None:
            producer.produce(topic, value, partition=0,
                             on_delivery=lambda error, _: reports.append(error))
            self.assertEqual(producer.flush(60), 0)

        for life in ("first", "second"):
            for number in range(3):
                send(f"{life} {number}")
            self.assertEqual(reports, [None] * 3, [each.str() for each in reports if each])
            reports.clear()
            if life == "first":
                self.recreate(topic)
                # A client that asked while the topic was gone takes no records until it asks again.
                producer.list_topics(topic, 60)
        with self.wire(topic) as client:
            self.await_readable(topic)
            self.assertEqual(client.fetch(topic, 0)[1].count(b"second"), 3)


if __name__ == "__main__":
    run_tests()
