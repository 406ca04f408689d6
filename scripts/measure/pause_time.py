#!/usr/bin/python3
"""How long a producer with librdkafka's default settings waits when a node of three ends.

    pause_time.py WALRUSD

About 1,500 records a second to three partitions, class disk.  A pause is the longest time between
two acknowledgements of one partition, from a node's end until it has been back for two seconds.
Each kill, and each round of restarts, has a new producer: librdkafka's delay before it connects
again doubles with each loss of a node, up to ten seconds, and would be all that is measured.
"""

import os
import signal
import statistics
import sys
import threading
import time
from typing import Any

from confluent_kafka import Producer  # type: ignore[import]

import e2e_path  # noqa: F401
from lib.kafka_wire import Wire
from lib.one_and_three import start_cluster
from lib.walrusd_process import Walrusd

TOPIC = "paused"
PARTITIONS = 3
TIMES = 30


class Load(threading.Thread):
    def __init__(self, bootstrap: str) -> None:
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
        self.ended = threading.Event()
        self.last = [time.monotonic()] * PARTITIONS
        self.longest = 0.0
        self.errors = 0

    def run(self) -> None:
        while not self.ended.wait(0.002):
            for partition in range(PARTITIONS):
                self.producer.produce(TOPIC, os.urandom(200), partition=partition,
                                      on_delivery=self.answered)
            self.producer.poll(0)
        unanswered = self.producer.flush(60)
        self.errors += unanswered

    def answered(self, error: object, message: Any) -> None:
        if error:
            self.errors += 1
            return
        now = time.monotonic()
        self.longest = max(self.longest, now - self.last[message.partition()])
        self.last[message.partition()] = now

    def pause_of(self, server: Walrusd, how: int) -> float:
        self.longest = 0.0
        server.end(how)
        time.sleep(2)
        server.start()
        time.sleep(2)
        return max(self.longest, time.monotonic() - min(self.last))


def leader_of(servers: list[Walrusd]) -> Walrusd:
    with Wire(servers[0].kafka) as client:
        while not (address := client.leader(TOPIC)):
            time.sleep(0.01)
    return next(server for server in servers if server.kafka == address)


def measure(servers: list[Walrusd]) -> None:
    with Wire(servers[0].kafka) as client:
        client.create_topic(TOPIC, PARTITIONS, {})
    for how in (signal.SIGKILL, signal.SIGTERM):
        pauses: list[int] = []
        errors = 0
        while len(pauses) < TIMES:
            load = Load(",".join(server.kafka for server in servers))
            load.start()
            time.sleep(1.5)
            load.last = [time.monotonic()] * PARTITIONS
            for server in [leader_of(servers)] if how == signal.SIGKILL else servers:
                pauses.append(round(1000 * load.pause_of(server, how)))
                print(pauses[-1], end=" ", flush=True)
            load.ended.set()
            load.join()
            errors += load.errors
        print(f"\n{how.name}: median {statistics.median(pauses):.0f} ms, at worst {max(pauses)}; "
              f"{errors} records failed")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    cluster = start_cluster(sys.argv[1], 3)
    try:
        measure(cluster)
    finally:
        for node in cluster:
            node.close()
