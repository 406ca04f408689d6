#!/usr/bin/env python3
"""Measures the CPU time of an offset commit and a transaction, alone and beside idle partitions.

Two single brokers run side by side, and only one has the idle partitions.  They are measured in
alternating rounds, so that a change in the machine's load affects both.  The results are medians of
the rounds, and include the CPU time that the idle partitions cause by themselves.  That part grows
when the machine or its disk is slow, so the net ratio subtracts what each broker uses at rest.

Examples:
    idle_partitions.py --partitions 10000
    idle_partitions.py --partitions 0 --open-transactions 50000
"""

import contextlib
import statistics
import struct
import sys
import time
from collections.abc import Callable
from pathlib import Path

from brokers import Broker, argument_parser, cluster
from lib.kafka_wire import Wire, text
from partitions import create_partitions, write_all
from report import Row, progress, report
from transactions import TransactionalProducer, open_transactions

OFFSET_COMMIT = 8


class Workload:
    """The two measured operations on one broker."""

    def __init__(self, broker: Broker):
        self.broker, self.offset, self.resting_share = broker, 0, 0.0
        partitions = create_partitions(broker, 1, prefix="busy")
        write_all([broker], partitions)
        self.topic = partitions[0][0]
        self.producer = TransactionalProducer(broker, "measured", self.topic)

    def commit_offset(self) -> None:
        self.offset += 1
        body = (text("measured") + struct.pack(">i", -1) + text("") + struct.pack(">qi", -1, 1) +
                text(self.topic) + struct.pack(">iiq", 1, 0, self.offset) + text(""))
        response = self.producer.client.ask(OFFSET_COMMIT, 2, body)
        assert response and response.endswith(b"\0\0"), f"OffsetCommit failed: {response!r}"

    def commit_transaction(self) -> None:
        self.producer.commit_one_record()

    def cpu_ns(self) -> int:
        """Returns the CPU time of all threads.  Broker.cpu_s() has a resolution of only 10 ms."""
        assert self.broker.process
        threads = Path(f"/proc/{self.broker.process.pid}/task").glob("*/schedstat")
        return sum(int(thread.read_text().split()[0]) for thread in threads)

    def cost_ms(self, operation: Callable[["Workload"], None], count: int) -> tuple[float, float]:
        """Returns the CPU time of one operation, with and without the broker's use at rest."""
        before_ns, began_ns = self.cpu_ns(), time.monotonic_ns()
        for _ in range(count):
            operation(self)
        used_ns = self.cpu_ns() - before_ns
        resting_ns = self.resting_share * (time.monotonic_ns() - began_ns)
        return used_ns / 1e6 / count, (used_ns - resting_ns) / 1e6 / count


def measure_rest(workloads: list[Workload], seconds: float) -> None:
    """Sets the share of a core that each broker uses without any request."""
    before_ns, began_ns = [workload.cpu_ns() for workload in workloads], time.monotonic_ns()
    time.sleep(seconds)
    for workload, first_ns in zip(workloads, before_ns):
        workload.resting_share = (workload.cpu_ns() - first_ns) / (time.monotonic_ns() - began_ns)


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--partitions", type=int, default=10_000,
                        help="idle partitions, each with one record (default: 10000)")
    parser.add_argument("--open-transactions", type=int, default=0,
                        help="idle open transactions beside them (default: 0)")
    parser.add_argument("--operations", type=int, default=300,
                        help="operations of each kind per round (default: 300)")
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    rows = []
    with cluster(options.walrusd, 1) as (small,), cluster(options.walrusd, 1) as (large,):
        alone, beside = Workload(small), Workload(large)
        progress(f"creating {options.partitions:,} partitions and "
                 f"{options.open_transactions:,} open transactions")
        write_all([large], create_partitions(large, options.partitions, prefix="idle"))
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(Wire(large.kafka)) for _ in range(50)]
            for first in range(0, options.open_transactions, 2000):
                last = min(first + 2000, options.open_transactions)
                open_transactions(clients, [f"open-{i}" for i in range(first, last)])
        time.sleep(5)  # The broker finishes the background work that the creation has caused.
        measure_rest([alone, beside], 15)
        rows += [Row("at rest, alone", 100 * alone.resting_share, "% CPU"),
                 Row("at rest, with the idle ones", 100 * beside.resting_share, "% CPU")]
        for name, operation in (("offset commit", Workload.commit_offset),
                                ("transaction", Workload.commit_transaction)):
            rounds = [alone.cost_ms(operation, options.operations) +
                      beside.cost_ms(operation, options.operations) for _ in range(options.rounds)]
            alone_ms, alone_net_ms, beside_ms, beside_net_ms = (
                float(statistics.median(column)) for column in zip(*rounds))
            rows += [Row(f"{name}, alone", alone_ms, "ms"),
                     Row(f"{name}, beside the idle ones", beside_ms, "ms"),
                     Row(f"{name}, ratio", beside_ms / alone_ms, "times", 1.2),
                     Row(f"{name}, net ratio", beside_net_ms / alone_net_ms, "times")]
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
