#!/usr/bin/env python3
"""Measures consumer groups in which many members subscribe to many topics.

It fills two groups with group.protocol=consumer, one by topic names and one by a pattern, and a
classic group.  It then kills the coordinator, and checks that every member keeps its partitions.

Example:
    large_group.py --members 1000 --topics 1000
"""

import contextlib
import resource
import signal
import struct
import sys
from dataclasses import dataclass, field

import group_requests as kafka
from brokers import Broker, StallWatch, argument_parser, cluster
from lib.kafka_wire import CREATE_TOPICS, Wire, request, text
from report import Row, progress, report

SESSION_MS = 600_000


@dataclass
class Consumer:
    """A member of a group with group.protocol=consumer."""

    group: str
    member_id: str
    epoch: int = 0
    owned: dict[bytes, list[int]] = field(default_factory=dict)

    def heartbeat(self, client: Wire, subscription: bytes = b"\0\0") -> bool:
        """Returns true if the member's epoch or partitions have changed."""
        owned = [topic + kafka.compact_array([struct.pack(">i", n) for n in indexes]) + b"\0"
                 for topic, indexes in self.owned.items()]
        body = (b"\0" + kafka.compact(self.group) + kafka.compact(self.member_id) +
                struct.pack(">ibbi", self.epoch, 0, 0, -1 if self.epoch else SESSION_MS) +
                subscription + b"\0" + kafka.compact_array(owned) + b"\0")
        answer = kafka.ask(client, kafka.CONSUMER_GROUP_HEARTBEAT, 1, body)
        _, _, error = answer.take("b"), answer.take("i"), answer.take("h")
        assert error == 0, f"the heartbeat of member {self.member_id} failed with error {error}"
        for _ in range(2):  # The error message and the member id.
            kafka.take_bytes(answer, kafka.take_uvarint(answer) - 1)
        before = self.epoch, self.owned
        self.epoch, _ = answer.take("i"), answer.take("i")
        if answer.take("b") > 0:
            self.owned = {}
            for _ in range(kafka.take_uvarint(answer) - 1):
                topic = kafka.take_bytes(answer, 16)
                count = kafka.take_uvarint(answer) - 1
                self.owned[topic] = [answer.take("i") for _ in range(count)]
                answer.take("b")
        return before != (self.epoch, self.owned)


def heartbeat_all(broker: Broker, members: list[Consumer]) -> int:
    """Returns the number of members that have changed."""
    with Wire(broker.kafka) as client:
        return sum(member.heartbeat(client) for member in members)


def fill_consumer_group(broker: Broker, members: list[Consumer], subscription: bytes,
                        partitions: int, earlier: list[Consumer]) -> list[Row]:
    """Joins the members.  Their heartbeats, and those of `earlier`, keep the sessions alive."""
    name, joining_s = members[0].group, 0.0
    with StallWatch(broker) as watch, Wire(broker.kafka) as client:
        for number, member in enumerate(members, 1):
            began_s = broker.loop_cpu_s()
            member.heartbeat(client, subscription)
            joining_s += broker.loop_cpu_s() - began_s
            if number % 250 == 0:
                heartbeat_all(broker, earlier + members[:number])
        while heartbeat_all(broker, members + earlier):
            pass
        body = b"\0" + kafka.compact_array([kafka.compact(name)]) + b"\0\0"
        assert b"Stable" in kafka.ask(client, kafka.CONSUMER_GROUP_DESCRIBE, 0, body).data[:100]
    owned = [(topic, index) for member in members for topic, indexes in member.owned.items()
             for index in indexes]
    assert len(owned) == len(set(owned)) == partitions, f"{len(owned)} partitions are assigned"
    began_s = broker.loop_cpu_s()
    heartbeat_all(broker, members)
    beating_s = broker.loop_cpu_s() - began_s
    return [Row(f"{name}: stall", watch.longest_ms, "ms", 50),
            Row(f"{name}: CPU time of a join", joining_s * 1000 / len(members), "ms"),
            Row(f"{name}: CPU time of a heartbeat", beating_s * 1000 / len(members), "ms")]


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def fill_classic_group(broker: Broker, count: int, topics: list[str]) -> list[bytes]:
    """Returns the group id, generation and member id of each member, as requests begin."""
    metadata = b"\0\0" + kafka.array([text(topic) for topic in topics]) + sized(b"")
    join = (text("classic") + struct.pack(">ii", SESSION_MS, SESSION_MS) + text("") +
            text("consumer") + kafka.array([text("range") + sized(metadata)]))
    members: dict[str, bytes] = {}
    leader = ""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Wire(broker.kafka)) for _ in range(count)]
        for client in clients:
            client.send(request(kafka.JOIN_GROUP, 1, join))
        for client in clients:
            answer = kafka.receive(client)
            error, generation, _ = answer.take("h"), answer.take("i"), answer.text()
            leader, member = answer.text() or "", answer.text() or ""
            assert error == 0 and (member != leader or answer.data.count(metadata) == count)
            members[member] = text("classic") + struct.pack(">i", generation) + text(member)
        assignments = kafka.array([text(member) + sized(member.encode()) for member in members])
        synced = kafka.ask(clients[0], kafka.SYNC_GROUP, 0, members[leader] + assignments)
        assert synced.take("h") == 0
        kafka.ask(clients[0], kafka.DESCRIBE_GROUPS, 0, kafka.array([text("classic")]))
    return list(members.values())


def create_topics(broker: Broker, topics: list[str], partitions: int) -> None:
    with Wire(broker.kafka) as client:
        for first in range(0, len(topics), 100):
            specs = [text(topic) + struct.pack(">ihii", partitions, -1, 0, 0)
                     for topic in topics[first:first + 100]]
            kafka.ask(client, CREATE_TOPICS, 2, kafka.array(specs) + struct.pack(">ib", 60_000, 0))


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--members", type=int, default=1000)
    parser.add_argument("--topics", type=int, default=1000)
    parser.add_argument("--partitions", type=int, default=2, help="of each topic")
    parser.add_argument("--brokers", type=int, default=3, help="with 1, the broker is restarted")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    topics = [f"inventory.public.a_table_with_a_long_name_{n:06}" for n in range(options.topics)]
    subscriptions = {"names": kafka.compact_array([kafka.compact(t) for t in topics]) + b"\0",
                     "pattern": b"\1" + kafka.compact(r"inventory\..*")}
    rows: list[Row] = []
    consumers: list[Consumer] = []
    one_rebalance = "--group-initial-rebalance-delay-ms=3000"
    with cluster(options.walrusd, options.brokers, one_rebalance) as brokers:
        create_topics(kafka.coordinator(brokers), topics, options.partitions)
        broker = kafka.coordinator(brokers)
        progress("filling the classic group")
        with StallWatch(broker) as watch:
            classic = fill_classic_group(broker, options.members, topics)
        rows.append(Row("classic: stall", watch.longest_ms, "ms", 50))
        for name, subscription in subscriptions.items():
            progress(f"filling the group that subscribes by {name}")
            members = [Consumer(name, f"member-{n:015}") for n in range(options.members)]
            rows += fill_consumer_group(broker, members, subscription,
                                        options.topics * options.partitions, consumers)
            consumers += members
        progress("killing the coordinator")
        broker.end(signal.SIGKILL)
        if options.brokers == 1:
            broker.start()
        broker = kafka.coordinator(brokers)
        with StallWatch(broker) as watch, Wire(broker.kafka) as client:
            changed = heartbeat_all(broker, consumers)
            changed += sum(kafka.ask(client, kafka.HEARTBEAT, 0, member).take("h") != 0
                           for member in classic)
        rows += [Row("next coordinator: stall", watch.longest_ms, "ms", 50),
                 Row("next coordinator: members that were disturbed", changed, "members", 0)]
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
