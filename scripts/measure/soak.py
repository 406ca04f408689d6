#!/usr/bin/env python3
"""Ordinary life on three nodes, in a hurry: topics written in turn, kept up to a size, read by
consumers that are behind, and a node killed every minute.

    WALRUSD=build/gate/walrus/node/walrusd soak.py [--minutes 30] [--topics 50] [--seed N]

Ends with 0 when every acknowledged record that is kept was read back once and in its place, each node
was back within 3 s, and neither disk nor memory grew in the second half.
"""

import argparse
import os
import random
import struct
import sys
import threading
import time
from array import array
from pathlib import Path
from statistics import mean

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

import e2e_path  # noqa: F401
from lib.one_and_three import start_cluster
from lib.walrusd_process import Walrusd

MARK = struct.Struct(">IQ")  # Topic, and the number of the record in it.
RETENTION_BYTES = 8 << 20
SEGMENT_BYTES = 2 << 20
BACK_WITHIN_S = 3.0
UNKNOWN = -1


class Ledger:
    """Where the acknowledged records of each topic are; by number."""

    def __init__(self, topics: int):
        self.offsets = [array("q") for _ in range(topics)]
        self.faults: list[str] = []

    def next(self, topic: int) -> bytes:
        numbers = self.offsets[topic]
        numbers.append(UNKNOWN)
        return MARK.pack(topic, len(numbers) - 1)

    def on_delivery(self, error: KafkaError | None, message: Message) -> None:
        topic, number = MARK.unpack_from(message.value())
        if error is not None:
            self.faults.append(f"topic {topic} record {number} failed: {error}")
        else:
            self.offsets[topic][number] = message.offset()

    def check(self, topic: int, message: Message) -> int:
        found, number = MARK.unpack_from(message.value())
        placed = self.offsets[topic][number] if found == topic else UNKNOWN
        if found != topic or placed not in (UNKNOWN, message.offset()):
            self.faults.append(f"topic {topic} offset {message.offset()}: record {number} of topic "
                               f"{found}, which was acknowledged at {placed}")
        return number

    def acknowledged(self) -> int:
        return sum(len(numbers) for numbers in self.offsets)


class Writer(threading.Thread):
    def __init__(self, servers: str, ledger: Ledger, rate: int, seed: int):
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True,
                                  "linger.ms": 5, "message.timeout.ms": 300_000, "log_level": 0})
        self.ledger, self.rate, self.random = ledger, rate, random.Random(seed)
        self.stopped = threading.Event()

    def run(self) -> None:
        topics = len(self.ledger.offsets)
        began, sent = time.monotonic(), 0
        while not self.stopped.is_set():
            topic = self.random.randrange(topics)
            value = self.ledger.next(topic) + bytes(self.random.randrange(100, 1900))
            while True:
                try:
                    self.producer.produce(f"t{topic}", value, on_delivery=self.ledger.on_delivery)
                    break
                except BufferError:
                    self.producer.poll(0.1)
            sent += 1
            self.producer.poll(max(0.0, began + sent / self.rate - time.monotonic()))
        self.producer.flush()


def consumer(servers: str, topic: int) -> Consumer:
    reader = Consumer({"bootstrap.servers": servers, "group.id": "soak", "enable.auto.commit": False,
                       "auto.offset.reset": "earliest", "log_level": 0})
    reader.assign([TopicPartition(f"t{topic}", 0, OFFSET_BEGINNING)])
    return reader


class LateReader(threading.Thread):
    """Reads one topic after the other from its beginning, for a while each."""

    def __init__(self, servers: str, ledger: Ledger, seed: int):
        super().__init__(daemon=True)
        self.servers, self.ledger, self.random = servers, ledger, random.Random(seed)
        self.stopped = threading.Event()
        self.records = 0

    def run(self) -> None:
        while not self.stopped.is_set():
            topic = self.random.randrange(len(self.ledger.offsets))
            reader = consumer(self.servers, topic)
            for message in reader.consume(2_000, 5.0):
                if not message.error():
                    self.ledger.check(topic, message)
                    self.records += 1
            reader.close()


def read_back(servers: str, ledger: Ledger) -> int:
    """Every topic from its start to its end; returns how many records are kept."""
    kept = 0
    for topic, offsets in enumerate(ledger.offsets):
        reader = consumer(servers, topic)
        start, end = reader.get_watermark_offsets(TopicPartition(f"t{topic}", 0), timeout=60)
        seen = array("q")
        at = start
        while at < end:
            for message in reader.consume(min(5_000, end - at), 10.0):
                if not message.error() and message.offset() < end:
                    seen.append(ledger.check(topic, message))
                    at = message.offset() + 1
        reader.close()
        kept += len(seen)
        if len(set(seen)) != len(seen):
            ledger.faults.append(f"topic {topic}: {len(seen) - len(set(seen))} records twice")
        lost = {number for number, at in enumerate(offsets) if at >= start} - set(seen)
        if lost:
            ledger.faults.append(f"topic {topic}: {len(lost)} acknowledged records lost, "
                                 f"the first is {min(lost)}")
    return kept


def disk_mib(server: Walrusd) -> float:
    blocks = 0
    for path in (server.directory / "data").rglob("*"):
        try:
            blocks += path.stat().st_blocks
        except FileNotFoundError:
            pass
    return blocks / 2048


def memory_mib(server: Walrusd) -> float:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(status.split("VmRSS:")[1].split()[0]) / 1024


def grew(name: str, samples: list[float]) -> str | None:
    """The last quarter against the one before."""
    quarter = len(samples) // 4
    before, last = mean(samples[-2 * quarter:-quarter]), mean(samples[-quarter:])
    return f"{name} grew from {before:.0f} to {last:.0f} MiB" if last > 1.15 * before else None


def live(servers: list[Walrusd], ledger: Ledger, options: argparse.Namespace) -> list[str]:
    chance = random.Random(options.seed)
    disk: list[float] = []
    memory: list[float] = []
    slow: list[str] = []
    for minute in range(1, options.minutes + 1):
        time.sleep(30)
        victim = chance.choice(servers)
        victim.kill()
        began = time.monotonic()
        victim.start()
        took = time.monotonic() - began
        if took > BACK_WITHIN_S:
            slow.append(f"node {servers.index(victim) + 1} was back after {took:.1f} s")
        time.sleep(30 - min(30, took))
        disk.append(sum(map(disk_mib, servers)))
        memory.append(sum(map(memory_mib, servers)))
        print(f"minute {minute}: {ledger.acknowledged():,} records, node {servers.index(victim) + 1} "
              f"back after {took:.2f} s, {disk[-1]:.0f} MiB on disk, {memory[-1]:.0f} MiB in memory",
              flush=True)
    if len(disk) >= 8:
        slow += filter(None, (grew("disk", disk), grew("memory", memory)))
    return slow


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=int, default=30)
    parser.add_argument("--topics", type=int, default=50)
    parser.add_argument("--rate", type=int, default=1_000, help="records a second")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)

    servers = start_cluster(os.environ["WALRUSD"], 3)
    try:
        addresses = ",".join(server.kafka for server in servers)
        limits = {"retention.bytes": str(RETENTION_BYTES), "segment.bytes": str(SEGMENT_BYTES)}
        admin = AdminClient({"bootstrap.servers": addresses})
        made = admin.create_topics(
            [NewTopic(f"t{i}", 1, 3, config=limits) for i in range(options.topics)])
        for done in made.values():
            done.result(60)
        ledger = Ledger(options.topics)
        writer = Writer(addresses, ledger, options.rate, options.seed)
        readers = [LateReader(addresses, ledger, options.seed + i) for i in range(3)]
        for thread in (writer, *readers):
            thread.start()
        faults = live(servers, ledger, options)
        for thread in (writer, *readers):
            thread.stopped.set()
            thread.join()
        kept = read_back(addresses, ledger)
    finally:
        for server in servers:
            server.close()
    faults += ledger.faults
    late = sum(reader.records for reader in readers)
    print(f"{ledger.acknowledged():,} records written, {kept:,} kept and read back, "
          f"{late:,} read late; {len(faults)} faults")
    print("\n".join(faults[:20]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
