#!/usr/bin/env python3
"""Restarts three brokers in turn, and counts the segments that this adds to each partition.

One topic is written all the time.  Another was written once, before a first rolling restart that
is not counted: that restart seals the records, and leaves an empty open segment.

Example:
    rolling_restart.py --partitions 100 --rounds 3
"""

import contextlib
import json
import sys
import time

from brokers import Broker, argument_parser, cluster, progress
from partitions import Partition, create_partitions, write_all
from script_results import Result as Row
from script_results import print_results


def wait_until_healthy(brokers: list[Broker]) -> None:
    """Waits until any broker may be stopped, as the manual's rolling restart does."""
    deadline = time.monotonic() + 600
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            for broker in brokers:
                broker.get(f"/v1/may-stop?node={broker.node_id}")
            return
        time.sleep(0.5)
    raise TimeoutError("the cluster did not become healthy within 600 s")


def segment_counts(broker: Broker) -> dict[str, int]:
    counts: dict[str, int] = {}
    for segment in json.loads(broker.get("/v1/segments"))["segments"]:
        counts[segment["topic"]] = counts.get(segment["topic"], 0) + 1
    return counts


def write_for(brokers: list[Broker], partitions: list[Partition], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    write_all(brokers, partitions)
    while time.monotonic() < deadline:
        time.sleep(0.2)
        write_all(brokers, partitions)


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--partitions", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--settle", type=float, default=60, metavar="SECONDS",
                        help="time after each round in which leaders are balanced; it also limits "
                             "the time after each stop and start (default: 60)")
    options = parser.parse_args()
    added: dict[str, list[int]] = {"busy": [], "idle": []}
    with cluster(options.walrusd, 3) as brokers:
        busy = create_partitions(brokers[0], options.partitions, prefix="busy")
        write_all(brokers, busy + create_partitions(brokers[0], options.partitions, prefix="idle"))
        for number in range(options.rounds + 1):
            progress(f"rolling restart {number + 1} of {options.rounds + 1}")
            before = segment_counts(brokers[0])
            for broker in brokers:
                wait_until_healthy(brokers)
                broker.end()
                write_for(brokers, busy, min(2, options.settle))
                broker.start()
                write_for(brokers, busy, min(3, options.settle))
            write_for(brokers, busy, options.settle)
            for name, count in segment_counts(brokers[0]).items() if number > 0 else ():
                added[name[:4]].append(count - before[name])
    return print_results([
        Row("most segments added to a written partition", max(added["busy"]), "segments", 3),
        Row("mean of the written partitions", sum(added["busy"]) / len(added["busy"]), "segments"),
        Row("most segments added to an idle partition", max(added["idle"]), "segments", 0),
    ], options.output)


if __name__ == "__main__":
    sys.exit(main())
