#!/usr/bin/env python3
"""Opens what cluster version 4 stores: a rack, a start offset and a group with both protocols.

released_version4_test.py --make ARCHIVE creates such an archive with the current broker.
"""

import json
import os
import subprocess
import sys
import unittest
from contextlib import closing
from pathlib import Path

from lib.group_member import Member
from lib.kafka_wire import KAFKA, Wire, batch, only
from lib.one_and_three import SMALL
from lib.partition_requests import list_offset
from lib.waiting import until
from lib.walrusd_process import Walrusd

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/version4.txz"))
START = 5_000_000_000
EARLIEST, REBALANCE_IN_PROGRESS = -2, 27


def make(archive):
    with closing(Walrusd(os.environ["WALRUSD"], *SMALL, "--rack=a")) as server:
        member = Member(server.kafka, "g")
        client = member.wire
        client.create_topic("t", 1, {"walrus.start.offsets": str(START), "retention.ms": "-1"})
        assert client.produce("t", batch(b"kept")) == (0, START)
        member.join()
        assignment = dict(AssignedPartitions=[dict(Topic="t", Partitions=[0])])
        encoded = KAFKA.encode("ConsumerProtocolAssignment", 0, assignment)
        member.sync({member.id: b"\0\0" + encoded})
        assert client.ask("ConsumerGroupHeartbeat", 0, GroupId="g", MemberId="new",
                          RebalanceTimeoutMs=60_000, SubscribedTopicNames=["t"],
                          TopicPartitions=[])["ErrorCode"] == 0
        server.end()
        Path(server.directory, "member.json").write_text(json.dumps([member.id, member.generation]))
        subprocess.run(["tar", "--owner=0", "--group=0", "--sparse", "-cJf", archive, "-C",
                        server.directory, "data", "member.json"], check=True)


class Released(unittest.TestCase):
    def test_offsets_and_the_classic_member_of_a_converted_group_are_kept(self):
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            server = Walrusd(os.environ["WALRUSD"], *SMALL, "--rack=a", found=archive)
            self.addCleanup(server.close)
            client = self.enterContext(Wire(server.kafka))
            until("the partition has a leader", lambda: b"kept" in client.fetch("t", START)[1])
            self.assertEqual(list_offset(client, "t", EARLIEST), (0, START))
            member = Member(server.kafka, "g")
            self.addCleanup(member.wire.close)
            member.id, member.generation = json.loads(
                subprocess.check_output(["tar", "-xOf", archive, "member.json"]))
            until("the member is known", lambda: member.heartbeat() == REBALANCE_IN_PROGRESS)
            member.join()
            self.assertEqual(member.leader, "")  # The coordinator assigns the partitions.
            assignment = KAFKA.decode("ConsumerProtocolAssignment", 0, member.sync()[2:])
            self.assertEqual(only(assignment, "Topic"), "t")


if __name__ == "__main__":
    make(sys.argv[2]) if sys.argv[1:2] == ["--make"] else unittest.main()
