#!/usr/bin/env python3
"""Measures the stalls that many consumer groups cause, and the cost of an offset commit.

Each group commits every partition of one topic.  The benchmark then lists, describes and deletes
the groups, reads their offsets and the metrics, changes the controller and deletes the topic.

Example:
    consumer_groups.py --groups 20000 --partitions 100
"""

import contextlib
import signal
import struct
import sys
import time
from collections.abc import Iterator

import group_requests as kafka
from brokers import Broker, StallWatch, argument_parser, cluster
from lib.kafka_wire import Wire, text
from partitions import create_partitions, write_all
from report import Row, progress, report

TOPIC = "offsets"
CONNECTIONS = 20


@contextlib.contextmanager
def stall_row(rows: list[Row], name: str, *brokers: Broker) -> Iterator[None]:
    progress(name)
    with contextlib.ExitStack() as stack:
        watches = [stack.enter_context(StallWatch(broker)) for broker in brokers]
        yield
    rows.append(Row(f"stall: {name}", max(watch.longest_ms for watch in watches), "ms", 50))


def commit_all(broker: Broker, groups: list[str], partitions: int) -> None:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Wire(broker.kafka)) for _ in range(CONNECTIONS)]
        for first in range(0, len(groups), CONNECTIONS):
            pairs = list(zip(clients, groups[first:first + CONNECTIONS], strict=False))
            for client, group in pairs:
                client.send(kafka.commit_request(group, TOPIC, partitions))
            for client, _ in pairs:
                kafka.receive_commit(client)


def read_all(rows: list[Row], broker: Broker, groups: list[str], partitions: int) -> None:
    with Wire(broker.kafka) as client:
        with stall_row(rows, "ListGroups", broker):
            answer = kafka.ask(client, kafka.LIST_GROUPS, 0, b"")
            assert (answer.take("h"), answer.take("i")) == (0, len(groups))
        with stall_row(rows, "DescribeGroups", broker):
            body = kafka.array([text(group) for group in groups])
            assert kafka.ask(client, kafka.DESCRIBE_GROUPS, 0, body).take("i") == len(groups)
        with stall_row(rows, "OffsetFetch of all groups and topics", broker):
            asked = kafka.compact_array([kafka.compact(group) + b"\0\0" for group in groups])
            answer = kafka.ask(client, kafka.OFFSET_FETCH, 8, b"\0" + asked + b"\0\0")
            assert len(answer.data) > 20 * len(groups) * partitions
    with stall_row(rows, "metrics", broker):
        assert broker.metric("committed_offsets") == len(groups) * partitions


def measure_groups(program: str, brokers_count: int, count: int, partitions: int) -> list[Row]:
    rows: list[Row] = []
    groups = [f"console-consumer-{number}" for number in range(count)]
    with cluster(program, brokers_count) as brokers:
        broker = kafka.coordinator(brokers)
        with Wire(broker.kafka) as client:
            assert client.create_topic(TOPIC, partitions)[0] == 0
        with stall_row(rows, "first commits", broker):
            commit_all(broker, groups, partitions)
        rows.append(Row("memory", broker.memory_mib(), "MiB"))
        read_all(rows, broker, groups, partitions)
        if others := [other for other in brokers if other is not broker]:
            with stall_row(rows, "controller change, and commits", *others):
                broker.end(signal.SIGKILL)
                broker = kafka.coordinator(others)
                commit_all(broker, groups, partitions)
        with Wire(broker.kafka) as client:
            with stall_row(rows, "DeleteGroups of half of the groups", broker):
                body = kafka.array([text(group) for group in groups[::2]])
                answer = kafka.ask(client, kafka.DELETE_GROUPS, 0, body)
                answer.take("i")
                assert set(answer.list(lambda: (answer.text(), answer.take("h"))[1])) == {0}
            with stall_row(rows, "topic deletion", broker):
                body = kafka.array([text(TOPIC)]) + struct.pack(">i", 60_000)
                assert kafka.ask(client, kafka.DELETE_TOPICS, 1, body).data[-2:] == b"\0\0"
                time.sleep(1)  # The memory of the offsets is freed in the background.
    return rows


def commit_cost_ms(broker: Broker, commits: int) -> float:
    """Returns the event loop's CPU time for one commit."""
    with Wire(broker.kafka) as client:
        began_s = broker.loop_cpu_s()
        for _ in range(commits):
            client.send(kafka.commit_request("group", TOPIC, 1))
            kafka.receive_commit(client)
        return (broker.loop_cpu_s() - began_s) * 1000 / commits


def measure_commit_cost(program: str, idle_partitions: int, commits: int) -> list[Row]:
    progress(f"commits beside {idle_partitions:,} idle partitions")
    with cluster(program, 1) as brokers:
        broker = kafka.coordinator(brokers)
        with Wire(broker.kafka) as client:
            assert client.create_topic(TOPIC)[0] == 0
        alone_ms = commit_cost_ms(broker, commits)
        write_all(brokers, create_partitions(broker, idle_partitions))
        beside_ms = commit_cost_ms(broker, commits)
    return [Row("CPU time of a commit", alone_ms, "ms"),
            Row("the same beside idle partitions", beside_ms / alone_ms, "times", 1.2)]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--groups", type=int, default=20_000)
    parser.add_argument("--partitions", type=int, default=100, help="committed by each group")
    parser.add_argument("--brokers", type=int, default=3, help="1 skips the controller change")
    parser.add_argument("--idle-partitions", type=int, default=10_000,
                        help="0 skips the measurement of a commit's cost")
    parser.add_argument("--commits", type=int, default=3_000, help="for measuring a commit's cost")
    options = parser.parse_args()
    rows = measure_groups(options.walrusd, options.brokers, options.groups, options.partitions)
    if options.idle_partitions:
        rows += measure_commit_cost(options.walrusd, options.idle_partitions, options.commits)
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
