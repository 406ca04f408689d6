"""Sends the raw Kafka requests of consumer groups."""

import struct
import time
from collections.abc import Sequence

from brokers import Broker
from lib.kafka_wire import Answer, Wire, request, text

OFFSET_COMMIT, OFFSET_FETCH, JOIN_GROUP, HEARTBEAT, SYNC_GROUP = 8, 9, 11, 12, 14
DESCRIBE_GROUPS, LIST_GROUPS, DELETE_TOPICS, DELETE_GROUPS = 15, 16, 20, 42
CONSUMER_GROUP_HEARTBEAT, CONSUMER_GROUP_DESCRIBE = 68, 69


def array(items: Sequence[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


def uvarint(number: int) -> bytes:
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes(out) + bytes([number])


def compact(value: str) -> bytes:
    return uvarint(len(value) + 1) + value.encode()


def compact_array(items: Sequence[bytes]) -> bytes:
    return uvarint(len(items) + 1) + b"".join(items)


def take_uvarint(answer: Answer) -> int:
    number = shift = 0
    while (byte := answer.take("B")) > 0x7F:
        number |= (byte & 0x7F) << shift
        shift += 7
    return number | byte << shift


def take_bytes(answer: Answer, size: int) -> bytes:
    answer.at += max(size, 0)
    return answer.data[answer.at - max(size, 0):answer.at]


def receive(client: Wire) -> Answer:
    response = client.receive()
    if response is None:
        raise ConnectionError("the broker closed the connection")
    return Answer(response)


def ask(client: Wire, api: int, version: int, body: bytes) -> Answer:
    client.send(request(api, version, body))
    return receive(client)


def commit_request(group: str, topic: str, partitions: int) -> bytes:
    """Returns an OffsetCommit request of a client that is no member of the group."""
    offsets = array([struct.pack(">iqh", index, 1, 0) for index in range(partitions)])
    body = text(group) + struct.pack(">ihq", -1, 0, -1) + array([text(topic) + offsets])
    return request(OFFSET_COMMIT, 2, body)


def receive_commit(client: Wire) -> None:
    error = struct.unpack(">h", receive(client).data[-2:])[0]
    assert error == 0, f"OffsetCommit failed with error {error}"


def coordinator(brokers: list[Broker], timeout_s: float = 120) -> Broker:
    """Waits until a running broker coordinates the groups, and returns it."""
    deadline = time.monotonic() + timeout_s
    while time.monotonic() < deadline:
        for broker in (broker for broker in brokers if broker.process):
            with Wire(broker.kafka) as client:
                answer = ask(client, OFFSET_FETCH, 2, text("probe") + array([]))
                if answer.data[-2:] == b"\0\0":
                    return broker
        time.sleep(0.05)
    raise TimeoutError(f"no broker became the coordinator within {timeout_s} s")
