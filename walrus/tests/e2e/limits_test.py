#!/usr/bin/env python3
"""Many at once: partitions in a fetch, topics in a request, offsets on a page, readers that leave."""

import json
import os
import re
import signal
import unittest
from pathlib import Path

from lib.client_crowd import fetch_all
from lib.kafka_codec import values_of
from lib.kafka_wire import Wire, batch, create_topics, fetch, produce, request
from lib.one_and_three import SMALL, on_one_and_three, run_tests
from lib.partition_requests import offset_commit
from lib.ports import free_port
from lib.waiting import until
from lib.walrusd_process import Walrusd

MIB = 1 << 20


def peak_memory(server: Walrusd) -> int:
    """The most that was resident since the last call, in bytes."""
    process = Path(f"/proc/{server.process.pid}")
    peak = re.search(r"VmHWM:\s+(\d+) kB", (process / "status").read_text())
    (process / "clear_refs").write_text("5")
    return int(peak[1]) * 1024


@on_one_and_three
class Limits:
    # With sanitizers on a busy host, these requests can outlast the default timeout.  The broker
    # would then close its clients' connections, and the failovers would add syncs.
    flags = ("--broker-session-timeout-ms=30000",)

    def syncs(self) -> float:
        """Returns the mean number of syncs per broker."""
        found = re.compile(r"^walrus_fsync_duration_seconds_count (\d+)$", re.M)
        counts = [int(found.search(server.get("/metrics"))[1]) for server in self.servers]
        return sum(counts) / len(counts)

    def test_a_fetch_of_many_partitions_takes_the_memory_of_its_answer(self) -> None:
        count = 400
        topic = self.topic(count)
        one = batch(b"x" * 50)
        for server in self.servers:
            with Wire(server.kafka) as client:
                client.ask("Produce", 3, **produce(topic, one, partitions=range(count)))
                client.produce(topic, batch(bytes(300_000)))  # A log reads on as far as that.
        for partition in range(count):
            self.await_readable(topic, partition)
        found = 0
        for server in self.servers:
            with Wire(server.kafka) as client:
                client.send(fetch_all(topic, 1))
                client.receive()
                peak_memory(server)
                before = peak_memory(server)
                client.send(fetch_all(topic, count))
                found += client.receive().count(b"x" * 50)
                self.assertLess(peak_memory(server) - before, 40 * MIB)
        self.assertEqual(found, count)

    def test_a_thousand_topics_of_one_request_are_a_few_syncs(self) -> None:
        before = self.syncs()
        with Wire(self.servers[0].kafka) as client:
            fields = dict(create_topics(f"many-{i}" for i in range(1000)), timeoutMs=60_000)
            response = client.ask("CreateTopics", 2, **fields)
        self.assertEqual(set(values_of(response, "ErrorCode")), {0})
        self.assertLess(self.syncs() - before, 300)

    def test_unknown_names_are_made_with_a_few_syncs(self) -> None:
        before = self.syncs()
        with Wire(self.servers[0].kafka) as client:
            client.ask("Metadata", 4, Topics=[dict(Name=f"asked-{i}") for i in range(500)])
            self.until("the last one", lambda: self.leader("asked-499"))
        self.assertLess(self.syncs() - before, 300)

    def test_pages_tell_of_very_many_offsets(self) -> None:
        topic = self.topic(100)
        broker = self.servers[-1]
        with Wire(broker.kafka) as bootstrap:
            for group in (f"group-{i}" for i in range(40)):
                with Wire(bootstrap.coordinator(group)) as client:
                    client.ask("OffsetCommit", 2,
                               **offset_commit(group, topic, 0, partitions=range(100)))
        groups = json.loads(broker.get("/v1/groups"))["groups"]
        ours = [group for group in groups if group["group"].startswith("group-")]
        self.assertEqual(len(ours), 40)
        self.assertEqual({len(group["offsets"]) for group in ours}, {100})
        rows = broker.get("/metrics").count(f'topic="{topic}",partition="99"')
        self.assertEqual(rows, 40 + 3)


class ReadersThatLeave(unittest.TestCase):
    """Clients that asked for much and closed their connections hold nobody up, nor the end."""

    def leave_and_stop(self, *flags: str) -> None:
        server = Walrusd(os.environ["WALRUSD"], *SMALL, *flags)
        self.addCleanup(server.close)
        large = batch(bytes(500_000))
        with Wire(server.kafka) as client:
            client.create_topic("deep")
            while client.leader("deep") is None:
                pass
            for _ in range(60):
                self.assertEqual(client.produce("deep", large)[0], 0)
        asked = request("Fetch", 4, **fetch("deep", 0))
        for _ in range(50):
            reader = Wire(server.kafka)
            reader.send(asked * 50)
            reader.close()
        self.until_left(server)
        self.assertEqual(server.end(signal.SIGTERM), 0)
        self.assertNotIn("the deadline cuts off", server.log())

    def until_left(self, server: Walrusd) -> None:
        """Waits until the server has no connection of readers that have left."""
        until("the connections to close",
              lambda: 'walrus_connections{door="kafka"} 0' in server.get("/metrics"))

    def test_of_a_lone_node(self) -> None:
        self.leave_and_stop()

    def test_of_a_member(self) -> None:
        self.leave_and_stop("--node-id=1", f"--raft-port={free_port()}", "--bootstrap")


if __name__ == "__main__":
    run_tests()
