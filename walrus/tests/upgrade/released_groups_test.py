#!/usr/bin/env python3
"""Opens coordinator logs with consumer groups, pending offsets and a read floor.

released_groups_test.py --make ARCHIVE creates such an archive with the current programs.
"""

import sys
import tempfile
import unittest
from pathlib import Path

from lib.group_member import Member
from lib.kafka_codec import values_of
from lib.kafka_wire import Wire, batch, error_code, only
from lib.partition_requests import EARLIEST, list_offsets, offset_commit
from lib.waiting import until
from lib.walrusd_process import extract_data
from released_version5_test import pack
from released_version6_test import broker

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/groups.txz"))
WIDE_PARTITIONS = 40
METADATA = 4000 * "m"
UNSTABLE_OFFSET_COMMIT = 88
# An open transaction of an archive has always timed out, so the broker aborts it.
TRANSACTION = {"TransactionalId": "open", "GroupId": "pending"}


def fetch(client: Wire, group: str) -> dict:
    return client.ask("OffsetFetch", 7, GroupId=group, Topics=None, RequireStable=True)


def log_start(client: Wire) -> int:
    return only(client.ask("ListOffsets", 1, **list_offsets("queue", EARLIEST)), "Offset")


def commit(client: Wire, group: str, topic: str, offset: int, **fields: object) -> None:
    response = client.ask("OffsetCommit", 2, **offset_commit(group, topic, offset, **fields))
    assert set(values_of(response, "ErrorCode")) == {0}


def make(archive: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        (scratch / "bucket").mkdir()
        with broker(scratch, "data") as server, Wire(server.kafka) as client:
            assert client.create_topic("wide", WIDE_PARTITIONS) == (0, None)
            configs = {"retention.ms": "-1", "walrus.reclaim.read": "true",
                       "walrus.segment.records": "10"}
            assert client.create_topic("queue", 1, configs) == (0, None)
            for number in range(35):
                assert client.produce("queue", batch(b"%d" % number)) == (0, number)
            # This commit takes several fragments.
            commit(client, "wide", "wide", 7, partitions=range(WIDE_PARTITIONS),
                   CommittedMetadata=METADATA)
            member = Member(server.kafka, "members")
            member.join()
            member.sync({member.id: b"assignment"})
            assert member.commit("queue", 15) == 0
            until("the first segment to be deleted", lambda: log_start(client) == 10)

            commit(client, "pending", "wide", 1)
            started = client.ask("InitProducerId", 1, TransactionalId="open",
                                 TransactionTimeoutMs=3_000)
            who = {name: started[name] for name in ("ProducerId", "ProducerEpoch")} | TRANSACTION
            assert error_code(client.ask("AddOffsetsToTxn", 0, **who)) == 0
            offsets = offset_commit("pending", "wide", 2)
            assert error_code(client.ask("TxnOffsetCommit", 0, **(who | offsets))) == 0
            assert UNSTABLE_OFFSET_COMMIT in values_of(fetch(client, "pending"), "ErrorCode")
            server.kill()
        pack(archive, directory, "data", "bucket")


class Released(unittest.TestCase):
    def test_groups_continue_from_their_coordinator_logs(self) -> None:
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with broker(scratch, "data") as server, Wire(server.kafka) as client:
                self.check_groups(client)

    def check_groups(self, client: Wire) -> None:
        def offsets(group: str) -> list[int]:
            return list(values_of(fetch(client, group), "CommittedOffset"))

        self.assertEqual(until("the wide group", lambda: offsets("wide")), WIDE_PARTITIONS * [7])
        self.assertEqual(set(values_of(fetch(client, "wide"), "Metadata")), {METADATA})
        described = client.ask("DescribeGroups", 0, Groups=["members"])
        self.assertEqual(only(described, "MemberAssignment"), b"assignment")
        self.assertEqual(offsets("members"), [15])
        until("the abort of the open transaction", lambda: offsets("pending") == [1])
        commit(client, "fast", "queue", 35)
        self.assertEqual(log_start(client), 10)


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
