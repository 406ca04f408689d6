#!/usr/bin/env python3
"""Measures the time from a broker's start to its first acknowledged record, by stored size.

    WALRUSD=build/gate/walrus/node/walrusd start_time.py [--gib 2 20] [--rounds 10] [--alone]

Fills one broker for each size, with segments of 8 MiB, and starts the brokers in turn.  Before each
start, the broker's data files are evicted from the page cache.  Their inodes stay cached.
"""

import argparse
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median

import e2e_path  # noqa: F401
from lib.kafka_codec import values_of
from lib.kafka_wire import Wire, batch, produce
from lib.ports import free_port
from lib.walrusd_process import Walrusd

TOPIC = "held"
BATCH = batch(os.urandom(256 << 10))
IN_ONE_REQUEST = 8


def append(client: Wire, first: int, count: int) -> bool:
    """Sends a batch to each partition, and returns true if all were acknowledged."""
    fields = dict(produce(TOPIC, BATCH, partitions=range(first, first + count)), TimeoutMs=60_000)
    return set(values_of(client.ask("Produce", 3, **fields), "ErrorCode")) == {0}


def fill(server: Walrusd, gib: float, count: int) -> None:
    with Wire(server.kafka) as client:
        error, message = client.create_topic(TOPIC, count, {"segment.bytes": str(8 << 20),
                                                            "retention.ms": "-1"})
        assert error == 0, message
    width = min(count, IN_ONE_REQUEST)
    requests = int(gib * (1 << 30) / len(BATCH) / width)

    def write(part: int) -> None:
        with Wire(server.kafka) as client:
            for number in range(part, requests, 4):
                first = number * width % (count - width + 1)
                while not append(client, first, width):
                    time.sleep(0.1)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(4)))


def wait_for_wal_rewrite(server: Walrusd) -> None:
    def waits() -> bool:
        lines = server.get("/metrics").splitlines()
        return any(line.startswith("walrus_sort_waiting_bytes{") and not line.endswith(" 0")
                   for line in lines)
    while waits():
        time.sleep(0.5)


def start(server: Walrusd) -> tuple[float, float]:
    """Starts the broker.  Returns the seconds until it is ready, and until it stores a record."""
    for path in filter(Path.is_file, Path(server.data_dir).rglob("*")):
        with path.open("rb") as file:
            os.fdatasync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    began = time.monotonic()
    server.start()
    ready = time.monotonic() - began
    is_acknowledged = False
    while not is_acknowledged:
        # A new connection avoids the delay that follows a rejected request.
        with Wire(server.kafka) as client:
            is_acknowledged = append(client, 0, 1)
    return ready, time.monotonic() - began


def main(stack: ExitStack) -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gib", type=float, nargs="+", default=[2, 20],
                        help="stored sizes in GiB (default: 2 20)")
    parser.add_argument("--partitions", type=int, default=1_000, help="default: 1000")
    parser.add_argument("--rounds", type=int, default=10, help="starts per size (default: 10)")
    parser.add_argument("--alone", action="store_true", help="start without the cluster flags")
    parser.add_argument("--kill", action="store_true", help="stop with SIGKILL, not SIGTERM")
    options = parser.parse_args()
    if "WALRUSD" not in os.environ:
        parser.error("set the variable WALRUSD to the broker program")
    servers = {}
    for gib in options.gib:
        entry = [] if options.alone else ["--bootstrap", "--node-id=1",
                                          f"--raft-port={free_port()}"]
        servers[gib] = Walrusd(os.environ["WALRUSD"], "--sort-percent=90", *entry)
        stack.callback(servers[gib].close)
        began = time.monotonic()
        fill(servers[gib], gib, options.partitions)
        wrote = time.monotonic() - began
        wait_for_wal_rewrite(servers[gib])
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
    return 0


if __name__ == "__main__":
    with ExitStack() as cleanup:
        sys.exit(main(cleanup))
