#!/usr/bin/env python3
"""Timestamp limits, LogAppendTime, segment rollovers and the announced Kafka version."""

import json
import time

from lib.kafka_wire import Wire
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import (EARLIEST, LATEST, append, describe_configs, fetch_batches,
                                    list_offset)
from lib.record_batches import batch_at

INVALID_TIMESTAMP, OUT_OF_ORDER_SEQUENCE = 32, 45
MINUTE, HOUR = 60_000, 3_600_000
NO_LIMIT = str(2**63 - 1)


def now() -> int:
    return int(time.time() * 1000)


@on_one_and_three
class ProduceRules:
    flags = ("--retention-check-interval-ms=200",)

    def errors(self, topic: str, *batches: list[int]) -> list[int]:
        with self.wire(topic) as client:
            return [append(client, topic, batch_at(times))[0] for times in batches]

    def test_by_default_a_record_may_be_one_hour_ahead(self) -> None:
        topic = self.topic()
        rejected = [now() * 1000], [now(), now() + 2 * HOUR]
        self.assertEqual(self.errors(topic, *rejected), [INVALID_TIMESTAMP] * 2)
        self.assertEqual(self.errors(topic, [now() + HOUR], [0], [-1]), [0] * 3)
        with self.wire(topic) as client:
            self.assertEqual(list_offset(client, topic, LATEST), (0, 3))
            self.assertEqual(describe_configs(client, topic)["message.timestamp.after.max.ms"],
                             (str(HOUR), False))

    def test_each_timestamp_limit_is_enforced(self) -> None:
        past, future = [now(), now() - 30 * MINUTE], [now() + 30 * MINUTE]
        for name, expected in (("before", [INVALID_TIMESTAMP, 0]),
                               ("after", [0, INVALID_TIMESTAMP]),
                               ("difference", [INVALID_TIMESTAMP] * 2)):
            topic = self.topic(**{f"message_timestamp_{name}_max_ms": str(10 * MINUTE)})
            self.assertEqual(self.errors(topic, past, future, [now()], [-1]), [*expected, 0, 0],
                             name)

    def test_timestamp_limits_do_not_apply_with_log_append_time(self) -> None:
        topic = self.topic(message_timestamp_type="LogAppendTime",
                           message_timestamp_before_max_ms="1")
        self.assertEqual(self.errors(topic, [now() * 1000], [0]), [0, 0])

    def test_a_record_from_the_future_does_not_block_retention(self) -> None:
        topic = self.topic(message_timestamp_after_max_ms=NO_LIMIT, retention_ms=str(HOUR))
        old, future = [now() - 2 * HOUR], [now() * 1000]
        self.assertEqual(self.errors(topic, future, old, old, future, [now()]), [0] * 5)
        with self.wire(topic) as client:
            self.until("retention", lambda: list_offset(client, topic, EARLIEST) == (0, 3))

    def test_a_retry_reports_the_log_append_time_of_the_stored_batch(self) -> None:
        topic = self.topic(message_timestamp_type="LogAppendTime")
        batch = batch_at([1], producer=(7, 0, 0))
        with self.wire(topic) as client:
            first = append(client, topic, batch)
            self.until("the clock advances", lambda: now() > first[2] + 2)
            self.assertEqual(append(client, topic, batch), first)
            stored = fetch_batches(client, topic, 0, wait_ms=30_000)[0]
            self.assertEqual(first, (0, 0, stored.max_timestamp))

    def sealed_segments(self, topic: str) -> int:
        segments = json.loads(self.servers[0].get("/v1/segments"))["segments"]
        return sum(each["topic"] == topic and each["state"] == "sealed" for each in segments)

    def test_a_rollover_is_invisible_to_list_offsets_and_sequence_checks(self) -> None:
        topic = self.topic(segment_ms="1")
        with self.wire(topic) as client:
            for sequence in range(5):
                batch = batch_at([now()], producer=(7, 0, sequence))
                self.assertEqual(append(client, topic, batch)[:2], (0, sequence))
                deadline, is_rolled = time.monotonic() + 60, False
                while not is_rolled:
                    self.assertLess(time.monotonic(), deadline, "the segment was not rolled")
                    is_rolled = self.sealed_segments(topic) > sequence
                    for _ in range(20):
                        self.assertEqual(list_offset(client, topic, LATEST), (0, sequence + 1))
            skipping = batch_at([now()], producer=(7, 0, 9))
            self.assertEqual(append(client, topic, skipping)[0], OUT_OF_ORDER_SEQUENCE)

    def test_api_versions_announces_the_features_of_kafka_4_4(self) -> None:
        with Wire(self.servers[0].kafka) as client:
            response = client.ask("ApiVersions", 3, ClientSoftwareName="test",
                                  ClientSoftwareVersion="1")
        levels = [("group.version", 1, 1), ("metadata.version", 33, 33), ("share.version", 2, 2),
                  ("transaction.version", 2, 2)]
        for kind in ("SupportedFeatures", "FinalizedFeatures"):
            self.assertEqual([tuple(feature.values()) for feature in response[kind]], levels)
        self.assertEqual(response["FinalizedFeaturesEpoch"], 2)
        self.assertFalse(response["ZkMigrationReady"])


if __name__ == "__main__":
    run_tests()
