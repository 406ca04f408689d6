#!/usr/bin/env python3
"""Fills one broker with one-record segments, and measures its memory and its restarts.

The targets hold for 1,000,000 segment replicas.  They are scaled for larger numbers only, because
a broker has a fixed cost.

Example:
    segment_replicas.py --replicas 1000000
"""

import signal
import sys

from brokers import StallWatch, argument_parser, cluster
from partitions import create_partitions, write_all
from report import Row, progress, report


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--replicas", type=int, default=1_000_000)
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--ring-size", default="32MiB", help="ring_size_bytes (default: 32MiB)")
    options = parser.parse_args()
    scale = max(1, options.replicas / 1_000_000)
    flags = (f"--ring-size-bytes={options.ring_size}",
             f"--max-segment-replicas={2 * options.replicas + 10 * options.partitions}")
    with cluster(options.walrusd, 1, *flags) as brokers:
        broker = brokers[0]
        partitions = create_partitions(broker, options.partitions, {"walrus.segment.records": "1"})
        progress(f"writing {options.replicas:,} segments")
        with StallWatch(broker) as watch:
            for _ in range(options.replicas // options.partitions):
                write_all(brokers, partitions)
        rows = [Row("segment replicas", broker.metric("segment_replicas"), ""),
                Row("longest stall while writing", watch.longest_ms, "ms"),
                Row("peak memory while writing", broker.memory_mib("VmHWM"), "MiB", 1024 * scale)]
        for how in (signal.SIGKILL, signal.SIGTERM):
            broker.end(how)
            broker.start()
            write_all(brokers, partitions)
            rows += [Row(f"CPU time after {how.name}", broker.cpu_s(), "s", 10 * scale),
                     Row(f"peak memory after {how.name}", broker.memory_mib("VmHWM"), "MiB",
                         1024 * scale)]
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
