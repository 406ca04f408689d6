"""Kafka requests about one partition or its topic."""

import struct
from collections.abc import Iterable
from typing import Any, NamedTuple

from lib.kafka_codec import Message
from lib.kafka_wire import Wire, error_code, fetch, metadata, only, produce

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


def topics(topic: str, partitions: Iterable[int] = (0,), **fields: Any) -> list[Message]:
    """Returns the array of topics that most requests have.  Each partition gets the `fields`."""
    return [dict(Name=topic, Partitions=[dict(PartitionIndex=n, **fields) for n in partitions])]


def list_offsets(topic: str, timestamp: int, partition: int = 0) -> Message:
    return dict(ReplicaId=-1, Topics=topics(topic, [partition], Timestamp=timestamp))


def deletion(topic: str, offset: int) -> Message:
    return dict(Topics=topics(topic, Offset=offset), TimeoutMs=30_000)


def offset_commit(group: str | bytes, topic: str, offset: int, **fields: Any) -> Message:
    """`fields` are passed to topics()."""
    return dict(GroupId=group, Topics=topics(topic, CommittedOffset=offset, **fields))


def offset_fetch(group: str, topic: str) -> Message:
    return dict(GroupId=group, Topics=[dict(Name=topic, PartitionIndexes=[0])])


def resources(kind: int, name: str, **fields: Any) -> Message:
    """Returns the fields of a request about the configs of one resource."""
    return dict(Resources=[dict(ResourceType=kind, ResourceName=name, **fields)])


def set_quota(user: str, name: str, value: float, remove: bool = False) -> Message:
    return dict(Entries=[dict(Entity=[dict(EntityType="user", EntityName=user)],
                              Ops=[dict(Key=name, Value=value, Remove=remove)])])


def acl(resource: int, name: str, operation: int, permission: int, principal: str = "User:*",
        host: str = "*", is_filter: bool = False) -> Message:
    """Returns an ACL, or the filter that matches it."""
    fields = dict(ResourceType=resource, ResourceName=name, Principal=principal, Host=host)
    return dict({key + "Filter" * is_filter: value for key, value in fields.items()},
                Operation=operation, PermissionType=permission)


def append(client: Wire, topic: str, batch: bytes, acks: int = -1) -> tuple[int, ...]:
    """Returns the error code, the offset and the log append time."""
    response = client.ask("Produce", 3, **produce(topic, batch, acks))
    return tuple(only(response, "ErrorCode", "BaseOffset", "LogAppendTimeMs"))


def fetch_batches(client: Wire, topic: str, offset: int, *, max_bytes: int = 1 << 20,
                  wait_ms: int = 50, committed: bool = False, replica_id: int = -1) -> list[Batch]:
    """Returns the headers of the batches in one Fetch response."""
    response = client.ask("Fetch", 4, **fetch(topic, offset, max_bytes, ReplicaId=replica_id,
                                              MaxWaitMs=wait_ms, IsolationLevel=committed))
    assert error_code(response) == 0, f"Fetch failed with error {error_code(response)}"
    data, at, batches = only(response, "Records") or b"", 0, []
    while at < len(data):
        first, size, delta, latest, records = struct.unpack_from(">qi11xi8xq14xi", data, at)
        batches.append(Batch(first, first + delta, records, latest))
        at += 12 + size
    return batches


def list_offset(client: Wire, topic: str, timestamp: int, partition: int = 0) -> tuple[int, int]:
    """Returns the error code and the offset."""
    response = client.ask("ListOffsets", 1, **list_offsets(topic, timestamp, partition))
    return error_code(response), only(response, "Offset")


def delete_before(client: Wire, topic: str, offset: int) -> tuple[int, int]:
    """Returns the low watermark and the error code."""
    response = client.ask("DeleteRecords", 0, **deletion(topic, offset))
    return only(response, "LowWatermark"), error_code(response)


def delete_records(client: Wire, topic: str, offset: int) -> int:
    """Returns the error code."""
    return delete_before(client, topic, offset)[1]


def epoch_end(client: Wire, topic: str, epoch: int) -> int:
    """Returns the end offset of a leader epoch."""
    asked = [dict(Topic=topic, Partitions=[dict(Partition=0, LeaderEpoch=epoch)])]
    return int(only(client.ask("OffsetForLeaderEpoch", 2, Topics=asked), "EndOffset"))


def move_replica(client: Wire, topic: str, directory: str) -> int:
    """Asks for partition 0 to be moved to a data directory, and returns the error code."""
    moves = [dict(Path=directory, Topics=[dict(Name=topic, Partitions=[0])])]
    return error_code(client.ask("AlterReplicaLogDirs", 1, Dirs=moves))


def alter_configs(client: Wire, name: str, configs: dict[str, str], kind: int = TOPIC_RESOURCE,
                  operation: int = 0) -> int:
    """Returns the error code.  The default operation sets the configs."""
    entries = [dict(Name=key, ConfigOperation=operation, Value=configs[key]) for key in configs]
    fields = resources(kind, name, Configs=entries)
    return error_code(client.ask("IncrementalAlterConfigs", 0, **fields))


def describe_configs(client: Wire, topic: str) -> dict[str, tuple[str | None, bool]]:
    """Returns each config's value, and whether it was set on the topic."""
    fields = resources(TOPIC_RESOURCE, topic, ConfigurationKeys=None)
    return {config["Name"]: (config["Value"], config["ConfigSource"] == SET_ON_TOPIC)
            for config in only(client.ask("DescribeConfigs", 1, **fields), "Configs")}


def describe_replicas(client: Wire, topic: str) -> Replicas:
    """Returns what Metadata reports for a topic with one partition.  The lists are sorted."""
    response = client.ask("Metadata", 5, **metadata(topic, may_create=False))
    lists = only(response, "ReplicaNodes", "IsrNodes", "OfflineReplicas")
    return Replicas(only(response, "LeaderId"), *(sorted(each) for each in lists))
