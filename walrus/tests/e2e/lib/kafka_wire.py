"""A connection that sends single Kafka requests, and the fields of the most common requests."""

import socket
from collections.abc import Iterable
from typing import Any

from lib import kafka_schemas
from lib.kafka_codec import Message, Protocol, values_of
from lib.record_batches import batch_at
from lib.waiting import PATIENCE_S

KAFKA = Protocol(kafka_schemas.stored())


def request(api: str, version: int, **fields: Any) -> bytes:
    """Returns a frame for Wire.send().  The fields that are not given have Kafka's defaults."""
    return KAFKA.request(api, version, fields)


def only(response: Message, *names: str) -> Any:
    """Returns the value of a field that occurs once, at any depth.  Several names give a tuple."""
    found = [list(values_of(response, name)) for name in names]
    assert all(len(values) == 1 for values in found), f"expected one of each {names}: {response}"
    return found[0][0] if len(names) == 1 else tuple(values[0] for values in found)


def error_code(response: Message) -> int:
    return int(only(response, "ErrorCode"))


def batch(value: bytes, key: bytes | None = None) -> bytes:
    """Returns a batch of one record."""
    return batch_at([1_000], value, key=key)


def produce(topic: str | bytes, records: bytes, acks: int = -1,
            partitions: Iterable[int] = (0,)) -> Message:
    return dict(Acks=acks, TimeoutMs=30_000, TopicData=[dict(Name=topic, PartitionData=[
        dict(Index=index, Records=records) for index in partitions])])


def fetch(topic: str, offset: int, max_bytes: int = 1 << 20, partitions: Iterable[int] = (0,),
          **fields: Any) -> Message:
    """`max_bytes` is the limit for each partition."""
    return dict(MaxWaitMs=100, MinBytes=1, MaxBytes=50 << 20, Topics=[dict(Topic=topic, Partitions=[
        dict(Partition=index, FetchOffset=offset, PartitionMaxBytes=max_bytes)
        for index in partitions])]) | fields


def metadata(topic: str | bytes, may_create: bool = True) -> Message:
    return dict(Topics=[dict(Name=topic)], AllowAutoTopicCreation=may_create)


def create_topics(names: Iterable[str], partitions: int = 1, configs: dict[str, str] | None = None,
                  **fields: Any) -> Message:
    """`fields` are those of each topic."""
    entries = [dict(Name=key, Value=value) for key, value in (configs or {}).items()]
    return dict(timeoutMs=30_000, Topics=[
        dict(Name=name, NumPartitions=partitions, ReplicationFactor=-1, Configs=entries) | fields
        for name in names])


class Wire:
    """A connection to a Kafka listener."""

    def __init__(self, address: str, protocol: Protocol = KAFKA):
        host, _, port = address.rpartition(":")
        self.protocol = protocol
        self.socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self.stream = self.socket.makefile("rb")

    def __enter__(self) -> "Wire":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def receive(self) -> bytes | None:
        """Returns the next response after its correlation id, or None if the broker has closed."""
        try:
            size = int.from_bytes(self.stream.read(4), "big")
            frame = self.stream.read(size)
        except ConnectionError:
            return None
        return frame[4:] if 0 < size == len(frame) else None

    def response(self, api: str, version: int) -> Message:
        """Decodes the next response.  Raises ConnectionError if the broker has closed."""
        if (received := self.receive()) is None:
            raise ConnectionError(f"the broker closed the connection after {api} version {version}")
        return self.protocol.response(api, version, received)

    def ask(self, api: str, version: int, **fields: Any) -> Message:
        self.send(self.protocol.request(api, version, fields))
        return self.response(api, version)

    def produce(self, topic: str | bytes, records: bytes, version: int = 3) -> tuple[int, int]:
        """Returns the error code and the offset."""
        response = self.ask("Produce", version, **produce(topic, records))
        return error_code(response), only(response, "BaseOffset")

    def fetch(self, topic: str, offset: int, partition: int = 0) -> tuple[int, bytes]:
        """Returns the error code and the records."""
        response = self.ask("Fetch", 4, **fetch(topic, offset, partitions=[partition]))
        assert not only(response, "AbortedTransactions"), response
        return error_code(response), only(response, "Records") or b""

    def topic_error(self, topic: bytes, may_create: bool = True) -> int:
        """Returns the error code that Metadata has for the topic."""
        [found] = self.ask("Metadata", 4, **metadata(topic, may_create))["Topics"]
        assert found["Name"] == topic.decode(errors="backslashreplace"), found
        return int(found["ErrorCode"])

    def create_topic(self, name: str, partitions: int = 1,
                     configs: dict[str, str] | None = None) -> tuple[int, str | None]:
        """Returns the error code and the message."""
        response = self.ask("CreateTopics", 2, **create_topics([name], partitions, configs))
        return error_code(response), only(response, "ErrorMessage")

    def delete_topic(self, name: str) -> int:
        """Returns the error code."""
        return error_code(self.ask("DeleteTopics", 1, TopicNames=[name], TimeoutMs=30_000))

    def leader(self, topic: str, partition: int = 0) -> str | None:
        """Returns the address of the partition's leader, or None if it has none."""
        response = self.ask("Metadata", 4, **metadata(topic, may_create=False))
        addresses = {each["NodeId"]: "{Host}:{Port}".format(**each) for each in response["Brokers"]}
        return next((addresses.get(each["LeaderId"]) for each in only(response, "Partitions")
                     if each["PartitionIndex"] == partition), None)

    def transaction_coordinator(self, transactional_id: str) -> str | None:
        """Returns the address of the id's coordinator, or None if it has none."""
        return self.coordinator(transactional_id, key_type=1)

    def coordinator(self, group: str, key_type: int = 0) -> str | None:
        """Returns the address of the group's coordinator, or None if it has none."""
        response = self.ask("FindCoordinator", 1, Key=group, KeyType=key_type)
        return None if response["ErrorCode"] else "{Host}:{Port}".format(**response)
