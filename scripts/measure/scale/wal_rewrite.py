#!/usr/bin/env python3
"""Measures what the WAL rewrite costs under a steady load, and whether it keeps up.

  large  Produces batches of 64 KB to 16 partitions.  They need no rewrite.
  small  Produces batches of 1 KB to 1,000 partitions.  Every WAL file needs a rewrite.

One client produces as fast as it can to one broker, in durability class disk.  The small batches
run twice: with --backlog-mib as wal_rewrite_backlog_bytes, and without a limit.

Example:
    wal_rewrite.py --gigabytes 30 --backlog-mib 2048
"""

import argparse
import re
import sys
import time

from brokers import argument_parser, cluster
from lib.kafka_wire import Wire, batch
from partitions import create_partitions, produce, write_all
from report import Row, progress, report

SAMPLES = 50


def measure(options: argparse.Namespace, name: str, backlog_mib: int) -> list[Row]:
    count, size = (16, 64_000) if name == "large" else (1000, 1000)
    label = f"{name}, " + (f"backlog of {backlog_mib} MiB" if backlog_mib else "no limit")
    progress(f"{label}: writing {options.gigabytes:g} GB")
    records = batch(b"x" * size)
    flag = f"--wal-rewrite-backlog-bytes={backlog_mib << 20}"
    with cluster(options.walrusd, 1, flag) as (broker,), Wire(broker.kafka) as client:
        partitions = create_partitions(broker, count)
        write_all([broker], partitions)
        began, produced, peak_bytes = time.monotonic(), 0, 0.0
        for sample in range(1, SAMPLES + 1):
            while produced < options.gigabytes * 1e9 * sample / SAMPLES:
                assert len(produce(client, partitions, records)) == count, "a batch was rejected"
                produced += count * len(records)
            peak_bytes = max(peak_bytes, broker.metric("wal_rewrite_pending_bytes"))
        elapsed_s = time.monotonic() - began
        written = int(re.findall(r"(?m)^write_bytes: (\d+)", broker.proc("io"))[0])
    return [Row(f"{label}: throughput", produced / 1e6 / elapsed_s, "MB/s"),
            Row(f"{label}: written per byte", written / produced, "bytes",
                1.15 if name == "large" else None),
            Row(f"{label}: peak backlog", peak_bytes / 2**20, "MiB", 4 * backlog_mib or None)]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--gigabytes", type=float, default=10, help="per load (default: 10)")
    parser.add_argument("--backlog-mib", type=int, default=2048, help="default: 2048")
    options = parser.parse_args()
    loads = (("large", options.backlog_mib), ("small", options.backlog_mib), ("small", 0))
    return report([row for load in loads for row in measure(options, *load)], options.output)


if __name__ == "__main__":
    sys.exit(main())
