"""Remedies for share groups, and for the unfinished upgrade that keeps them off."""

import re

from lib.share_client import ACCEPT, INVALID_RECORD_STATE, REJECT, RENEW, Group, Member
from lib.waiting import until
from remedy_case import SharedClusterCase, main, records

GROUP_ID_NOT_FOUND = 69


class ShareGroups(SharedClusterCase):
    settings = {"group_share_min_record_lock_duration_ms": 100,
                "group_share_min_partition_max_record_locks": 1,
                "broker_session_timeout_ms": 10_000}  # A failover would release the record locks.

    def queue(self, count, **configs):
        topic = self.create_topic()
        for _ in range(count):
            self.produce(topic)
        return Group(list(self.cluster), topic, **configs)

    def join(self, group):
        member = Member(group)
        self.addCleanup(member.disconnect)
        return member

    def test_a_reset_delivers_the_existing_records(self):
        group = self.queue(2, share_auto_offset_reset="latest")
        member = self.join(group)
        until("the start offset", lambda: not member.fetch() and group.progress()[0] >= 2)
        member.leave()
        self.cli(f"groups reset {group.id} {group.topic} --type share --to beginning")
        self.assertEqual(sorted(self.join(group).acquire(2)), [0, 1])

    def test_more_record_locks_let_idle_members_pass_a_locked_record(self):
        group = self.queue(6, share_partition_max_record_locks="3")
        slow, idle = self.join(group), self.join(group)
        slow.acquire(1)
        self.assertEqual(idle.acknowledge(ACCEPT, *idle.acquire(2)), 0)
        self.assertEqual(idle.fetch(), {})
        self.cli(f"groups alter {group.id} -c share.partition.max.record.locks=100")
        self.assertEqual(sorted(idle.acquire(3)), [3, 4, 5])

    def test_a_longer_lock_lets_a_slow_member_acknowledge(self):
        group = self.queue(1, share_record_lock_duration_ms="100", share_delivery_count_limit="10")
        slow, other = self.join(group), self.join(group)

        def process_slowly():
            offsets = slow.acquire(1)
            for _ in range(10):  # An empty fetch takes 50 ms.
                other.fetch()
            return slow.acknowledge(RENEW, *offsets) or slow.acknowledge(ACCEPT, *offsets)

        self.assertEqual(process_slowly(), INVALID_RECORD_STATE)
        other.disconnect()
        self.cli(f"groups alter {group.id} -c share.record.lock.duration.ms=60000")
        until("an acknowledgement", lambda: self.produce(group.topic) and process_slowly() == 0)

    def test_another_id_or_deleting_the_consumer_group_lets_members_join(self):
        group = self.queue(1)
        self.cli(f"consume {group.topic} --group {group.id} -n 1")
        self.assertEqual(group.heartbeat("member", 0)[0], GROUP_ID_NOT_FOUND)
        self.join(Group(group.servers, group.topic)).acquire(1)
        self.cli(f"groups delete {group.id}")
        self.join(group).acquire(1)

    def test_another_consumer_ends_the_lag_alert(self):
        group = self.queue(0)
        self.assertEqual(group.reset(0), 0)
        self.join(group).fetch()
        lag = self.produce(group.topic, records(count=10_100)) + 10_100
        advice = self.expect_alert("WalrusShareGroupFallsBehind")
        until("the lag", lambda: re.search(
            rf" {lag}\b", self.follow(advice, "walrus-cli groups describe", group.id)))
        added = self.join(group)
        self.assertEqual(added.acknowledge(ACCEPT, *added.acquire(200)), 0)
        self.expect_no_alert("WalrusShareGroupFallsBehind")

    def test_dead_letters_are_written_once_their_topic_is_suitable(self):
        group = self.queue(1, errors_deadletterqueue_topic_name="dlq.jobs")
        member = self.join(group)
        self.assertEqual(member.acknowledge(REJECT, *member.acquire(1)), 0)
        self.expect_alert("WalrusDeadLettersFail")
        self.assertIn("dlq.jobs", self.cluster.wait_for_log(f"dead letters .*'{group.id}'"))
        until("a pending dead letter", lambda: self.cluster.leader(group.topic).metric(
            "walrus_share_group_pending_dead_letters"))
        self.cli("topics create dlq.jobs -c errors.deadletterqueue.group.enable=true")
        self.expect_no_alert("WalrusDeadLettersFail", during=lambda: until(
            "the dead letter", lambda: group.progress()[0] == 1))


if __name__ == "__main__":
    main()
