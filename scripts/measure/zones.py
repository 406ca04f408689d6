#!/usr/bin/python3
"""Measures a cluster in three racks.

  growth  Grows from 3 to 9 brokers under load, and reports when the brokers are even.
  reads   Three consumer groups read the same records from one leader, and then from their racks.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import time
import uuid
from contextlib import ExitStack, closing

from confluent_kafka import Producer  # type: ignore[import]

import e2e_path  # noqa: F401
from lib.kafka_wire import Wire
from lib.ports import free_port
from lib.walrusd_process import Walrusd

RACKS = "abc"
VALUE = os.urandom(5000).hex()


class Cluster:
    def __init__(self, program: str, stack: ExitStack, partitions: int) -> None:
        self.program, self.stack, self.peer_port = program, stack, free_port()
        self.brokers: list[Walrusd] = []
        self.errors: list[object] = []
        self.produced = 0
        self.grow(3)
        self.address = self.brokers[0].kafka
        with Wire(self.address) as client:
            client.create_topic("t", partitions)
        self.producer = Producer({"bootstrap.servers": self.address, "enable.idempotence": True,
                                  "log_level": 0, "error_cb": self.errors.append})

    def grow(self, size: int) -> None:
        for index in range(len(self.brokers), size):
            entry = ([f"--raft-port={free_port()}", f"--join=127.0.0.1:{self.peer_port}"] if index
                     else [f"--raft-port={self.peer_port}", "--bootstrap"])
            self.brokers.append(self.stack.enter_context(closing(Walrusd(
                self.program, f"--node-id={index + 1}", f"--rack={RACKS[index % 3]}", *entry))))

    def on_delivery(self, error: object, _: object) -> None:
        if error:
            self.errors.append(error)

    def produce(self, records: int) -> None:
        for number in range(self.produced, self.produced + records):
            self.producer.produce("t", VALUE, str(number), on_delivery=self.on_delivery)
        self.produced += records
        self.producer.flush()

    def consume(self, rack: str) -> int:
        """Reads the whole topic in a new consumer group.  Returns the number of distinct keys."""
        return len(set(subprocess.check_output(
            ["kcat", "-qe", "-b", self.address, "-f", "%k\n", f"-Xclient.rack={rack}",
             "-Xauto.offset.reset=earliest", "-G", str(uuid.uuid4()), "t"]).split()))

    def metric(self, name: str) -> list[float]:
        return [float(re.findall(rf"(?m)^{name} (\S+)", broker.get("/metrics"))[0])
                for broker in self.brokers]


def growth(cluster: Cluster) -> bool:
    for _ in range(100):
        cluster.produce(1000)
    cluster.grow(9)
    began = time.monotonic()
    uneven = ["leaders", "open_replicas", "sealed_bytes"]
    while uneven and time.monotonic() - began < 300:
        cluster.produce(20)
        time.sleep(0.5)
        nodes = json.loads(cluster.brokers[0].get("/v1/nodes"))["nodes"]
        for what in list(uneven):
            shares = [node[what] for node in nodes]
            if sum(shares) and all(abs(9 * share / sum(shares) - 1) <= 0.2 for share in shares):
                elapsed_s = time.monotonic() - began
                print(f"{what} within 20 % of even after {elapsed_s:.0f} s: {shares}")
                uneven.remove(what)
    read = cluster.consume("a")
    print(f"still uneven: {uneven}; client errors: {cluster.errors}; "
          f"read {read} of {cluster.produced} records")
    return not uneven and not cluster.errors and read == cluster.produced


def reads(cluster: Cluster) -> bool:
    for _ in range(100):
        cluster.produce(1000)
    busiest, crossed = [], 0.0
    for racks in (RACKS, ["", "", ""], RACKS):  # The first pass warms the caches.
        cpu_before = cluster.metric("process_cpu_seconds_total")
        crossed = total = 0.0
        for index, rack in enumerate(racks):
            before = cluster.metric("walrus_fetch_bytes_total")
            assert cluster.consume(rack) == cluster.produced
            sent = [b - a for a, b in zip(before, cluster.metric("walrus_fetch_bytes_total"))]
            crossed, total = crossed + sum(sent) - sent[index], total + sum(sent)
        cpu = [round(b - a, 2)
               for a, b in zip(cpu_before, cluster.metric("process_cpu_seconds_total"))]
        busiest.append(max(cpu))
        print(f"client.rack {'set' if racks[0] else 'not set'}: {crossed / total:.1%} of "
              f"{total / 1e9:.1f} GB crossed racks; CPU seconds of the brokers: {cpu}")
    return crossed / total < 0.05 and busiest[2] <= busiest[1] / 2


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("walrusd")
    parser.add_argument("what", choices=("growth", "reads"))
    parser.add_argument("--partitions", type=int, help="default: 90 for growth and 1 for reads")
    options = parser.parse_args()
    measure, partitions = (growth, 90) if options.what == "growth" else (reads, 1)
    with ExitStack() as stack:
        is_met = measure(Cluster(options.walrusd, stack, options.partitions or partitions))
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
