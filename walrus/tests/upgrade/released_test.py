#!/usr/bin/env python3
"""What earlier releases left on their disks opens whole: released/README.md.

Each archive in `released` is a test.  It has a manifest of what was acknowledged; everything that is
said there is asked for, and must be answered as it is said.  What a node left that ran alone is
also opened as the first member of a cluster, and once on two nodes that have joined it, after its
death.
"""

import ctypes
import hashlib
import json
import os
import signal
import socket
import struct
import subprocess
import tarfile
import tempfile
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

from lib.kafka_codec import values_of
from lib.kafka_wire import Wire
from lib.one_and_three import TOLERATE_PAUSES
from lib.ports import free_port
from lib.record_digest import RecordDigest, sized
from lib.text_client import ask_text
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd

ARCHIVES = Path(__file__).resolve().parents[1] / "released"
NO_ERROR = 0


def manifest_of(archive: Path) -> dict:
    with tarfile.open(archive) as opened:
        return json.load(opened.extractfile("./manifest.json"))


def admin_page(server: Walrusd, path: str) -> dict:
    return json.loads(server.get(path))


def has_copies(server: Walrusd, count: int) -> bool:
    """Every record is on so many nodes."""
    return all(len(each["replicas"]) == count
               for each in admin_page(server, "/v1/segments")["segments"]
               if each.get("records") or each["state"] == "open")


def controllers(servers: list[Walrusd]) -> list[int]:
    """Of each server that it knows.  librdkafka waits for a dead one that it was told of."""
    return [node["node_id"] for server in servers
            for node in admin_page(server, "/v1/nodes")["nodes"] if node["is_controller"]]


def headers_of(record: Message) -> list[tuple[str, bytes | None]]:
    headers = record.headers() or []
    for _, content in headers:
        if content is None:  # Debian's confluent-kafka returns it without a reference to it.
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(None))
    return headers


def ask_leader(client: Consumer, ask: Callable[[], Any]) -> Any:
    """Nodes that have just started may change leaders; a client asks again.

    librdkafka would ask the one that it knows for a quarter of an hour.
    """
    end = time.monotonic() + PATIENCE_S
    while True:
        try:
            return ask()
        except KafkaException as error:
            is_moving = error.args[0].code() in (KafkaError.NOT_LEADER_FOR_PARTITION,
                                                 KafkaError.LEADER_NOT_AVAILABLE,
                                                 KafkaError._UNKNOWN_PARTITION)
            if not is_moving or time.monotonic() > end:
                raise
            client.list_topics(timeout=PATIENCE_S)


def bind_when_free(port: int) -> socket.socket:
    end = time.monotonic() + PATIENCE_S
    while True:
        listener = socket.socket()
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind(("127.0.0.1", port))
            return listener
        except OSError:
            listener.close()
            if time.monotonic() > end:
                raise
            time.sleep(0.1)


def log_topics(lines: list[str]) -> dict[str, dict]:
    """What `walrus_log_contents` prints of each topic."""
    topics: dict[str, dict] = {}
    digests: dict[str, object] = {}
    for line in lines:
        kind, topic, *words = line.split(" ")
        found = topics.setdefault(topic, {})
        if kind == "record":
            offset, count, data = int(words[0]), int(words[1]), bytes.fromhex(words[2])
            digest = digests.setdefault(topic, hashlib.sha256())
            digest.update(struct.pack(">qi", offset, count) + sized(data))
            found["records"] = found.get("records", 0) + 1
            found["sha256"] = digest.hexdigest()
        else:
            found[words[0]] = int(words[1])
    return topics


class Released(unittest.TestCase):
    """The tests come from the archives, below."""

    maxDiff = None

    def open_whole(self, archive: Path, *flags: str, missing: int = 0) -> None:
        self.manifest = manifest_of(archive)
        if self.manifest["kind"] == "engine":
            return self.check_log(archive)
        self.start(archive, *flags, missing=missing)
        self.check()

    def check(self) -> None:
        with self.subTest("topics"):
            self.assertEqual(self.topics(), self.manifest["topics"])
        with self.subTest("groups"):
            self.assertEqual({name: self.group(name) for name in self.manifest["groups"]},
                             self.manifest["groups"])
        for member in self.manifest.get("members", []):
            with self.subTest("a member goes on", member=member):
                self.assertEqual(self.heartbeat(**member), NO_ERROR)
        for sent in self.manifest["retries"]:
            with self.subTest("a batch that is sent again", sent=sent):
                self.send_again(**sent)
        for topic, answers in self.manifest["text"].items():
            with self.subTest("the shared cursor goes on", topic=topic):
                got = [ask_text(self.servers[0].client, f"GET {topic}") for _ in answers]
                self.assertEqual(got, answers)
        for server in self.servers:
            self.assertEqual(server.end(signal.SIGTERM), 0, server.log())

    def start(self, archive: Path, *flags: str, missing: int = 0) -> None:
        settings = [*self.manifest["settings"], *flags]
        # Nodes look for each other where they were.  Who has the port below may use those ports.
        ports = self.manifest.get("raft_ports", [])
        flags = [[f"--node-id={node}", f"--raft-port={port}", TOLERATE_PAUSES, *settings]
                 for node, port in enumerate(ports, start=1) if node != missing] or [settings]
        if ports:
            self.addCleanup(bind_when_free(min(ports) - 1).close)
            for port in ports:
                bind_when_free(port).close()
        with ThreadPoolExecutor(len(flags)) as pool:
            starts = [pool.submit(Walrusd, os.environ["WALRUSD"], *each, found=archive)
                      for each in flags]
        self.servers = [each.result() for each in starts]
        for server in self.servers:
            self.addCleanup(server.close)
        self.bootstrap = ",".join(server.kafka for server in self.servers)

    def outlive(self, archive: Path) -> None:
        """Two nodes join the one that has everything, and go on without it."""
        self.manifest = manifest_of(archive)
        port = free_port()
        self.start(archive, f"--raft-port={port}", TOLERATE_PAUSES)
        first, settings = self.servers[0], [TOLERATE_PAUSES, *self.manifest["settings"]]
        others = [Walrusd(os.environ["WALRUSD"], f"--node-id={node}", f"--raft-port={free_port()}",
                          f"--join=127.0.0.1:{port}", *settings) for node in (2, 3)]
        for server in others:
            self.addCleanup(server.close)
        topics = self.manifest["topics"]
        subprocess.run([os.environ["WALRUS_CLI"], "--kafka", first.kafka, "topics", "alter",
                        "--replicas=3", *topics], check=True, timeout=PATIENCE_S)
        until("copies of everything", lambda: has_copies(first, 3))
        until("three voters", lambda: all(
            len(admin_page(server, "/v1/cluster")["metadata"]["voters"]) == 3 for server in others))
        first.kill()
        until("another controller", lambda: set(controllers(others)) in ({2}, {3}))
        self.servers = others
        self.bootstrap = ",".join(server.kafka for server in others)
        self.check()

    # --- the engine's own logs ---

    def check_log(self, archive: Path) -> None:
        with tempfile.TemporaryDirectory(prefix="walrus-released-") as scratch:
            with tarfile.open(archive) as opened:
                opened.extractall(scratch)
            shown = subprocess.run([os.environ["WALRUS_LOG_CONTENTS"], f"{scratch}/data"],
                                   capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(shown.returncode, 0, shown.stderr)
        got = log_topics(shown.stdout.splitlines())
        self.assertEqual(got.keys(), self.manifest["topics"].keys())
        for topic, wanted in self.manifest["topics"].items():
            with self.subTest(topic):
                self.assertEqual({key: got[topic].get(key) for key in wanted}, wanted)

    # --- what clients see ---

    def topics(self) -> dict[str, dict]:
        """As the manifest has them."""
        admin = AdminClient({"bootstrap.servers": self.bootstrap})
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "released",
                             "enable.auto.commit": False, "auto.offset.reset": "error"})
        found = {}
        for name, topic in admin.list_topics(timeout=PATIENCE_S).topics.items():
            wanted = self.manifest["topics"].get(name, {"configs": {}, "partitions": {}})
            resource = ConfigResource(ConfigResource.Type.TOPIC, name)
            configs = admin.describe_configs([resource])[resource].result(PATIENCE_S)
            partitions = {}
            for index in topic.partitions:
                there = wanted["partitions"].get(str(index), {})
                partitions[str(index)] = self.partition(consumer, name, index, there)
            found[name] = {"partitions": partitions,
                           "configs": {key: configs[key].value for key in wanted["configs"]}}
        consumer.close()
        return found

    def partition(self, consumer: Consumer, topic: str, index: int, wanted: dict) -> dict:
        place = TopicPartition(topic, index)
        low, high = ask_leader(consumer, lambda: consumer.get_watermark_offsets(place, PATIENCE_S))
        digest = RecordDigest()
        if high > low:
            consumer.assign([TopicPartition(topic, index, low)])
            end = time.monotonic() + PATIENCE_S
            while digest.last + 1 < high and time.monotonic() < end:
                record = consumer.poll(1)
                if record is None:
                    continue
                self.assertIsNone(record.error())
                digest.add(record.offset(), record.timestamp()[1], record.key(), record.value(),
                           headers_of(record))
            consumer.unassign()
        found = {"low": low, "high": high, **digest.summary()}
        if "times" in wanted:
            found["times"] = [
                [time_ms, self.offset_at(consumer, TopicPartition(topic, index, time_ms))]
                for time_ms, _ in wanted["times"]
            ]
        return found

    def offset_at(self, consumer: Consumer, time: TopicPartition) -> int:
        asked = ask_leader(consumer, lambda: consumer.offsets_for_times([time], PATIENCE_S))
        return asked[0].offset

    def coordinator(self, group: str) -> Wire:
        with Wire(self.servers[0].kafka) as client:
            return Wire(until(f"the coordinator of {group}", lambda: client.coordinator(group)))

    def group(self, name: str) -> dict[str, dict[str, list]]:
        """Offset and metadata of all it committed, by OffsetFetch version 5."""
        with self.coordinator(name) as client:
            response = client.ask("OffsetFetch", 5, GroupId=name, Topics=None)
        self.assertEqual(set(values_of(response, "ErrorCode")), {NO_ERROR})
        # librdkafka commits the zero behind its text, too.
        return {topic["Name"]: {
            str(each["PartitionIndex"]): [each["CommittedOffset"],
                                          each["Metadata"].removesuffix("\0")]
            for each in topic["Partitions"]} for topic in response["Topics"]}

    def heartbeat(self, group: str, generation: int, member: str, instance: str | None) -> int:
        """The error code of Heartbeat version 3."""
        with self.coordinator(group) as client:
            return client.ask("Heartbeat", 3, GroupId=group, GenerationId=generation,
                              MemberId=member, GroupInstanceId=instance or None)["ErrorCode"]

    def send_again(self, topic: str, partition: int, offset: int) -> None:
        """An idempotent producer's batch is known, has its offset, and is not there twice."""
        self.assertEqual(partition, 0)
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "released"})
        place = TopicPartition(topic, partition)
        before = consumer.get_watermark_offsets(place, PATIENCE_S)
        with Wire(self.servers[0].kafka) as client:
            leader = client.leader(topic)
        with Wire(leader) as client:
            error, records = client.fetch(topic, offset)
            self.assertEqual(error, NO_ERROR)
            (size,) = struct.unpack_from(">i", records, 8)
            self.assertEqual(client.produce(topic, records[:12 + size], version=7),
                             (NO_ERROR, offset))
        self.assertEqual(consumer.get_watermark_offsets(place, PATIENCE_S), before)
        consumer.close()


for found in sorted(ARCHIVES.glob("*/*.tar.xz")):
    name = f"test_{found.parent.name}_{found.name.partition('.')[0].replace('-', '_')}"
    setattr(Released, name, lambda self, archive=found: self.open_whole(archive))
    if found.name.startswith("node-"):
        setattr(Released, name + "_as_a_member",
                lambda self, archive=found: self.open_whole(
                    archive, "--bootstrap", f"--raft-port={free_port()}"))

Released.test_3a9baba_cluster_without_one_broker = lambda self: self.open_whole(
    ARCHIVES / "3a9baba" / "cluster.tar.xz", missing=3)
Released.test_1631aec_on_other_nodes = lambda self: self.outlive(
    ARCHIVES / "1631aec" / "node-stopped.tar.xz")

if __name__ == "__main__":
    unittest.main(verbosity=2)
