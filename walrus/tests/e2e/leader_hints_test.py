#!/usr/bin/python3
"""Leader hints (KIP-951): a broker that does not lead a partition names the broker that does."""

import struct
import unittest

from lib.kafka_wire import FETCH, METADATA, PRODUCE, Wire, batch
from lib.one_and_three import TOLERATE_PAUSES
from lib.ports import free_port
from lib.server_case import ClusterCase
from lib.waiting import until


def compact(data: bytes) -> bytes:
    return bytes([len(data) + 1]) + data


def only_tag(tag: int, data: bytes) -> bytes:
    return bytes([1, tag, len(data)]) + data


# The requests begin with the tagged fields of their header.
TOPIC = compact(b"hinted")
PRODUCE_REQUEST = (b"\0\0" + struct.pack(">hib", -1, 30_000, 2) + TOPIC + b"\2" + bytes(4) +
                   compact(batch(b"x")) + bytes(3))


def fetch_request(topic_id: bytes) -> bytes:
    return (struct.pack(">biiibiib", 0, 0, 1, 1_000, 0, 0, -1, 2) + topic_id +
            struct.pack(">biiqiqi", 2, 0, -1, 0, -1, -1, 1_000) + b"\0\0\1\1\0")


class LeaderHints(ClusterCase):
    def expect(self, address: str, api: int, version: int, body: bytes, end: bytes) -> None:
        """Waits for a response with this end, because the broker learns of the topic later."""
        def ask() -> bytes:
            with Wire(address) as client:
                return client.ask(api, version, body) or b""

        until(lambda: f"{ask()!r} to end with {end!r}", lambda: ask().endswith(end))

    def test_a_follower_names_the_leader_at_the_clients_listener(self) -> None:
        outside = {number: f"127.0.0.1:{free_port()}" for number in (1, 2)}
        for number, address in outside.items():
            self.node(number, f"--kafka-listeners=out=PLAINTEXT://{address}", f"--rack=r{number}",
                      "--loops=2", TOLERATE_PAUSES)
        with Wire(self.nodes[1].kafka) as client:
            self.assertEqual(client.create_topic("hinted")[0], 0)
            until("a leader", lambda: client.leader("hinted"))
            metadata = client.ask(METADATA, 12, bytes(5)) or b""
        topic_id, leader, epoch = struct.unpack_from(">16s8xii", metadata.partition(TOPIC)[2])
        hint = struct.pack(">iib", leader, epoch, 0)

        for addresses in (outside, {number: node.kafka for number, node in self.nodes.items()}):
            host, port = addresses[leader].split(":")
            endpoints = only_tag(0, struct.pack(">bi", 2, leader) + compact(host.encode()) +
                                 struct.pack(">i", int(port)) + compact(b"r%d" % leader) + b"\0")
            follower, fetch = addresses[3 - leader], fetch_request(topic_id)
            self.expect(follower, PRODUCE, 10, PRODUCE_REQUEST,
                        only_tag(0, hint) + bytes(5) + endpoints)
            self.expect(follower, FETCH, 16, fetch, only_tag(1, hint) + bytes(1) + endpoints)
            self.expect(follower, PRODUCE, 9, PRODUCE_REQUEST, b"leader" + bytes(7))
            self.expect(follower, FETCH, 15, fetch, b"\xff\1" + bytes(3))


if __name__ == "__main__":
    unittest.main(verbosity=2)
