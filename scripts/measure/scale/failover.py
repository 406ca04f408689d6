#!/usr/bin/env python3
"""Kills one of three brokers, and measures how soon every partition has taken a write again.

Examples:
    failover.py --partitions 10000
    failover.py --partitions 10000 --kills 10 --busy-loops 6
"""

import contextlib
import subprocess
import sys
import time

from brokers import Broker, StallWatch, argument_parser, cluster
from partitions import Partition, create_partitions, leaders, write_all
from report import Row, progress, report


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


def kill_one(brokers: list[Broker], victim: Broker,
             partitions: list[Partition]) -> tuple[float, float, float]:
    """Returns the seconds until all is written, the longest stall in ms, and the CPU seconds."""
    others = [broker for broker in brokers if broker is not victim]
    with StallWatch(others[0]) as first, StallWatch(others[1]) as second:
        cpu_s, began = sum(broker.cpu_s() for broker in others), time.monotonic()
        victim.kill()
        write_all(brokers, partitions, timeout_s=300)
        took_s = time.monotonic() - began
        cpu_s = sum(broker.cpu_s() for broker in others) - cpu_s
    return took_s, max(first.longest_ms, second.longest_ms), cpu_s


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--kills", type=int, default=1,
                        help="the first victim is not the controller; then all take turns")
    parser.add_argument("--busy-loops", type=int, default=0,
                        help="processes that compete for the CPU; no time target applies then")
    options = parser.parse_args()
    results, elections = [], 0.0
    with cluster(options.walrusd, 3) as brokers, contextlib.ExitStack() as stack:
        progress(f"creating and writing {options.partitions:,} partitions")
        partitions = create_partitions(brokers[0], options.partitions)
        write_all(brokers, partitions)
        for _ in range(options.busy_loops):
            loop = stack.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
            stack.callback(loop.kill)
        first = leaders(brokers[0], [])[0]
        for kill in range(options.kills):
            wait_until_healthy(brokers)
            victim, survivor = brokers[(first + kill) % 3], brokers[(first + kill + 1) % 3]
            was_controller = leaders(survivor, [])[0] == victim.node_id
            term = survivor.metric("raft_term")
            results.append(kill_one(brokers, victim, partitions))
            elections += 0 if was_controller else survivor.metric("raft_term") - term
            progress(f"kill {kill + 1}: writable after {results[-1][0]:.2f} s")
            if kill + 1 < options.kills:
                victim.start()
    is_quiet, is_small = options.busy_loops == 0, options.partitions <= 10_000
    took_s, stall_ms, cpu_s = (max(column) for column in zip(*results))
    return report([
        Row("all partitions written after the kill", took_s, "s",
            (1.5 if is_small else 15) if is_quiet else None),
        Row("longest stall", stall_ms, "ms", 50 if is_small else None),
        Row("CPU time of the two other brokers", cpu_s, "s"),
        Row("elections while the controller lived", elections, "", 0 if is_quiet else None),
    ], options.output)


if __name__ == "__main__":
    sys.exit(main())
