#!/usr/bin/env python3
"""Consumer groups as clients and tools of Kafka meet them, on one node and on three."""

from lib.group_member import Member
from lib.kafka_wire import Wire, batch, error_code, fetch, only
from lib.one_and_three import Served, on_one_and_three, run_tests
from lib.partition_requests import offset_commit, offset_fetch, topics

UNKNOWN_MEMBER_ID, INVALID_SESSION_TIMEOUT, MEMBER_ID_REQUIRED = 25, 26, 79
REBALANCE_IN_PROGRESS = 27
TRY_AGAIN = (14, 15, 16)  # The coordinator is new, or another node.
HOURS_MS = 1_800_000  # Longer than a test waits; the most that a session may last.


class WithGroups:
    """To be mixed with Served."""

    def coordinated(self, api, version, fields):
        """Returns the response of the broker that coordinates groups."""

        def answer():
            for server in self.servers:
                with Wire(server.kafka) as client:
                    response = client.ask(api, version, **fields)
                if error_code(response) not in TRY_AGAIN:
                    self.coordinator = server.kafka
                    return response
            return None

        return self.until("a coordinator", answer)

    def member(self, group: str, instance: str | None = None) -> Member:
        self.committed(group, "t")
        member = Member(self.coordinator, group, instance)
        self.addCleanup(member.wire.close)
        return member

    def commit(self, group: str, topic: str, offset: int) -> int:
        """The error code of OffsetCommit version 2, sent from outside of the group."""
        return error_code(self.coordinated("OffsetCommit", 2, offset_commit(group, topic, offset)))

    def committed(self, group: str, topic: str) -> int:
        """The offset of OffsetFetch version 1; -1: none."""
        response = self.coordinated("OffsetFetch", 1, offset_fetch(group, topic))
        return only(response, "CommittedOffset")

    def listed(self) -> dict[str, str]:
        """The protocol type of every group, of ListGroups version 2."""
        found = {}
        for server in self.servers:  # Each tells what it coordinates.
            with Wire(server.kafka) as client:
                groups = client.ask("ListGroups", 2)["Groups"]
            found.update((each["GroupId"], each["ProtocolType"]) for each in groups)
        return found


@on_one_and_three
class Groups(WithGroups):
    # kafkajs does that for "latest" and "earliest".
    def test_a_negative_offset_is_committed_and_given_back_as_it_came(self) -> None:
        topic = self.topic()
        for offset in (-2, 7, -1):
            self.assertEqual(self.commit("negative", topic, offset), 0)
            self.assertEqual(self.committed("negative", topic), offset)

    def test_who_got_an_id_and_vanished_holds_up_nobody(self) -> None:
        vanished = self.member("vanished")
        vanished.ask_to_join()
        self.assertEqual(vanished.joined(), MEMBER_ID_REQUIRED)
        member = self.member("vanished")
        member.join()  # The other one's session lasts longer than the test waits.
        self.assertEqual(member.leader, member.id)

    def test_static_members_that_restart_disturb_nobody_not_even_the_leader(self) -> None:
        members = {name: self.member("static", name) for name in "ab"}
        # Two joins in a row would share a generation only within the initial rebalance delay.
        members["a"].join()
        members["a"].sync()
        members["b"].ask_to_join()
        self.until("a rebalance", lambda: members["a"].heartbeat() == REBALANCE_IN_PROGRESS)
        members["a"].ask_to_join()
        for member in members.values():
            self.assertEqual(member.joined(), 0)
        leader = next(m for m in members.values() if m.id == m.leader)
        follower = next(m for m in members.values() if m.id != m.leader)
        leader.sync({leader.id: b"one", follower.id: b"two"})
        self.assertEqual(follower.sync(), b"two")
        for old, part in ((leader, b"one"), (follower, b"two")):
            new = self.member("static", old.instance)
            new.join()
            self.assertEqual(new.generation, old.generation)
            self.assertNotEqual(new.leader, new.id)
            self.assertEqual(new.sync(), part)
        self.assertEqual(new.heartbeat(), 0)

    def test_a_group_without_members_is_an_ordinary_one(self) -> None:
        topic = self.topic()
        member = self.member("left")
        member.join()
        member.sync({member.id: b"all"})
        self.assertEqual(member.commit(topic, 5), 0)
        self.assertEqual(member.leave(), 0)
        self.assertEqual(self.listed()["left"], "consumer")
        self.assertEqual(self.commit("by-hand", topic, 5), 0)
        self.assertEqual(self.listed()["by-hand"], "")
        self.assertEqual(error_code(self.coordinated("DeleteGroups", 1, {"GroupsNames": ["left"]})), 0)
        self.assertNotIn("left", self.listed())

    def test_a_static_member_is_taken_out_by_its_name(self) -> None:
        member = self.member("removed", "name")
        member.join()
        tool = self.member("removed")
        self.assertEqual(tool.leave("", "nobody"), UNKNOWN_MEMBER_ID)
        self.assertEqual(tool.leave("", "name"), 0)
        self.assertEqual(member.heartbeat(), UNKNOWN_MEMBER_ID)

    def test_offsets_are_deleted_one_by_one(self) -> None:
        kept, gone = self.topic(), self.topic()
        for topic in (kept, gone):
            self.assertEqual(self.commit("some", topic, 5), 0)
        with Wire(self.coordinator) as client:
            response = client.ask("OffsetDelete", 0, GroupId="some", Topics=topics(gone))
        self.assertEqual(response["ErrorCode"], 0)
        self.assertEqual(only(response, "Partitions"), [dict(PartitionIndex=0, ErrorCode=0)])
        self.assertEqual(self.committed("some", gone), -1)
        self.assertEqual(self.committed("some", kept), 5)

    # More than a partition gives lies ready, so there is nothing to wait for.
    def test_a_fetch_does_not_wait_for_more_bytes_than_it_may_get(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for _ in range(3):
                self.assertEqual(client.produce(topic, batch(b"x" * 500))[0], 0)
            fields = fetch(topic, 0, 1_200, MaxWaitMs=HOURS_MS, MinBytes=1 << 20)
            client.socket.settimeout(30)
            self.assertGreater(len(only(client.ask("Fetch", 4, **fields), "Records")), 1_000)


class Alone(WithGroups, Served):
    """What a cluster does not keep."""

    def test_members_go_on_after_a_restart_as_if_there_had_been_none(self) -> None:
        topic = self.topic()
        member = self.member("kept")
        member.join()
        member.sync({member.id: b"all"})
        self.servers[0].kill()
        self.servers[0].start()
        member.wire = Wire(self.servers[0].kafka)
        self.addCleanup(member.wire.close)
        self.assertEqual(member.heartbeat(), 0)
        self.assertEqual(member.commit(topic, 5), 0)
        self.assertEqual(member.sync(), b"all")


class WithBounds(WithGroups, Served):
    flags = ("--group-min-session-timeout-ms=1s", "--group-max-session-timeout-ms=1h")

    def test_a_session_lies_within_what_the_operator_allows(self) -> None:
        for session_ms, answer in ((999, INVALID_SESSION_TIMEOUT), (1_000, MEMBER_ID_REQUIRED),
                                   (3_600_000, MEMBER_ID_REQUIRED),
                                   (3_600_001, INVALID_SESSION_TIMEOUT)):
            member = self.member("bounded")
            member.ask_to_join(session_ms=session_ms)
            self.assertEqual(member.joined(), answer, session_ms)


if __name__ == "__main__":
    run_tests()
