#!/usr/bin/env python3
"""Committed offsets expire in a new cluster without any setting, and the group limits apply."""

from lib.kafka_wire import Wire, error_code, only
from lib.one_and_three import Served, run_tests
from lib.partition_requests import offset_commit, offset_fetch

MEMBER_ID_REQUIRED, GROUP_MAX_SIZE_REACHED = 79, 81


class OffsetExpiry(Served):
    flags = ("--retention-check-interval-ms=100", "--group-max-size=1")

    def ask(self, api, version, **fields):
        with Wire(self.servers[0].kafka) as client:
            return client.ask(api, version, **fields)

    def commit(self, group: str, topic: str, retention_ms: int) -> None:
        fields = dict(offset_commit(group, topic, 7), RetentionTimeMs=retention_ms)
        self.until("a commit", lambda: error_code(self.ask("OffsetCommit", 2, **fields)) == 0)

    def committed(self, group: str, topic: str) -> int:
        return only(self.ask("OffsetFetch", 1, **offset_fetch(group, topic)), "CommittedOffset")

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
        def join() -> int:
            return error_code(self.ask(
                "JoinGroup", 4, GroupId="full", SessionTimeoutMs=60_000, RebalanceTimeoutMs=60_000,
                ProtocolType="consumer", Protocols=[dict(Name="range")]))

        self.until("the first member", lambda: join() == MEMBER_ID_REQUIRED)
        self.assertEqual(join(), GROUP_MAX_SIZE_REACHED)
        self.servers[0].wait_for_log("it needs 2 members, but the limit is 1", "group_max_size")
        self.assertIn('walrus_group_rejections_total{limit="group_max_size"} 1\n',
                      self.servers[0].get("/metrics"))


if __name__ == "__main__":
    run_tests()
