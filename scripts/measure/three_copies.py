#!/usr/bin/env python3
"""What three nodes on one machine take of one producer, beside what that machine gives.

    three_copies.py WALRUSD

kcat, idempotent, records of 800 B in batches of 1 MB.  In each round take turns: three walrusd;
three processes that only send and write (bare_copies.py); three writers with nothing but the disk.
"""

import mmap
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import e2e_path  # noqa: F401
import bare_copies
from lib.kafka_wire import Wire
from lib.one_and_three import start_cluster
from lib.walrusd_process import Walrusd

MB = 400
ROUNDS = 7


def produce(address: str, topic: str, records: Path) -> float:
    """Seconds, without those that kcat takes for a single record."""
    def run(file: Path) -> float:
        began = time.monotonic()
        subprocess.run(["kcat", "-P", "-b", address, "-t", topic, "-Xenable.idempotence=true",
                        "-Xlinger.ms=5", "-l", str(file)], check=True)
        return time.monotonic() - began

    single = min(run(records.with_name("one")) for _ in range(2))
    return run(records) - single


def make_topic(server: Walrusd, durability: str) -> str:
    topic = f"t{time.monotonic_ns()}"
    with Wire(server.kafka) as client:
        client.create_topic(topic, 1, {"walrus.durability": durability})
        while not client.leader(topic):
            time.sleep(0.01)
    return topic


def bare(door: socket.socket, server: Walrusd, durability: str, records: Path) -> float:
    with tempfile.TemporaryDirectory() as directory:
        processes = bare_copies.start(door, server.kafka, Path(directory), durability == "disk")
        try:
            address = f"127.0.0.1:{door.getsockname()[1]}"
            return produce(address, make_topic(server, durability), records)
        finally:
            for process in processes:
                process.kill()
                process.join()


def disk_alone(durability: str) -> float:
    def write(path: Path) -> None:
        flags = os.O_WRONLY | os.O_CREAT | os.O_DIRECT | (os.O_DSYNC * (durability == "disk"))
        file, block = os.open(path, flags), mmap.mmap(-1, 1 << 20)
        block.write(b"x" * len(block))
        os.posix_fallocate(file, 0, MB * 10**6)
        for _ in range(MB * 10**6 // len(block)):
            os.write(file, block)
        os.close(file)

    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor(3) as writers:
        began = time.monotonic()
        list(writers.map(write, [Path(directory) / name for name in "123"]))
        return time.monotonic() - began


def tell(durability: str, rounds: list[tuple[float, float, float]]) -> None:
    print(f"class {durability}")
    for index, name in enumerate(("walrusd", "send and write alone", "a third of the disk")):
        line = f"  {name:22} {statistics.median(MB / each[index] for each in rounds):4.0f} MB/s"
        shares = [each[index] / each[0] for each in rounds]
        if index > 0:
            line += (f"; walrusd has {statistics.median(shares):.2f} of it "
                     f"[{min(shares):.2f}-{max(shares):.2f}]")
        print(line, flush=True)


def main(program: str) -> None:
    with tempfile.TemporaryDirectory() as directory, socket.create_server(("127.0.0.1", 0)) as door:
        records = Path(directory) / "records"
        records.write_bytes((b"x" * 800 + b"\n") * (MB * 1250))
        records.with_name("one").write_text("x\n")
        servers = [Walrusd(program, f"--kafka-advertise-port={door.getsockname()[1]}")]
        try:
            servers += start_cluster(program, 3)
            os.sync()
            for durability in ("process", "disk"):
                tell(durability, [
                    (produce(servers[1].kafka, make_topic(servers[1], durability), records),
                     bare(door, servers[0], durability, records), disk_alone(durability))
                    for _ in range(ROUNDS)])
        finally:
            for server in servers:
                server.close()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
