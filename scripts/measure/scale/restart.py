#!/usr/bin/env python3
"""Restarts a single broker, and measures its CPU time until every partition has taken a write.

Example:
    restart.py --partitions 10000
"""

import signal
import sys

from brokers import argument_parser, cluster
from partitions import create_partitions, write_all
from report import Row, progress, report


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--partitions", type=int, default=10_000)
    options = parser.parse_args()
    target_s = 2 * max(1, options.partitions / 10_000)
    rows = []
    with cluster(options.walrusd, 1) as brokers:
        progress(f"creating and writing {options.partitions:,} partitions")
        partitions = create_partitions(brokers[0], options.partitions)
        write_all(brokers, partitions)
        for how in (signal.SIGTERM, signal.SIGKILL):
            brokers[0].end(how)
            brokers[0].start()
            write_all(brokers, partitions)
            rows.append(Row(f"CPU time after {how.name}", brokers[0].cpu_s(), "s", target_s))
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
