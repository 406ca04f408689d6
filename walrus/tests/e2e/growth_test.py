#!/usr/bin/env python3
"""One node under load becomes three, and three become one: nothing that was acknowledged is lost."""

import json
import os
import subprocess
import threading
import unittest
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from lib.committed import committed_offset
from lib.one_and_three import SMALL, Served, await_voters, start_cluster
from lib.ports import free_port
from lib.walrusd_process import PATIENCE_S, Walrusd

TOPIC = "numbers"


class Load:
    """Writes numbers for as long as it is wanted, and knows which were acknowledged.  kcat writes
    them too, to a topic of its own; its exit code says whether all were."""

    def __init__(self, bootstrap: str):
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True,
                                  "linger.ms": 1, "message.timeout.ms": PATIENCE_S * 1000})
        self.kcat = subprocess.Popen(
            ["kcat", "-P", "-E", "-b", bootstrap, "-t", "kcat", "-Xenable.idempotence=true",
             "-Xtopic.metadata.refresh.interval.ms=50"], stdin=subprocess.PIPE, text=True)
        self.acknowledged: list[int] = []
        self.errors: list[str] = []
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self) -> None:
        number = 0
        while not self.is_over.is_set():
            self.producer.produce(TOPIC, str(number), on_delivery=self.delivered)
            print(str(number).ljust(200), file=self.kcat.stdin, flush=True)
            self.producer.poll(0.002)
            number += 1
        self.kcat.communicate(timeout=PATIENCE_S)
        self.producer.flush(PATIENCE_S)

    def delivered(self, error, message) -> None:
        if error:
            self.errors.append(str(error))
        else:
            self.acknowledged.append(int(message.value()))

    def end(self) -> None:
        self.is_over.set()
        self.thread.join(2 * PATIENCE_S)


class Growth(Served):
    """The first server is started as anybody would, and later found by the others."""

    found: Path | None = None
    flags = SMALL

    @classmethod
    def setUpClass(cls) -> None:
        cls.peers = [free_port() for _ in range(3)]
        cls.servers = [Walrusd(os.environ["WALRUSD"], "--node-id=1",
                               f"--raft-port={cls.peers[0]}", *cls.flags, found=cls.found)]

    def join(self, number: int) -> None:
        self.servers.append(Walrusd(os.environ["WALRUSD"], f"--node-id={number}",
                                    f"--raft-port={self.peers[number - 1]}",
                                    f"--join=127.0.0.1:{self.peers[0]}", *self.flags))

    def cli(self, server: Walrusd, *words: str) -> str:
        done = subprocess.run([os.environ["WALRUS_CLI"], "--yes", "--kafka", server.kafka, "--admin",
                               server.admin, *words],
                              capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def segments(self, server: Walrusd, topic: str) -> list[dict]:
        url = f"http://{server.admin}/v1/segments"
        with urllib.request.urlopen(url, timeout=PATIENCE_S) as page:
            return [each for each in json.load(page)["segments"] if each["topic"] == topic]

    def has_copies(self, server: Walrusd, topic: str, nodes: set[int]) -> bool:
        """Every segment with records, on each of these."""
        return all(nodes <= set(each["replicas"]) for each in self.segments(server, topic)
                   if each.get("records") or each["state"] == "open")

    def read_all(self, server: Walrusd, topic: str) -> list[bytes]:
        consumer = Consumer({"bootstrap.servers": server.kafka, "group.id": "all",
                             "enable.partition.eof": True})
        consumer.assign([TopicPartition(topic, 0, 0)])
        values = []
        while (record := consumer.poll(PATIENCE_S)) is not None:
            if record.error() is None:
                values.append(record.value())
            elif record.error().code() == KafkaError._PARTITION_EOF:
                break
        consumer.close()
        return values

    def grow(self, clients: list, *topics: str) -> None:
        """To three nodes with a copy each; then the first one goes for good."""
        first = self.servers[0]
        self.join(2)
        self.join(3)
        for client in clients:  # As they do every five minutes.
            client.list_topics(timeout=PATIENCE_S)
        for topic in topics:
            self.cli(first, "topics", "alter", topic, "--replicas", "3")
        for topic in topics:
            self.until(f"copies of {topic}", lambda name=topic:
                       self.has_copies(first, name, {1, 2, 3}))
        for server in self.servers:
            await_voters(server, 3, PATIENCE_S)
        first.kill()


class UnderLoad(Growth):
    def test_what_was_acknowledged_is_there_once(self) -> None:
        first = self.servers[0]
        load = Load(first.kafka)
        self.addCleanup(load.end)
        self.until("records", lambda: len(load.acknowledged) > 200)
        reader = Consumer({"bootstrap.servers": first.kafka, "group.id": "readers",
                           "auto.offset.reset": "earliest", "enable.auto.commit": False})
        self.addCleanup(reader.close)
        reader.subscribe([TOPIC])
        read = self.until("a record", lambda: reader.poll(1))
        reader.commit(read, asynchronous=False)

        self.until("kcat's topic", lambda: self.leader("kcat"))
        self.grow([load.producer, reader], TOPIC, "kcat")
        so_far = len(load.acknowledged)
        self.until("records without the first node", lambda: len(load.acknowledged) > so_far + 200)
        load.end()
        self.assertEqual(load.errors, [])
        self.assertEqual([int(each) for each in self.read_all(self.servers[1], TOPIC)],
                         sorted(load.acknowledged))
        self.assertEqual(committed_offset(self.servers[1].kafka, "readers", TOPIC), read.offset() + 1)
        self.assertEqual(load.kcat.returncode, 0)
        self.assertEqual([int(each) for each in self.read_all(self.servers[1], "kcat")],
                         sorted(load.acknowledged))
        unread = set(load.acknowledged) - {int(read.value())}
        while unread:
            record = self.until("the group's next record", lambda: reader.poll(1))
            if not record.error():
                unread.discard(int(record.value()))


class UnderLoadFromTheFirstRelease(UnderLoad):
    found = Path(__file__).parents[1] / "released" / "1631aec" / "node-killed.tar.xz"
    flags = ("--ring-size-bytes=1048576", "--log-file-bytes=1048576")  # As it was written.


class BackToOne(Growth):
    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = start_cluster(os.environ["WALRUSD"], 3)

    def test_the_last_node_has_everything(self) -> None:
        last = self.servers[0]
        load = Load(self.bootstrap)
        self.addCleanup(load.end)
        self.until("records", lambda: len(load.acknowledged) > 200)
        self.until("kcat's topic", lambda: self.leader("kcat"))
        self.cli(last, "topics", "alter", TOPIC, "kcat", "--replicas", "1")
        for number in (3, 2):
            self.cli(last, "cluster", "remove", str(number))
            self.servers[number - 1].end()
        so_far = len(load.acknowledged)
        self.until("records on one node", lambda: len(load.acknowledged) > so_far + 200)
        load.end()
        self.assertEqual(load.errors, [])
        last.end()
        last.start()
        self.assertEqual([int(each) for each in self.read_all(last, TOPIC)],
                         sorted(load.acknowledged))


if __name__ == "__main__":
    unittest.main(verbosity=2)
