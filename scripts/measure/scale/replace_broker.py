#!/usr/bin/env python3
"""Replaces one of three brokers, and measures the bytes sent and another writer's latency.

The broker loses its disk, and a new broker joins.  A producer of another topic writes small records
before the new broker joins and during the repair.  Latency results need an otherwise idle machine.

Examples:
    replace_broker.py --partitions 1000 --megabytes 1000
    replace_broker.py --partitions 100 --megabytes 10 --batch-bytes 100 --segment-records 1 --stalls
    replace_broker.py --flag=--repair-rate-bytes=0
"""

import argparse
import contextlib
import json
import os
import sys
import time
from collections.abc import Callable

from brokers import Broker, StallWatch, argument_parser, cluster
from lib.kafka_wire import Wire, batch
from partitions import RECORD, Partition, create_partitions, leaders, produce, write_all
from report import Row, progress, report

WRITE_INTERVAL_S = 0.005
REQUEST_BYTES = 20_000_000


def write_until(brokers: list[Broker], partition: Partition,
                is_done: Callable[[], bool]) -> list[float]:
    """Writes until `is_done`, which is called once a second.  Returns the latencies in ms.

    The latency of a write includes its retries after a leader change.
    """
    latencies: list[float] = []
    began = None
    while not is_done():
        leader_id = leaders(brokers[0], [partition[0]])[1][partition]
        leader = next((broker for broker in brokers if broker.node_id == leader_id), brokers[0])
        round_end = time.monotonic() + 1
        with Wire(leader.kafka) as client:
            while time.monotonic() < round_end:
                began = began or time.monotonic()
                if not produce(client, [partition], RECORD):
                    break
                latencies.append((time.monotonic() - began) * 1000)
                began = None
                time.sleep(WRITE_INTERVAL_S)
    return latencies


def p99(latencies: list[float]) -> float:
    return sorted(latencies)[len(latencies) * 99 // 100]


def fill(brokers: list[Broker], options: argparse.Namespace) -> tuple[list[Partition], float]:
    """Creates and writes the partitions.  Returns them, and the megabytes that they hold."""
    configs = {"walrus.segment.records": str(options.segment_records)}
    partitions = create_partitions(brokers[0], options.partitions, configs)
    records = batch(os.urandom(options.batch_bytes))
    rounds = max(1, options.megabytes * 1_000_000 // options.batch_bytes // len(partitions))
    step = max(1, REQUEST_BYTES // len(records))
    for _ in range(rounds):
        for first in range(0, len(partitions), step):
            write_all(brokers, partitions[first:first + step], records)
    return partitions, rounds * len(partitions) * len(records) / 1e6


def totals(brokers: list[Broker]) -> tuple[float, float, float]:
    """Returns the megabytes sent, the frames dropped by a full queue, and the Raft term."""
    return (sum(broker.metric("peer_sent_bytes_total") for broker in brokers) / 1e6,
            sum(broker.metric('peer_dropped_frames_total{reason="full"}') for broker in brokers),
            brokers[0].metric("raft_term"))


def parse_options() -> argparse.Namespace:
    parser = argument_parser(__doc__)
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--megabytes", type=int, default=1000)
    parser.add_argument("--batch-bytes", type=int, default=250_000)
    parser.add_argument("--segment-records", type=int, default=1_000_000,
                        help="batches after which a segment is rolled (default: 1000000)")
    parser.add_argument("--baseline", type=float, default=10, metavar="SECONDS",
                        help="how long latency is measured before the repair (default: 10)")
    parser.add_argument("--timeout", type=float, default=600, metavar="SECONDS",
                        help="the longest time that the repair may take (default: 600)")
    parser.add_argument("--stalls", action="store_true",
                        help="also measure the longest stall of the controller's event loop")
    parser.add_argument("--flag", action="append", default=[], help="a flag for every broker")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    with cluster(options.walrusd, 3, *options.flag) as brokers, contextlib.ExitStack() as stack:
        progress(f"writing {options.megabytes:,} MB to {options.partitions:,} partitions")
        partitions, stored_mb = fill(brokers, options)
        other = create_partitions(brokers[0], 1, prefix="other")
        controller = leaders(brokers[0], [])[0]
        brokers.sort(key=lambda broker: broker.node_id != controller)
        brokers.pop().close()
        write_all(brokers, partitions + other)
        end: float = time.monotonic() + options.baseline
        baseline = write_until(brokers, other[0], lambda: time.monotonic() > end)

        progress("starting the new broker")
        before, began = totals(brokers), time.monotonic()
        stalls = stack.enter_context(StallWatch(brokers[0])) if options.stalls else None
        brokers.append(Broker(options.walrusd, 4, *options.flag, join=brokers[0]))

        def is_repaired() -> bool:
            if time.monotonic() - began > options.timeout:
                raise TimeoutError(f"the repair did not finish within {options.timeout} s")
            status = json.loads(brokers[0].get("/v1/cluster"))
            progress(f"repair: {status.get('repair')}")
            return bool(status["under_replicated_segments"] == 0)

        during = write_until(brokers, other[0], is_repaired) or baseline
        took_s = time.monotonic() - began
        stack.close()
        sent_mb, dropped, elections = (now - then for now, then in zip(totals(brokers[:2]), before))
        segments = brokers[0].metric("segments")
    # Requests and metadata outweigh the records of very small segments.
    has_large_segments = stored_mb * 1e6 / segments > 100_000
    return report([
        Row("stored on the lost broker", stored_mb, "MB"),
        Row("segments", segments, ""),
        Row("time until no segment is under-replicated", took_s, "s"),
        Row("sent by the other brokers", sent_mb, "MB",
            1.2 * stored_mb if has_large_segments else None),
        Row("frames dropped by a full queue", dropped, "", 0),
        Row("elections", elections, "", 0),
        Row("p99 of another writer before", p99(baseline), "ms"),
        Row("p99 of another writer during the repair", p99(during), "ms", 2 * p99(baseline)),
        *([Row("longest stall of the controller", stalls.longest_ms, "ms", 10)] if stalls else []),
    ], options.output)


if __name__ == "__main__":
    sys.exit(main())
