"""A share consumer and the admin requests of share groups, written and parsed on the wire."""

import struct
import uuid
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from lib.kafka_wire import Answer, Wire, text
from lib.waiting import until
from lib.walrusd_process import Walrusd

HEARTBEAT, SHARE_FETCH, SHARE_ACKNOWLEDGE = 76, 78, 79
DESCRIBE_OFFSETS, ALTER_OFFSETS, DELETE_GROUPS, FIND_COORDINATOR = 90, 91, 42, 10
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
NOT_LEADER, NON_EMPTY_GROUP, INVALID_RECORD_STATE = 6, 68, 121
COORDINATOR_ERRORS = (14, 15, 16)
Outcome = tuple[Any, ...]  # It begins with an error code.


def unsigned(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + unsigned(
        number >> 7)


def string(value: str) -> bytes:
    return unsigned(len(value.encode()) + 1) + value.encode()


def array(elements: Sequence[bytes]) -> bytes:
    return unsigned(len(elements) + 1) + b"".join(elements)


def structs(elements: Sequence[bytes]) -> bytes:
    return array([each + b"\0" for each in elements])


class Flexible(Answer):
    """Reads a response of a flexible version."""

    def length(self) -> int:
        number = shift = 0
        while (byte := self.take("B")) & 0x80:
            number, shift = number | (byte & 0x7F) << shift, shift + 7
        return (number | byte << shift) - 1

    def raw(self, size: int | None = None) -> bytes:
        size = max(self.length(), 0) if size is None else size
        self.at += size
        return self.data[self.at - size:self.at]

    def structs(self, read: Callable[[], Any]) -> Sequence[Any]:
        return [(read(), self.take("B"))[0] for _ in range(self.length())]


def call(wire: Wire, api: int, version: int, body: bytes) -> Flexible:
    response = wire.ask(api, version, b"\0" + body + b"\0")
    if response is None:
        raise ConnectionError("the broker closed the connection")
    answer = Flexible(response[1:])
    answer.take("i")  # The throttle time.
    return answer


class Group:
    """A share group.  `servers` are the brokers, of which at least one must run."""

    def __init__(self, servers: list[Walrusd], topic: str, name: str = "", **configs: str):
        self.servers, self.topic = servers, topic
        self.id = name or f"group-{uuid.uuid4().hex[:8]}"
        named = {"share.auto.offset.reset": "earliest",
                 **{name.replace("_", "."): value for name, value in configs.items()}}
        entries = b"".join(text(name) + b"\0" + text(value) for name, value in named.items())
        with self.any_broker() as wire:
            response = wire.ask(44, 0, struct.pack(">ib", 1, 32) + text(self.id) +
                                struct.pack(">i", len(named)) + entries + b"\0")
        assert response and response[8:10] == b"\0\0", response

    def any_broker(self) -> Wire:
        return Wire(next(each for each in self.servers if each.process).kafka)

    def ask_coordinator(self, ask: Callable[[Wire], Outcome]) -> Outcome:
        """Repeats `ask` until a coordinator has responded."""
        def attempt() -> Outcome | None:
            with self.any_broker() as wire:
                answer = Answer(wire.ask(FIND_COORDINATOR, 0, text(self.id)) or b"")
            if answer.take("h") != 0:
                return None
            try:
                with Wire(f"{(answer.take('i'), answer.text())[1]}:{answer.take('i')}") as wire:
                    result = ask(wire)
            except ConnectionError:
                return None
            return None if result[0] in COORDINATOR_ERRORS else result
        return until("the coordinator", attempt)

    def heartbeat(self, member: str, epoch: int) -> Outcome:
        """Returns the error code, and the id of the assigned topic."""
        def ask(wire: Wire) -> Outcome:
            answer = call(wire, HEARTBEAT, 1, string(self.id) + string(member) +
                          struct.pack(">i", epoch) + b"\0" + array([string(self.topic)]))
            error, *_ = answer.take("h"), answer.raw(), answer.raw(), answer.raw(8)
            return error, answer.raw(16) if answer.take("b") > 0 and answer.length() else b""
        return self.ask_coordinator(ask)

    def progress(self) -> tuple[int, ...]:
        """Returns the start offset and the lag of partition 0."""
        def ask(wire: Wire) -> Outcome:
            answer = call(wire, DESCRIBE_OFFSETS, 1, structs([string(self.id) + structs(
                [string(self.topic) + array([struct.pack(">i", 0)])])]))
            answer.length(), answer.raw()
            if answer.length() == 0:
                return (answer.take("h"),)
            answer.raw(), answer.raw(16), answer.length()
            _, start, _, lag, error = (answer.take(each) for each in "iqiqh")
            return error, start, lag
        return self.ask_coordinator(ask)[1:]

    def reset(self, offset: int) -> int:
        body = string(self.id) + structs([string(self.topic) +
                                          structs([struct.pack(">iq", 0, offset)])])
        return int(self.ask_coordinator(
            lambda wire: (call(wire, ALTER_OFFSETS, 0, body).take("h"),))[0])

    def delete(self) -> int:
        body = struct.pack(">i", 1) + text(self.id)
        return int(self.ask_coordinator(
            lambda wire: struct.unpack(">h", (wire.ask(DELETE_GROUPS, 0, body) or b"")[-2:]))[0])


class Member:
    """A member that reads one partition.  It sends a heartbeat only to join and to leave."""

    def __init__(self, group: Group, partition: int = 0):
        self.group, self.partition, self.id = group, partition, uuid.uuid4().hex
        self.topic_id = until("an assignment", lambda: bytes(group.heartbeat(self.id, 0)[1]))
        self.wire: Wire | None = None
        self.epoch = 0

    def disconnect(self) -> None:
        if self.wire:
            self.wire.close()
        self.wire, self.epoch = None, 0

    def leave(self) -> None:
        self.disconnect()
        self.group.heartbeat(self.id, -1)

    def head(self) -> bytes:
        self.epoch += 1
        return string(self.group.id) + string(self.id) + struct.pack(">i", self.epoch - 1)

    def topics(self, batches: Sequence[bytes] = ()) -> bytes:
        partition = struct.pack(">i", self.partition) + structs(batches)
        return structs([self.topic_id + structs([partition])])

    def fetch_body(self, records: int, wait_ms: int = 50) -> bytes:
        return (self.head() + struct.pack(">5ib?", wait_ms, 1, 1 << 20, records, records, 1, False)
                + self.topics() + array([]))

    def fetch(self, records: int = 100) -> dict[int, int]:
        """Returns the delivery counts of the acquired records, by offset."""
        def read_partition() -> Outcome:
            _, error, *_ = (answer.take("i"), answer.take("h"), answer.raw(), answer.take("h"),
                            answer.raw(), answer.raw(9), answer.raw())
            return error, answer.structs(lambda: [answer.take(each) for each in "qqh"])
        try:
            if not self.wire:
                with self.group.any_broker() as wire:
                    leader = wire.leader(self.group.topic, self.partition)
                if not leader:
                    return {}
                self.wire = Wire(leader)
            answer = call(self.wire, SHARE_FETCH, 2, self.fetch_body(records))
        except ConnectionError:
            self.disconnect()
            return {}
        error, *_ = answer.take("h"), answer.raw(), answer.take("i")
        topics = answer.structs(lambda: (answer.raw(16), answer.structs(read_partition))[1])
        partition_error, ranges = topics[0][0] if topics else (0, [])
        if error or partition_error:
            self.disconnect()
        return {offset: count for first, last, count in ranges for offset in range(first, last + 1)}

    def acquire(self, records: int) -> dict[int, int]:
        """Fetches until it has so many records."""
        found: dict[int, int] = {}

        def has_all() -> bool:
            found.update(self.fetch(records - len(found)))
            return len(found) >= records
        until(lambda: f"{records} records, of which it has {found}", has_all)
        return found

    def acknowledge_body(self, kind: int, offsets: Iterable[int]) -> bytes:
        return self.head() + struct.pack(">?", kind == RENEW) + self.topics(
            [struct.pack(">qq", each, each) + array([bytes([kind])]) for each in sorted(offsets)])

    def acknowledge(self, kind: int, *offsets: int) -> int:
        """Returns the error code."""
        assert self.wire
        answer = call(self.wire, SHARE_ACKNOWLEDGE, 2, self.acknowledge_body(kind, offsets))
        if error := answer.take("h"):
            return error
        answer.raw(), answer.take("i"), answer.length(), answer.raw(16), answer.length()
        return (answer.take("i"), answer.take("h"))[1]
