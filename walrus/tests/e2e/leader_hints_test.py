#!/usr/bin/env python3
"""Leader hints (KIP-951): a broker that does not lead a partition names the broker that does."""

import contextlib
import unittest

from lib.kafka_wire import Wire, batch, only, produce
from lib.one_and_three import TOLERATE_PAUSES
from lib.ports import free_port
from lib.server_case import ClusterCase
from lib.waiting import until

NO_LEADER, NO_EPOCH = dict(LeaderId=-1, LeaderEpoch=-1), dict(Epoch=-1, EndOffset=-1)
NO_OTHER_TAGS = dict(DivergingEpoch=NO_EPOCH, SnapshotId=NO_EPOCH)


class LeaderHints(ClusterCase):
    def expect(self, address, api, version, fields, **expected) -> None:
        """Waits for a response with these values, because the broker learns of the topic later."""
        def ask():
            with Wire(address) as client, contextlib.suppress(ConnectionError):
                return client.ask(api, version, **fields)

        until(lambda: f"{ask()} to have {expected}",
              lambda: (found := ask()) and only(found, *expected) == tuple(expected.values()))

    def test_a_follower_names_the_leader_at_the_clients_listener(self) -> None:
        outside = {number: f"127.0.0.1:{free_port()}" for number in (1, 2)}
        for number, address in outside.items():
            self.node(number, f"--kafka-listeners=out=PLAINTEXT://{address}", f"--rack=r{number}",
                      "--loops=2", TOLERATE_PAUSES)
        with Wire(self.nodes[1].kafka) as client:
            self.assertEqual(client.create_topic("hinted")[0], 0)
            until("a leader", lambda: client.leader("hinted"))
            metadata = client.ask("Metadata", 12, Topics=None, AllowAutoTopicCreation=False)
        topic_id, leader, epoch = only(metadata, "TopicId", "LeaderId", "LeaderEpoch")
        append = produce("hinted", batch(b"x"))
        fetch = dict(MinBytes=1, MaxBytes=1_000, Topics=[
            dict(TopicId=topic_id, Partitions=[dict(Partition=0, PartitionMaxBytes=1_000)])])

        for addresses in (outside, {number: node.kafka for number, node in self.nodes.items()}):
            host, port = addresses[leader].split(":")
            hint = dict(CurrentLeader=dict(LeaderId=leader, LeaderEpoch=epoch), NodeEndpoints=[
                dict(NodeId=leader, Host=host, Port=int(port), Rack=f"r{leader}")])
            follower = addresses[3 - leader]
            self.expect(follower, "Produce", 10, append, **hint)
            self.expect(follower, "Fetch", 16, fetch, **hint, **NO_OTHER_TAGS)
            # The codec rejects the tags that these versions do not have.
            with Wire(follower) as client:
                until("a rejection", lambda: str(
                    only(client.ask("Produce", 9, **append), "ErrorMessage")).endswith("leader"))
            self.expect(follower, "Fetch", 15, fetch, Records=b"", PreferredReadReplica=-1,
                        CurrentLeader=NO_LEADER, **NO_OTHER_TAGS)


if __name__ == "__main__":
    unittest.main(verbosity=2)
