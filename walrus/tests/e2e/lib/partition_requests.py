"""Kafka requests about one partition or its topic, written and parsed on the wire."""

import struct
from typing import NamedTuple

from lib.kafka_wire import FETCH, METADATA, PRODUCE, Answer, Wire, metadata, produce, text, varint

LIST_OFFSETS, DELETE_RECORDS, DESCRIBE_CONFIGS, INCREMENTAL_ALTER_CONFIGS = 2, 21, 32, 44
LATEST, EARLIEST = -1, -2
TOPIC_RESOURCE, SET_ON_TOPIC = 2, 1


class Batch(NamedTuple):
    first: int
    last: int
    records: int
    max_timestamp: int


class Replicas(NamedTuple):
    leader: int
    replicas: list[int]
    in_sync: list[int]
    offline: list[int]


def keyed_record(number: int, key: bytes, value: bytes | None) -> bytes:
    """Returns the record with offset delta `number`.  A value of None makes a tombstone."""
    stored = varint(-1) if value is None else varint(len(value)) + value
    body = b"\0" + varint(0) + varint(number) + varint(len(key)) + key + stored + varint(0)
    return varint(len(body)) + body


def partition_zero(topic: str, body: bytes) -> bytes:
    return struct.pack(">i", 1) + text(topic) + struct.pack(">ii", 1, 0) + body


def ask(client: Wire, api: int, version: int, body: bytes) -> bytes:
    response = client.ask(api, version, body)
    assert response is not None, "the broker closed the connection"
    return response


def append(client: Wire, topic: str, batch: bytes, acks: int = -1) -> tuple[int, int, int]:
    """Returns the error code, the offset and the log append time."""
    response = ask(client, PRODUCE, 3, produce(topic, batch, acks))
    error, offset, append_time = struct.unpack(">hqq", response[-22:-4])
    return error, offset, append_time


def fetch_batches(client: Wire, topic: str, offset: int, *, max_bytes: int = 1 << 20,
                  wait_ms: int = 50, committed: bool = False, replica_id: int = -1) -> list[Batch]:
    """Returns the headers of the batches in one Fetch response."""
    body = (struct.pack(">iiiib", replica_id, wait_ms, 1, 50 << 20, committed) +
            partition_zero(topic, struct.pack(">qi", offset, max_bytes)))
    response = ask(client, FETCH, 4, body)
    at = 4 + 4 + len(text(topic)) + 4 + 4
    error, _, _, aborted = struct.unpack_from(">hqqi", response, at)
    assert error == 0, f"Fetch failed with error {error}"
    at += 22 + 16 * max(aborted, 0) + 4
    batches = []
    while at < len(response):
        first, size, delta, latest, records = struct.unpack_from(">qi11xi8xq14xi", response, at)
        batches.append(Batch(first, first + delta, records, latest))
        at += 12 + size
    return batches


def list_offset(client: Wire, topic: str, timestamp: int, partition: int = 0) -> tuple[int, int]:
    """Returns the error code and the offset."""
    body = struct.pack(">ii", -1, 1) + text(topic) + struct.pack(">iiq", 1, partition, timestamp)
    error, _, offset = struct.unpack(">hqq", ask(client, LIST_OFFSETS, 1, body)[-18:])
    return error, offset


def delete_records(client: Wire, topic: str, offset: int) -> int:
    """Returns the error code."""
    body = partition_zero(topic, struct.pack(">q", offset)) + struct.pack(">i", 30_000)
    return int.from_bytes(ask(client, DELETE_RECORDS, 0, body)[-2:], "big", signed=True)


def alter_configs(client: Wire, topic: str, configs: dict[str, str]) -> int:
    """Sets the configs and returns the error code."""
    entries = b"".join(text(name) + b"\0" + text(value) for name, value in configs.items())
    body = (struct.pack(">ib", 1, TOPIC_RESOURCE) + text(topic) + struct.pack(">i", len(configs)) +
            entries + b"\0")
    return int.from_bytes(ask(client, INCREMENTAL_ALTER_CONFIGS, 0, body)[8:10], "big", signed=True)


def describe_configs(client: Wire, topic: str) -> dict[str, tuple[str | None, bool]]:
    """Returns each config's value, and whether it was set on the topic."""
    body = struct.pack(">ib", 1, TOPIC_RESOURCE) + text(topic) + struct.pack(">i?", -1, False)
    answer = Answer(ask(client, DESCRIBE_CONFIGS, 1, body))
    answer.take("i"), answer.take("i"), answer.take("h"), answer.text()
    answer.take("b"), answer.text()
    configs = {}
    for _ in range(answer.take("i")):
        name, value, _, source = answer.text(), answer.text(), answer.take("b"), answer.take("b")
        answer.take("b"), answer.take("i")
        configs[str(name)] = (value, source == SET_ON_TOPIC)
    return configs


def describe_replicas(client: Wire, topic: str) -> Replicas:
    """Returns what Metadata reports for a topic with one partition.  The lists are sorted."""
    response = ask(client, METADATA, 5, metadata(topic, may_create=False))
    answer = Answer(response[response.rindex(text(topic)) + len(text(topic)):])
    answer.take("b"), answer.take("i"), answer.take("h"), answer.take("i")
    leader = answer.take("i")
    return Replicas(leader, *(sorted(answer.list(lambda: answer.take("i"))) for _ in range(3)))
