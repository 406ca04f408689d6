#!/usr/bin/env python3
"""Grows the metadata with committed offsets and transactional ids, and measures the snapshots.

The first broker takes snapshots while the state grows.  It then
restarts from its snapshot, and a second broker joins and receives that snapshot.

Example:
    snapshots.py --groups 20000 --partitions 100 --transactional-ids 500000
"""

import contextlib
import struct
import sys
import time
from collections.abc import Callable

from brokers import Broker, StallWatch, argument_parser, cluster
from lib.kafka_wire import Answer, Wire, request, text
from report import Row, progress, report

OFFSET_COMMIT, INIT_PRODUCER_ID = 8, 22
RETRIABLE_ERRORS = {14, 15, 16, 51}  # The coordinator is loading, absent, elsewhere or busy.
CONNECTIONS = 50
STALL_TARGET_MS = 50
TIMEOUT_S = 600


def commit_request(group: int, partitions: int) -> bytes:
    offsets = b"".join(struct.pack(">iqh", index, 1, 0) for index in range(partitions))
    body = (text(f"console-consumer-{group}") + struct.pack(">i", -1) + text("") +
            struct.pack(">qi", -1, 1) + text("t") + struct.pack(">i", partitions) + offsets)
    return request(OFFSET_COMMIT, 2, body)


def commit_error(answer: Answer) -> int:
    answer.take("i"), answer.text()
    errors = answer.list(lambda: (answer.take("i"), answer.take("h")))
    return max(int(error) for _, error in errors)


def init_request(number: int) -> bytes:
    return request(INIT_PRODUCER_ID, 1, text(f"checkpoint-{number}") + struct.pack(">i", 60_000))


def init_error(answer: Answer) -> int:
    answer.take("i")
    return answer.take("h")


def send_all(broker: Broker, count: int, make: Callable[[int], bytes],
             error_of: Callable[[Answer], int]) -> None:
    """Sends the requests make(0) to make(count - 1), and repeats those with a retriable error."""
    left, deadline = list(reversed(range(count))), time.monotonic() + TIMEOUT_S
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Wire(broker.kafka)) for _ in range(CONNECTIONS)]
        while left:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{len(left)} of {count} requests did not succeed")
            sent = [(client, left.pop()) for client in clients[:len(left)]]
            for client, number in sent:
                client.send(make(number))
            for client, number in sent:
                response = client.receive()
                if response is None:
                    raise ConnectionError("the broker closed the connection")
                error = error_of(Answer(response))
                if error in RETRIABLE_ERRORS:
                    left.append(number)
                elif error != 0:
                    raise RuntimeError(f"request {number} failed with error {error}")


def grow(broker: Broker, groups: int, partitions: int, ids: int) -> list[Row]:
    with Wire(broker.kafka) as client:
        error, message = client.create_topic("t", partitions)
    if error != 0:
        raise RuntimeError(f"cannot create the topic: {message}")
    progress(f"committing {groups * partitions:,} offsets and creating {ids:,} transactional ids")
    with StallWatch(broker) as watch:
        send_all(broker, groups, lambda group: commit_request(group, partitions), commit_error)
        send_all(broker, ids, init_request, init_error)
    # A scrape has a sample for each offset, so memory and CPU time are read before the first one.
    return [Row("stall while the state grows", watch.longest_ms, "ms", STALL_TARGET_MS),
            Row("CPU time while the state grows", broker.cpu_s(), "s"),
            Row("memory", broker.memory_mib(), "MiB"),
            Row("peak memory", broker.memory_mib("VmHWM"), "MiB"),
            Row("snapshots taken", broker.metric("raft_snapshots_total"), ""),
            Row("newest snapshot", broker.metric("raft_snapshot_bytes") / 2**20, "MiB"),
            Row("entries in the Raft log", broker.metric("raft_log_entries"), "")]


def join(program: str, brokers: list[Broker]) -> list[Row]:
    progress("a second broker joins")
    with StallWatch(brokers[0]) as watch:
        brokers.append(Broker(program, 2, join=brokers[0]))
    return [Row("stall while sending the snapshot", watch.longest_ms, "ms", STALL_TARGET_MS),
            Row("CPU time of the joining broker", brokers[1].cpu_s(), "s"),
            Row("of that, on its event loop", brokers[1].loop_cpu_s(), "s")]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--groups", type=int, default=20_000)
    parser.add_argument("--partitions", type=int, default=100, help="that each group commits")
    parser.add_argument("--transactional-ids", type=int, default=200_000)
    options = parser.parse_args()
    with cluster(options.walrusd, 1) as brokers:
        rows = grow(brokers[0], options.groups, options.partitions, options.transactional_ids)
        brokers[0].kill()
        brokers[0].start()
        rows.append(Row("CPU time until ready after SIGKILL", brokers[0].cpu_s(), "s", 10))
        rows += join(options.walrusd, brokers)
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
