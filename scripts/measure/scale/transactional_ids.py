#!/usr/bin/env python3
"""Creates transactional ids as Flink does, and measures the longest stall in each phase.

The phases are the creation, ListTransactions, DescribeTransactions and a metrics scrape, a change
of the controller, and finally the expiration of all ids after a restart with a short
transactional_id_expiration_ms.  With --brokers 1, a restart replaces the change of the controller.

Example:
    transactional_ids.py --ids 1000000
"""

import contextlib
import sys
import time
from collections.abc import Callable

from brokers import Broker, StallWatch, argument_parser, cluster, progress
from lib.kafka_wire import Wire
from partitions import leaders
from script_results import Result as Row
from script_results import print_results
from transactions import init_ids, open_transactions

DESCRIBE_TRANSACTIONS, LIST_TRANSACTIONS = 65, 66
PREFIX = "orders-enrichment-sink"
STALL_TARGET_MS = 50


def id_name(number: int) -> str:
    return f"{PREFIX}-{number % 8}-{number // 8}"


def unsigned_varint(number: int) -> bytes:
    if number < 128:
        return bytes([number])
    return bytes([number & 127 | 128]) + unsigned_varint(number >> 7)


def wait_for(what: str, is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 1200
    while not is_done():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited 1200 s for {what}")
        time.sleep(0.05)


def find_controller(brokers: list[Broker]) -> Broker:
    """Waits until one of these brokers reports itself as the controller."""
    found: list[Broker] = []

    def look() -> bool:
        found[:] = [broker for broker in brokers if leaders(broker, [])[0] == broker.node_id]
        return bool(found)
    wait_for("a controller", look)
    return found[0]


def stall_row(phase: str, brokers: list[Broker], work: Callable[[], None]) -> Row:
    progress(phase)
    with contextlib.ExitStack() as stack:
        watches = [stack.enter_context(StallWatch(broker)) for broker in brokers]
        work()
    longest_ms = max(watch.longest_ms for watch in watches)
    return Row(f"longest stall: {phase}", longest_ms, "ms", STALL_TARGET_MS)


def create_ids(controller: Broker, count: int, open_count: int) -> None:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Wire(controller.kafka)) for _ in range(50)]
        for first in range(0, count, 500):
            names = [id_name(i) for i in range(first, min(count, first + 500))]
            opened = max(0, open_count - first)
            open_transactions(clients, names[:opened])
            init_ids(clients, names[opened:])


def inspect_ids(controller: Broker, count: int) -> None:
    """Lists all ids, describes as many as a request may name, and reads the metrics."""
    with Wire(controller.kafka) as client:
        listed = (client.ask(LIST_TRANSACTIONS, 0, b"\0\1\1\0") or b"").count(PREFIX.encode())
        assert listed == count, f"ListTransactions returned {listed} of {count} ids"
        names = [id_name(i).encode() for i in range(min(count, 100_000))]
        body = (b"\0" + unsigned_varint(len(names) + 1) +
                b"".join(bytes([len(name) + 1]) + name for name in names) + b"\0")
        response = client.ask(DESCRIBE_TRANSACTIONS, 0, body) or b""
        described = response.count(b"\6Empty") + response.count(b"\10Ongoing")
        assert described == len(names), f"{described} of {len(names)} ids were described"
    controller.get("/metrics")


def take_over(brokers: list[Broker], count: int) -> list[Row]:
    """Kills the controller, and measures until the next one has counted all ids."""
    victim = find_controller(brokers)
    others = [broker for broker in brokers if broker is not victim]
    rows: list[Row] = []

    def resume() -> None:
        if others:
            victim.kill()
        controller = find_controller(others or brokers)
        began = time.monotonic()
        with Wire(controller.kafka) as client:
            init_ids([client], [id_name(count - 1)])
        rows.append(Row("first request to the new controller", time.monotonic() - began, "s"))
        wait_for("the count of ids", lambda: controller.metric("transactional_ids") >= count)
    if not others:
        victim.kill()
        victim.start()
    return [stall_row("controller change", others or brokers, resume), *rows]


def expire_ids(brokers: list[Broker], open_count: int) -> Row:
    for broker in brokers:
        if broker.process:
            broker.kill()
    for broker in brokers:
        broker.flags += ("--transactional-id-expiration-ms=1",)
        broker.start(wait=False)
    for broker in brokers:
        broker.wait_until_ready()

    def has_expired() -> bool:
        return any(broker.metric("transactional_id_expirations_total") > 0 and
                   broker.metric("transactional_ids") <= open_count for broker in brokers)
    return stall_row("expiration", brokers, lambda: wait_for("the expiration", has_expired))


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--ids", type=int, default=1_000_000)
    parser.add_argument("--open-transactions", type=int,
                        help="how many of the ids have an open transaction (default: up to 1000)")
    parser.add_argument("--brokers", type=int, choices=(1, 3), default=3)
    options = parser.parse_args()
    count, open_count = options.ids, options.open_transactions
    if open_count is None:
        open_count = min(1000, count - 1)
    if not 0 <= open_count < count:
        parser.error("--open-transactions must be below --ids")
    with cluster(options.walrusd, options.brokers) as brokers:
        controller = find_controller(brokers)
        before_mib = controller.memory_mib()
        rows = [stall_row("creation", brokers, lambda: create_ids(controller, count, open_count))]
        rows += [
            Row("evicted ids", controller.metric("transactional_id_evictions_total"), "ids", 0),
            Row("memory per id", (controller.memory_mib() - before_mib) * 2**20 / count, "bytes"),
            stall_row("list, describe and metrics", [controller],
                      lambda: inspect_ids(controller, count)),
            *take_over(brokers, count),
            expire_ids(brokers, open_count),
        ]
    return print_results(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
