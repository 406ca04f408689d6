#!/usr/bin/env python3
"""Measures how one broker's throughput changes with --loops on this machine.

  gzip   Produces batches of 64 KB of JSON, compressed with gzip, to 16 partitions.
  plain  Produces the same batches without compression.
  small  Produces uncompressed batches of 1 KB to 1,000 partitions, 50 in each request.
  tls    Fetches 1 MB at a time from memory, over TLS.

The clients repeat prepared requests, so they need little CPU except for TLS.  The loop counts take
turns in each round, and every figure is a median.  MB/s is before compression.  The data is
written to $TMPDIR in durability class process, and is removed after each measurement.  From three
loops on, the broker shards its partitions.  The variable WALRUS_SHARDS overrides their number.

Examples:
    event_loops.py
    event_loops.py --loops 1 4 16 --workloads gzip tls --clients 16
"""

import argparse
import gzip
import json
import multiprocessing
import os
import random
import ssl
import statistics
import struct
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from brokers import argument_parser, cluster
from lib.certificates import Authority
from lib.kafka_wire import FETCH, PRODUCE, Wire, fetch, request, text
from lib.record_batches import GZIP, NONE, record, seal
from partitions import create_partitions, write_all
from report import Row, progress, report

TOPIC = "t0"
IN_FLIGHT = 2
FETCHED_BATCHES = 16


@dataclass(frozen=True)
class Workload:
    partitions: int
    batch: bytes
    requests: list[bytes]
    request_bytes: int  # Of the records that one request moves, before compression.
    is_fetch: bool = False


def make_workload(name: str) -> Workload:
    partitions, batches, batch_bytes = (1000, 50, 1000) if name == "small" else (16, 4, 64_000)
    values, records, count = random.Random(1), b"", 0
    while len(records) < batch_bytes:
        event = {f"field_{n}": values.getrandbits(values.choice((4, 16, 48))) for n in range(16)}
        records += record(count, 0, json.dumps(event).encode())
        count += 1
    now_ms = int(time.time() * 1000)
    stored, codec = (gzip.compress(records), GZIP) if name == "gzip" else (records, NONE)
    batch = seal(stored, count, now_ms, now_ms, codec=codec)
    if name == "tls":
        return Workload(1, batch, [request(FETCH, 4, fetch(TOPIC, 0))], len(batch), is_fetch=True)
    head = struct.pack(">hhii", -1, -1, 30_000, 1) + text(TOPIC) + struct.pack(">i", batches)
    requests = [
        request(PRODUCE, 3, head + b"".join(struct.pack(">ii", index, len(batch)) + batch
                                            for index in range(first, first + batches)))
        for first in range(0, partitions, batches)]
    return Workload(partitions, batch, requests, batches * len(records))


def moved_bytes(workload: Workload, response: bytes | None) -> int:
    if response is None:
        raise ConnectionError("the broker closed the connection")
    if workload.is_fetch:
        if len(response) < len(workload.batch):
            raise RuntimeError("a fetch returned no records")
        return len(response)
    for _, error, _, _ in struct.iter_unpack(">ihqq", response[10 + len(TOPIC):-4]):
        if error != 0:
            raise RuntimeError(f"a produce request failed with error {error}")
    return workload.request_bytes


def run_client(address: str, workload: Workload, ca_file: Path, deadline: float) -> int:
    with Wire(address) as client:
        if workload.is_fetch:
            context = ssl.create_default_context(cafile=ca_file)
            client.socket = context.wrap_socket(client.socket, server_hostname="127.0.0.1")
            client.stream = client.socket.makefile("rb")
        sent = total = 0
        while sent < IN_FLIGHT or time.monotonic() < deadline:
            client.send(workload.requests[sent % len(workload.requests)])
            sent += 1
            if sent >= IN_FLIGHT:
                total += moved_bytes(workload, client.receive())
        return total + sum(moved_bytes(workload, client.receive()) for _ in range(IN_FLIGHT - 1))


def measure(options: argparse.Namespace, workload: Workload, loops: int,
            authority: Authority) -> tuple[float, ...]:
    """Returns MB/s, and the CPU seconds per GB of the main loop, the broker and its top thread."""
    certificate, key = authority.issue("broker")
    with multiprocessing.Pool(options.clients) as pool, cluster(
            options.walrusd, 1, f"--loops={loops}", "--durability=process", "--client-tls=allowed",
            f"--client-tls-cert={certificate}", f"--client-tls-key={key}") as (broker,):
        partitions = create_partitions(broker, workload.partitions)
        for _ in range(FETCHED_BATCHES):
            write_all([broker], partitions, workload.batch)
        began, loop_s, cpu_s = time.monotonic(), broker.loop_cpu_s(), broker.cpu_s()
        before_s = broker.thread_cpu_s()
        client = (broker.kafka, workload, authority.file, began + options.seconds)
        gigabytes = sum(pool.starmap(run_client, [client] * options.clients, chunksize=1)) / 1e9
        elapsed_s = time.monotonic() - began
        busiest_s = max(seconds - before_s.get(thread, 0)
                        for thread, seconds in broker.thread_cpu_s().items())
        pool.close()
        pool.join()
        return (gigabytes * 1000 / elapsed_s, (broker.loop_cpu_s() - loop_s) / gigabytes,
                (broker.cpu_s() - cpu_s) / gigabytes, busiest_s / gigabytes)


def compare(options: argparse.Namespace, name: str, authority: Authority) -> list[Row]:
    workload, rounds, rows = make_workload(name), [], []
    for number in range(1, options.rounds + 1):
        progress(f"{name}: round {number} of {options.rounds}")
        rounds.append([measure(options, workload, loops, authority) for loops in options.loops])
    for index, loops in enumerate(options.loops):
        rate, loop_s, cpu_s, busiest_s = (statistics.median(each[index][column] for each in rounds)
                                          for column in range(4))
        speedup = statistics.median(each[index][0] / each[0][0] for each in rounds)
        label = f"{name}, --loops {loops}"
        rows += [Row(f"{label}: throughput", rate, "MB/s"),
                 Row(f"{label}: against --loops {options.loops[0]}", speedup, "times"),
                 Row(f"{label}: CPU of the main loop", loop_s, "s/GB"),
                 Row(f"{label}: CPU of the busiest thread", busiest_s, "s/GB"),
                 Row(f"{label}: CPU of the broker", cpu_s, "s/GB")]
    return rows


def main() -> int:
    names, cores = ["gzip", "plain", "small", "tls"], len(os.sched_getaffinity(0))
    parser = argument_parser(__doc__)
    parser.add_argument("--loops", type=int, nargs="+",
                        default=[n for n in (1, 2, 4, 8, 16) if n <= cores],
                        help="default: powers of two, up to the number of cores")
    parser.add_argument("--workloads", nargs="+", choices=names, default=names)
    parser.add_argument("--clients", type=int, default=max(4, cores // 2),
                        help="client processes (default: half of the cores, at least 4)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--seconds", type=float, default=3, help="per measurement (default: 3)")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="walrus-loops-") as directory:
        authority = Authority(Path(directory) / "ca")
        rows = [row for name in options.workloads for row in compare(options, name, authority)]
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
