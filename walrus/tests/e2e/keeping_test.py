#!/usr/bin/env python3
"""What is kept, and what is not: DeleteRecords, expired records, and what groups committed."""

import time

from lib.kafka_codec import values_of
from lib.kafka_wire import Wire, error_code, only
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import (EARLIEST, LATEST, delete_before, list_offset, offset_commit,
                                    offset_fetch)
from lib.record_batches import record, seal

OUT_OF_RANGE = 1


def batch(records: int, timestamp_ms: int) -> bytes:
    """Records "0", "1" and so on in one batch."""
    body = b"".join(record(number, 0, b"%d" % number) for number in range(records))
    return seal(body, records, timestamp_ms, timestamp_ms)


def now_ms() -> int:
    return int(time.time() * 1000)


@on_one_and_three
class Keeping:
    flags = ("--retention-check-interval-ms=200",)

    def produce(self, topic: str, *batches: bytes) -> None:
        with self.wire(topic) as client:
            for each in batches:
                self.assertEqual(client.produce(topic, each)[0], 0)

    def delete_before(self, topic: str, offset: int) -> tuple[int, int]:
        """The low watermark and the error code of DeleteRecords version 0."""
        with self.wire(topic) as client:
            return delete_before(client, topic, offset)

    def offset(self, topic: str, which: int) -> int:
        """ListOffsets version 1; -1 while the partition has no leader."""
        with self.wire(topic) as client:
            error, offset = list_offset(client, topic, which)
            return offset if error == 0 else -1

    def fetch_error(self, topic: str, offset: int) -> int:
        with self.wire(topic) as client:
            return client.fetch(topic, offset)[0]

    def restart(self) -> None:
        """Every node dies once, so that every partition gets another leader or a new reign."""
        for server in self.servers:
            server.kill()
            server.start()

    def coordinator(self, group: str) -> Wire | None:
        with Wire(self.servers[0].kafka) as client:
            address = client.coordinator(group)
        return Wire(address) if address else None

    def commit(self, group: str, topic: str, offset: int, metadata: str) -> None:
        """OffsetCommit version 6, with leader epoch 3."""
        fields = offset_commit(group, topic, offset, CommittedLeaderEpoch=3,
                               CommittedMetadata=metadata)

        def committed() -> bool:
            client = self.coordinator(group)
            if client is None:
                return False
            with client:
                return error_code(client.ask("OffsetCommit", 6, **fields)) == 0
        self.until("a commit", committed)

    def committed(self, group: str, topic: str) -> tuple[int, int, str] | None:
        """Offset, leader epoch and metadata of OffsetFetch version 5."""
        client = self.coordinator(group)
        if client is None:
            return None
        with client:
            response = client.ask("OffsetFetch", 5, **offset_fetch(group, topic))
        if any(values_of(response, "ErrorCode")):
            return None
        return only(response, "CommittedOffset", "CommittedLeaderEpoch", "Metadata")

    def test_records_are_deleted_up_to_the_offset_that_was_asked_for(self) -> None:
        topic = self.topic(retention_ms="-1")
        self.produce(topic, *[batch(5, now_ms())] * 3)
        self.assertEqual(self.delete_before(topic, 7), (7, 0))

        def check() -> None:
            self.assertEqual(self.offset(topic, EARLIEST), 7)
            self.assertEqual(self.fetch_error(topic, 6), OUT_OF_RANGE)
            self.assertEqual(self.fetch_error(topic, 7), 0)
            self.assertEqual(self.offset(topic, LATEST), 15)
        check()
        self.assertEqual(self.delete_before(topic, 3), (7, 0))
        self.assertEqual(self.delete_before(topic, 16)[1], OUT_OF_RANGE)
        self.restart()
        self.until("a leader that reads", lambda: self.offset(topic, LATEST) == 15)
        check()

    def test_everything_can_be_deleted_and_the_offsets_go_on(self) -> None:
        topic = self.topic(retention_ms="-1")
        self.produce(topic, batch(5, now_ms()))
        self.assertEqual(self.delete_before(topic, -1), (5, 0))
        self.assertEqual(self.offset(topic, EARLIEST), 5)
        self.produce(topic, batch(2, now_ms()))
        self.assertEqual((self.offset(topic, EARLIEST), self.offset(topic, LATEST)), (5, 7))

    def test_a_quiet_topic_loses_what_is_older_than_its_retention(self) -> None:
        topic = self.topic(retention_ms="600000")
        old, young = now_ms() - 3_600_000, now_ms()
        self.produce(topic, batch(5, old), batch(3, old + 1), batch(2, young), batch(4, old))
        self.until("expiry", lambda: self.offset(topic, EARLIEST) == 8)
        self.assertEqual(self.fetch_error(topic, 7), OUT_OF_RANGE)
        self.assertEqual(self.offset(topic, LATEST), 14)

    def test_a_commit_is_kept_as_the_client_sent_it(self) -> None:
        topic = self.topic()
        group = topic + "-readers"
        for offset, metadata in ((5, "mine"), (2, ""), (9, "x" * 4096), (3, "größer")):
            self.commit(group, topic, offset, metadata)
            self.assertEqual(self.committed(group, topic), (offset, 3, metadata))
        self.restart()
        self.until("the commit after a restart",
                   lambda: self.committed(group, topic) == (3, 3, "größer"))


if __name__ == "__main__":
    run_tests()
