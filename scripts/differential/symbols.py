"""Replaces the values that each cluster chooses freely, such as ids, with comparable symbols."""

import bisect
from typing import Any, NamedTuple

from lib.kafka_codec import NO_UUID, Message

Partition = tuple[str, int]
# An array of structs becomes a dict, keyed by the first of these fields that its elements have.
KEYS = ("Name", "Topic", "TopicId", "PartitionIndex", "Partition", "PartitionId", "Index",
        "GroupId", "MemberId", "ResourceName", "TransactionalId", "BaseOffset", "Offset",
        "FirstOffset", "ProducerId", "Key", "NodeId", "BrokerId", "ApiKey")
ORDERED_ARRAYS = {"ReplicaNodes", "Replicas", "BrokerIds"}
TIMES = {"Timestamp", "BaseTimestamp", "MaxTimestamp", "LastTimestamp", "LogAppendTimeMs",
         "TransactionStartTimeMs"}
# Only the presence of these values is compared.
ARBITRARY = {"ClusterId", "ControllerId", "SessionId", "LogDir", "TotalBytes", "UsableBytes",
             "FinalizedFeaturesEpoch"}


class Epoch(NamedTuple):
    """A leader epoch, named by the first and the last period of the case in which it was current.

    Each step that may change a leader starts a period.  Two epochs match if they share a period.
    """
    first: int
    last: int


class Symbols:
    def __init__(self, prefix: str, ports: dict[int, int]) -> None:
        self.prefix = prefix  # All topics, groups and transactional ids of the case start with it.
        self.brokers = {port: f"port of broker {broker}" for broker, port in ports.items()}
        self.names: dict[str, str] = {NO_UUID: "no id"}  # For topic ids and member ids.
        self.producers: dict[int, str] = {}
        self.times: dict[int, str] = {}  # For the timestamps that the client chose.
        self.epochs: dict[Partition, list[int]] = {}  # The leader epoch in each period.

    def epoch(self, partition: Partition, epoch: int) -> Epoch | int:
        seen = self.epochs.get((self.prefix + partition[0], partition[1]))
        if epoch < 0 or not seen:
            return epoch
        if epoch > seen[-1]:
            return Epoch(len(seen), len(seen))
        first, last = bisect.bisect_left(seen, epoch), bisect.bisect_right(seen, epoch) - 1
        return Epoch(min(first, last), max(first, last))

    def struct(self, message: Message, partition: Partition = ("", 0)) -> Message:
        result = {}
        for name, value in message.items():
            value = result[name] = self.value(name, value, partition)
            if name in ("Name", "Topic", "TopicId") and value and not partition[0]:
                partition = (value, 0)
            elif name in ("PartitionIndex", "Partition", "Index"):
                partition = (partition[0], value)
        return result

    def value(self, name: str, value: Any, partition: Partition) -> Any:
        if name in ARBITRARY and value not in (None, "", 0, -1):
            return "present"
        if isinstance(value, int):
            return value if value < 0 else self.number(name, value, partition)
        if isinstance(value, str):
            return self.names.get(value, value).replace(self.prefix, "")
        if isinstance(value, bytes):
            return value.replace(self.prefix.encode(), b"")
        if isinstance(value, dict):
            return self.struct(value, partition)
        if isinstance(value, list):
            return self.array(name, [self.value(name, item, partition) for item in value])
        return value

    def number(self, name: str, value: int, partition: Partition) -> Any:
        if name in TIMES and value > 0:
            return self.times.get(value, "the broker's time")
        if name in ("LeaderEpoch", "CurrentLeaderEpoch", "LastFetchedEpoch", "Epoch"):
            return self.epoch(partition, value)
        if name == "ProducerId":
            return self.producers.get(value, value)
        return self.brokers.get(value, value) if name == "Port" else value

    @staticmethod
    def array(name: str, items: list[Any]) -> Any:
        if items and not isinstance(items[0], dict):
            return items if name in ORDERED_ARRAYS else sorted(items)
        keyed: Message = {}
        for item in items:
            key = next((f"[{item[k]}]" for k in KEYS if item.get(k) not in (None, "")), "[]")
            while key in keyed:
                key = key[:-1] + " again]"
            keyed[key] = item
        return keyed
