#!/usr/bin/env python3
"""Committed offsets expire in a new cluster without any setting, and the group limits apply."""

import struct

from lib.kafka_wire import Answer, Wire, text
from lib.one_and_three import Served, run_tests

OFFSET_COMMIT, OFFSET_FETCH, JOIN_GROUP = 8, 9, 11
MEMBER_ID_REQUIRED, GROUP_MAX_SIZE_REACHED = 79, 81


class OffsetExpiry(Served):
    flags = ("--retention-check-interval-ms=100", "--group-max-size=1")

    def ask(self, api: int, version: int, body: bytes) -> bytes:
        with Wire(self.servers[0].kafka) as client:
            return client.ask(api, version, body) or b""

    def commit(self, group: str, topic: str, retention_ms: int) -> None:
        body = (text(group) + struct.pack(">ihqi", -1, 0, retention_ms, 1) + text(topic) +
                struct.pack(">iiqh", 1, 0, 7, 0))
        self.until("a commit", lambda: self.ask(OFFSET_COMMIT, 2, body).endswith(b"\0\0"))

    def committed(self, group: str, topic: str) -> int:
        partition = struct.pack(">i", 1) + text(topic) + struct.pack(">ii", 1, 0)
        response = self.ask(OFFSET_FETCH, 1, text(group) + partition)
        return Answer(response[len(partition):]).take("q")

    def test_the_retention_time_of_a_commit_replaces_the_default_of_a_week(self) -> None:
        topic = self.topic()
        self.commit("lasting", topic, -1)
        self.commit("brief", topic, 200)
        self.until("the expiry", lambda: self.committed("brief", topic) == -1)
        self.assertEqual(self.committed("lasting", topic), 7)
        metrics = self.servers[0].get("/metrics")
        self.assertIn("walrus_offsets_retention_seconds 604800\n", metrics)
        self.assertIn("walrus_offset_expirations_total 1\n", metrics)

    def test_a_full_group_is_reported_to_the_client_in_the_log_and_in_a_metric(self) -> None:
        body = (text("full") + struct.pack(">ii", 60_000, 60_000) + text("") + text("consumer") +
                struct.pack(">i", 1) + text("range") + struct.pack(">i", 0))

        def join() -> int:
            return Answer(self.ask(JOIN_GROUP, 4, body)[4:]).take("h")

        self.until("the first member", lambda: join() == MEMBER_ID_REQUIRED)
        self.assertEqual(join(), GROUP_MAX_SIZE_REACHED)
        self.servers[0].wait_for_log("it needs 2 members, but the limit is 1", "group_max_size")
        self.assertIn('walrus_group_rejections_total{limit="group_max_size"} 1\n',
                      self.servers[0].get("/metrics"))


if __name__ == "__main__":
    run_tests()
