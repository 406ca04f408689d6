#!/usr/bin/env python3
"""Measures a broker's memory under many slow consumers and many producers of 1 MB.

The slow consumers fetch a backlog with Kafka's default sizes, and read nothing for a while.  A
producer and a consumer at the tail must be served meanwhile.  No connection may be closed.

Examples:
    memory_budget.py --clients 1000 --memory-budget 256MiB
    memory_budget.py --clients 1000 --data-limit-mib 1024
    memory_budget.py --partitions 100 --batch-bytes 10000
"""

import os
import resource
import sys
import time

from brokers import Broker, argument_parser, cluster, progress
from lib.client_crowd import Crowd, fetch_all, fetched_bytes, produce_error
from lib.kafka_wire import PRODUCE, Wire, batch, produce, request
from partitions import create_partitions, write_all
from script_results import Result as Row
from script_results import print_results

MIB = 1 << 20
ETHERNET_SEGMENT_BYTES = 1400


def resident_mib(broker: Broker) -> float:
    """Returns the memory that is not page cache.  The WAL's write buffers are shared memory."""
    return broker.memory_mib("RssAnon") + broker.memory_mib("RssShmem")


def reset_peak(broker: Broker) -> None:
    assert broker.process
    with open(f"/proc/{broker.process.pid}/clear_refs", "w") as file:
        file.write("5")


def peak_mib(broker: Broker) -> float:
    return broker.memory_mib("VmHWM") - broker.memory_mib("RssFile")


def tail_round_trip_ms(broker: Broker) -> float:
    """Returns the time that a new client needs to produce a record and to consume it."""
    began = time.monotonic()
    with Wire(broker.kafka) as client:
        error, offset = client.produce("tail0", batch(b"news"))
        assert error == 0 and b"news" in client.fetch("tail0", offset)[1]
    return (time.monotonic() - began) * 1000


def slow_consumers(broker: Broker, count: int, partitions: int, budget_mib: float) -> list[Row]:
    before_mib = resident_mib(broker)
    reset_peak(broker)
    with Crowd(broker.kafka, count, ETHERNET_SEGMENT_BYTES) as crowd:
        crowd.send(fetch_all("backlog0", partitions))
        time.sleep(3)
        tail_ms = tail_round_trip_ms(broker)
        sizes = crowd.receive(fetched_bytes)
    peak = peak_mib(broker)
    return [Row("peak memory with slow consumers", peak, "MiB", budget_mib),
            Row("growth with slow consumers", peak - before_mib, "MiB", 512),
            Row("round trip at the tail meanwhile", tail_ms, "ms", 1000),
            Row("consumers that got an empty response", sizes.count(0), "")]


def large_producers(broker: Broker, count: int, budget_mib: float) -> list[Row]:
    reset_peak(broker)
    with Crowd(broker.kafka, count) as crowd:
        crowd.send(request(PRODUCE, 3, produce("large0", batch(os.urandom(1_000_000)))))
        errors = crowd.receive(produce_error)
    return [Row("peak memory with producers of 1 MB", peak_mib(broker), "MiB", budget_mib),
            Row("producers that got an error", count - errors.count(0), "", 0)]


def one_consumer(broker: Broker, batches: int) -> list[Row]:
    """Reads the batches of large_producers() with one connection and the largest responses."""
    cpu_s, began, offset, total = broker.cpu_s(), time.monotonic(), 0, 0
    with Wire(broker.kafka) as client:
        while offset < batches:
            client.send(fetch_all("large0", 1, offset, partition_bytes=50 * MIB))
            size = fetched_bytes(client.receive() or b"")
            offset, total = offset + size // 1_000_000, total + size
    return [Row("one consumer that catches up", total / MIB / (time.monotonic() - began), "MiB/s"),
            Row("CPU time for that", (broker.cpu_s() - cpu_s) / (total / (1 << 30)), "s/GiB")]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--clients", type=int, default=1000)
    parser.add_argument("--partitions", type=int, default=50, help="of 1 MB each, in the backlog")
    parser.add_argument("--batch-bytes", type=int, default=1_000_000,
                        help="of the backlog; smaller batches are interleaved in the WAL")
    parser.add_argument("--memory-budget", default="auto", metavar="SIZE")
    parser.add_argument("--data-limit-mib", type=int, help="RLIMIT_DATA, as with prlimit --data")
    options = parser.parse_args()
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    data_limits = resource.getrlimit(resource.RLIMIT_DATA)
    if options.data_limit_mib:  # The broker inherits the limit.
        resource.setrlimit(resource.RLIMIT_DATA, (options.data_limit_mib * MIB, data_limits[1]))
    with cluster(options.walrusd, 1, f"--memory-budget={options.memory_budget}") as brokers:
        resource.setrlimit(resource.RLIMIT_DATA, data_limits)
        broker = brokers[0]
        budget_mib = broker.metric("memory_budget_bytes") / MIB
        idle_mib = resident_mib(broker)
        progress(f"writing a backlog of {options.partitions} MB")
        for prefix in ("tail", "large"):
            create_partitions(broker, 1, prefix=prefix)
        backlog = create_partitions(broker, options.partitions, prefix="backlog")
        records = batch(os.urandom(options.batch_bytes))
        for _ in range(max(1, 1_000_000 // options.batch_bytes)):
            write_all(brokers, backlog, records)
        progress(f"{options.clients:,} slow consumers")
        rows = slow_consumers(broker, options.clients, options.partitions, budget_mib)
        progress(f"{options.clients:,} producers")
        rows += large_producers(broker, options.clients, budget_mib)
        rows += one_consumer(broker, options.clients)
        time.sleep(12)
        rows += [Row("growth 12 s after the clients left", resident_mib(broker) - idle_mib, "MiB",
                     64),
                 Row("connections closed as stalled",
                     broker.metric("memory_stalled_connections_closed_total"), "", 0)]
    return print_results([Row("memory budget", budget_mib, "MiB"), *rows], options.output)


if __name__ == "__main__":
    sys.exit(main())
