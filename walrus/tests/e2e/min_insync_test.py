#!/usr/bin/env python3
"""What clients see when brokers die: the replica list, the ISR and min.insync.replicas."""

import os
import socket
import struct

from lib.committed import read
from lib.kafka_wire import Wire
from lib.one_and_three import TOLERATE_PAUSES, Served, await_voters, run_tests, start_cluster
from lib.partition_requests import (LATEST, Replicas, alter_configs, append, describe_replicas,
                                    list_offset)
from lib.record_batches import batch_at
from lib.walrusd_process import PATIENCE_S, Walrusd

NOT_ENOUGH_REPLICAS = 19
RECORD = batch_at([1_000])


def put(server: Walrusd, topic: str) -> str:
    """Sends one PUT of the text protocol and returns the reply."""
    host, _, port = server.client.rpartition(":")
    request = f"PUT {topic} value".encode()
    with socket.create_connection((host, int(port)), PATIENCE_S) as connection:
        connection.sendall(struct.pack("<I", len(request)) + request)
        with connection.makefile("rb") as stream:
            return stream.read(struct.unpack("<I", stream.read(4))[0]).decode()


class DeadBrokers(Served):
    """Each test has its own cluster."""

    @classmethod
    def setUpClass(cls) -> None:
        pass

    def setUp(self) -> None:
        self.servers = start_cluster(os.environ["WALRUSD"], 3, TOLERATE_PAUSES)
        for server in self.servers:
            self.addCleanup(server.close)
        await_voters(self.servers[0], 3, PATIENCE_S)

    def replicated_topic(self, **configs: str) -> tuple[str, int, list[int]]:
        """Returns a topic with one record on three replicas, its leader and its followers."""
        topic = self.topic(walrus_replication_factor="3", **configs)
        self.wait_for(1, topic, lambda found: found.in_sync == [1, 2, 3])
        leader = self.replicas(1, topic).leader
        self.until("a write", lambda: self.write(leader, topic) == 0)
        return topic, leader, [broker for broker in (1, 2, 3) if broker != leader]

    def replicas(self, broker: int, topic: str) -> Replicas:
        with Wire(self.servers[broker - 1].kafka) as client:
            return describe_replicas(client, topic)

    def wait_for(self, broker: int, topic: str, condition) -> None:
        self.until("the metadata", lambda: condition(self.replicas(broker, topic)))

    def write(self, broker: int, topic: str, acks: int = -1) -> int:
        with Wire(self.servers[broker - 1].kafka) as client:
            return append(client, topic, RECORD, acks)[0]

    def end_offset(self, topic: str) -> int:
        def ask() -> list[int]:
            with self.wire(topic) as client:
                error, offset = list_offset(client, topic, LATEST)
            return [] if error else [offset]
        return self.until("the end offset", ask)[0]

    def check_rejected_until_restart(self, topic: str, leader: int, dead: list[int]) -> None:
        self.wait_for(leader, topic, lambda found: found.offline == dead)
        for acks in (-1, 1):
            self.assertEqual(self.write(leader, topic, acks), NOT_ENOUGH_REPLICAS)
        for broker in {1, 2, 3} - set(dead):
            self.wait_for(broker, topic, lambda found: found.offline == dead)
            self.assertRegex(put(self.servers[broker - 1], topic),
                             "^ERR .*not enough replicas.*nothing was appended")
        for broker in dead:
            self.servers[broker - 1].start()
        self.wait_for(leader, topic, lambda found: found.in_sync == [1, 2, 3])
        self.until("a write", lambda: put(self.servers[leader - 1], topic) == "OK")
        self.assertEqual(self.end_offset(topic), 2)

    def test_writes_below_the_minimum_are_rejected_and_not_stored(self) -> None:
        topic, leader, followers = self.replicated_topic(min_insync_replicas="3")
        self.servers[followers[0] - 1].kill()
        self.check_rejected_until_restart(topic, leader, followers[:1])

    def test_a_raised_minimum_applies_to_the_next_write(self) -> None:
        topic, leader, followers = self.replicated_topic()
        with Wire(self.servers[leader - 1].kafka) as client:
            self.assertEqual(alter_configs(client, topic, {"min.insync.replicas": "3"}), 0)
        self.servers[followers[0] - 1].kill()
        self.check_rejected_until_restart(topic, leader, followers[:1])

    def test_writes_are_rejected_without_a_raft_quorum(self) -> None:
        topic, leader, followers = self.replicated_topic()
        for broker in followers:
            self.servers[broker - 1].kill()
        self.check_rejected_until_restart(topic, leader, followers)

    def test_a_graceful_shutdown_moves_the_writes_of_a_single_replica(self) -> None:
        """Kafka's testBumpTransactionalEpoch* expect the partition to go offline instead."""
        topic = self.topic(walrus_replication_factor="1")
        self.wait_for(1, topic, lambda found: found.leader > 0)
        stopped = self.replicas(1, topic).leader
        self.until("a write", lambda: self.write(stopped, topic) == 0)
        self.assertEqual(self.servers[stopped - 1].end(), 0)
        other = stopped % 3 + 1
        self.wait_for(other, topic, lambda found: found.leader not in (-1, stopped))
        leader = self.replicas(other, topic).leader
        self.until("a write", lambda: self.write(leader, topic) == 0)
        self.servers[stopped - 1].start()
        self.servers[leader - 1].kill()
        self.servers[leader - 1].start()
        self.assertEqual(self.end_offset(topic), 2)
        self.assertEqual([offset for offset, *_ in read(self.bootstrap, topic)], [0, 1])

    def test_a_dead_broker_stays_a_replica_and_leaves_the_isr(self) -> None:
        topic, dead, alive = self.replicated_topic()
        self.servers[dead - 1].kill()
        self.wait_for(alive[0], topic, lambda found: found.leader in alive)
        self.until("a write", lambda: put(self.servers[alive[0] - 1], topic) == "OK")
        for broker in alive:
            self.wait_for(broker, topic, lambda found: found[1:] == ([1, 2, 3], alive, [dead]))
        self.servers[dead - 1].start()
        self.wait_for(alive[0], topic, lambda found: found[1:] == ([1, 2, 3], [1, 2, 3], []))


if __name__ == "__main__":
    run_tests()
