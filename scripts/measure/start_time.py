#!/usr/bin/env python3
"""How long it takes from the start of a server to its first acknowledged record, by what it holds.

    WALRUSD=build/gate/walrus/node/walrusd start_time.py [--gib 2 20] [--rounds 10] [--alone]

Fills a server for each size, in many partitions written in turn and segments of 8 MiB, and starts
them in turns with nothing of theirs in memory.  A member of a cluster (of one) unless --alone.
Runs as root, who may empty the kernel's caches.
"""

import argparse
import os
import struct
import sys
import threading
import time
from pathlib import Path
from statistics import median

import e2e_path  # noqa: F401
from lib.kafka_wire import PRODUCE, Wire, batch, text
from lib.ports import free_port
from lib.walrusd_process import Walrusd

TOPIC = "held"
BATCH = batch(os.urandom(256 << 10))
IN_ONE_REQUEST = 8


def produce(first: int, count: int) -> bytes:
    """To so many partitions from `first` on."""
    batches = b"".join(struct.pack(">ii", first + i, len(BATCH)) + BATCH for i in range(count))
    return struct.pack(">hhii", -1, -1, 60_000, 1) + text(TOPIC) + struct.pack(">i", count) + batches


def errors(answer: bytes, count: int) -> set[int]:
    at = 4 + 2 + len(TOPIC) + 4
    return {struct.unpack_from(">ihqq", answer, at + 22 * i)[1] for i in range(count)}


def append(client: Wire, first: int, count: int) -> bool:
    """Whether all are acknowledged."""
    return errors(client.ask(PRODUCE, 3, produce(first, count)), count) == {0}


def fill(server: Walrusd, gib: float, count: int) -> None:
    with Wire(server.kafka) as client:
        error, message = client.create_topic(TOPIC, count, {"segment.bytes": str(8 << 20),
                                                            "retention.ms": "-1"})
        assert error == 0, message
    requests = int(gib * (1 << 30) / len(BATCH) / IN_ONE_REQUEST)

    def write(part: int) -> None:
        with Wire(server.kafka) as client:
            for number in range(part, requests, 4):
                first = number * IN_ONE_REQUEST % (count - IN_ONE_REQUEST + 1)
                while not append(client, first, IN_ONE_REQUEST):
                    time.sleep(0.1)

    writers = [threading.Thread(target=write, args=(part,)) for part in range(4)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()


def wait_until_sorted(server: Walrusd) -> None:
    def waits() -> bool:
        lines = server.get("/metrics").splitlines()
        return any(line.startswith("walrus_sort_waiting_bytes{") and not line.endswith(" 0")
                   for line in lines)
    while waits():
        time.sleep(0.5)


def start(server: Walrusd) -> tuple[float, float]:
    """Seconds until it is ready, and until the first record is acknowledged."""
    os.sync()
    Path("/proc/sys/vm/drop_caches").write_text("3")
    began = time.monotonic()
    server.start()
    ready = time.monotonic() - began
    is_acknowledged = False
    while not is_acknowledged:
        # Who is refused waits a moment, says Kafka's protocol; a new connection need not.
        with Wire(server.kafka) as client:
            is_acknowledged = append(client, 0, 1)
    return ready, time.monotonic() - began


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gib", type=float, nargs="+", default=[2, 20])
    parser.add_argument("--partitions", type=int, default=1_000)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--alone", action="store_true")
    parser.add_argument("--kill", action="store_true", help="end them by SIGKILL, not SIGTERM")
    options = parser.parse_args()
    servers = {}
    for gib in options.gib:
        entry = [] if options.alone else ["--bootstrap", "--node-id=1",
                                          f"--raft-port={free_port()}"]
        servers[gib] = Walrusd(os.environ["WALRUSD"], "--sort-percent=90", *entry)
        began = time.monotonic()
        fill(servers[gib], gib, options.partitions)
        wrote = time.monotonic() - began
        wait_until_sorted(servers[gib])
        print(f"{gib:g} GiB written in {wrote:.0f} s, and sorted in "
              f"{time.monotonic() - began - wrote:.0f} s more", flush=True)
        servers[gib].end()
    times: dict[float, list[tuple[float, float]]] = {gib: [] for gib in options.gib}
    for _ in range(options.rounds):
        for gib, server in servers.items():
            times[gib].append(start(server))
            server.kill() if options.kill else server.end()
    for gib, found in times.items():
        ready, first = ([round(1_000 * each[i]) for each in found] for i in (0, 1))
        print(f"{gib:g} GiB: ready after {median(ready):.0f} ms, first acknowledgement after "
              f"{median(first):.0f} ms ({min(first)} to {max(first)})")
        servers[gib].close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
