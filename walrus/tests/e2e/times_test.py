#!/usr/bin/env python3
"""What a partition knows of its records' times: seeking by one, a producer's and the broker's."""

import random
import struct
import time

from lib.kafka_wire import Wire, only
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import append, delete_before, epoch_end, list_offsets
from lib.record_batches import batch_at, record, seal

NO_ERROR, UNSUPPORTED_VERSION = 0, 35
NOTHING = (NO_ERROR, -1, -1)
START = 1_700_000_000_000


def first_since(client: Wire, topic: str, when: int) -> tuple[int, int, int]:
    """Error code, timestamp and offset of ListOffsets version 1."""
    response = client.ask("ListOffsets", 1, **list_offsets(topic, when))
    return only(response, "ErrorCode", "Timestamp", "Offset")


def append_time(client: Wire, topic: str, batch: bytes) -> int:
    """What Produce version 3 says about it; -1: the producer's own time was kept."""
    error, _, time_ms = append(client, topic, batch)
    assert error == NO_ERROR, error
    return time_ms


@on_one_and_three
class Times:
    def fill(self, client: Wire, topic: str, batches: list[list[int]], value: bytes = b"x") -> None:
        for times in batches:
            self.assertEqual(client.produce(topic, batch_at(times, value))[0], NO_ERROR)

    def test_a_large_batch_is_found(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for number, size in enumerate((8_000, 9_000, 100_000)):
                self.fill(client, topic, [[START + 10 * number]], bytes(size))
            for number in range(3):
                self.assertEqual(first_since(client, topic, START + 10 * number - 5),
                                 (NO_ERROR, START + 10 * number, number))
            self.assertEqual(first_since(client, topic, START + 21), NOTHING)

    def test_every_search_sees_a_record_that_was_just_acknowledged(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for offset in range(1000):
                self.fill(client, topic, [[START + offset]])
                if offset % 2 == 0:
                    self.assertEqual(first_since(client, topic, START + offset),
                                     (NO_ERROR, START + offset, offset))
                else:
                    self.assertEqual(epoch_end(client, topic, 0), offset + 1)

    def test_the_first_record_is_found_where_times_fall(self) -> None:
        topic = self.topic()
        # Two producers, of which one is late; some batches hold several records.
        pick = random.Random(7)
        batches = [[START + 20 * number - (200 if number % 2 else 0) + pick.randrange(40)
                    for _ in range(pick.choice((1, 1, 5)))] for number in range(150)]
        times = [each for batch in batches for each in batch]
        with self.wire(topic) as client:
            self.fill(client, topic, batches)
            for when in range(START - 250, START + 3_100, 25):
                expected = next(((NO_ERROR, at, offset) for offset, at in enumerate(times)
                                 if at >= when), NOTHING)
                self.assertEqual(first_since(client, topic, when), expected, when - START)

    def test_a_wrong_maximum_is_mended(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for claimed in (-1, START + 1_000_000):
                records = record(0, 0, b"a") + record(1, 5, b"b")
                self.assertEqual(client.produce(topic, seal(records, 2, START, claimed))[0],
                                 NO_ERROR)
            self.assertEqual(first_since(client, topic, START + 1), (NO_ERROR, START + 5, 1))
            self.assertEqual(first_since(client, topic, START + 6), NOTHING)
            _, stored = client.fetch(topic, 0)
            self.assertEqual(struct.unpack_from(">q", stored, 35)[0], START + 5)

    def test_a_deleted_record_is_not_named(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            self.fill(client, topic, [[START + number for number in range(10)]])
            self.assertEqual(delete_before(client, topic, 4), (4, NO_ERROR))
            self.assertEqual(first_since(client, topic, START + 2), (NO_ERROR, START + 4, 4))
            self.assertEqual(first_since(client, topic, START + 7), (NO_ERROR, START + 7, 7))

    def test_a_topic_that_keeps_its_own_time_says_so(self) -> None:
        topic = self.topic(message_timestamp_type="LogAppendTime")
        with self.wire(topic) as client:
            before = int(time.time() * 1000)
            told = [append_time(client, topic, batch_at([1_000, 2_000])) for _ in range(2)]
            after = int(time.time() * 1000)
            self.assertTrue(before <= told[0] <= told[1] <= after, (before, told, after))
            self.assertEqual(first_since(client, topic, 5_000), (NO_ERROR, told[0], 0))
            self.assertEqual(first_since(client, topic, told[1] + 1), NOTHING)
            _, stored = client.fetch(topic, 0)
            attributes, _, _, latest = struct.unpack_from(">hiqq", stored, 21)
            self.assertEqual((attributes, latest), (8, told[0]))
        topic = self.topic()
        with self.wire(topic) as client:
            self.assertEqual(append_time(client, topic, batch_at([START])), -1)

    def test_what_came_with_a_later_version_is_refused_as_that(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for latest_timestamp in (-3, -4):
                self.assertEqual(first_since(client, topic, latest_timestamp)[0],
                                 UNSUPPORTED_VERSION)


if __name__ == "__main__":
    run_tests()
