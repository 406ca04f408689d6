"""The client that runs one case against one cluster, and records the responses."""

import random
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from differential.compare import Exchange
from differential.symbols import Partition, Symbols
from lib.kafka_codec import Message, Protocol, values_of
from lib.kafka_wire import Wire

T = TypeVar("T")
TIMEOUT_MS = 15_000
UNKNOWN_TOPIC_ID = "7" * 32
GROUP_KEY, TRANSACTION_KEY = 0, 1
TOPIC_RESOURCE, BROKER_RESOURCE, GROUP_RESOURCE = 2, 4, 32
# These errors depend on timing, and every client retries after them.
TRANSIENT = {"COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR",
             "CONCURRENT_TRANSACTIONS", "OFFSET_NOT_AVAILABLE"}


def errors_of(response: Message) -> set[str]:
    return set(values_of(response, "ErrorCode")) - {"NONE", 0}


def until(what: str, condition: Callable[[], T | None], timeout_s: float = 30) -> T:
    """Polls with a growing interval, and returns the first true result."""
    start = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - start
        if waited > timeout_s:
            raise TimeoutError(f"timed out waiting for {what}")
        time.sleep(min(0.003 + waited / 3, 1))
    return result


@dataclass
class Producer:
    transactional_id: str | None
    uses_kip_890: bool = False
    id: int = -1
    epoch: int = -1
    sequences: dict[Partition, int] = field(default_factory=dict)
    rejected_in: set[Partition] = field(default_factory=set)  # Until a new batch is accepted.
    added: set[Partition] = field(default_factory=set)  # Named in AddPartitionsToTxn.
    marked: set[Partition] = field(default_factory=set)  # Added before a transaction ended.
    sent: list[tuple[Partition, bytes]] = field(default_factory=list)


@dataclass
class Member:
    label: str
    is_classic: bool = True
    id: str = ""
    instance_id: str | None = None
    epoch: int = -1  # The generation, for a classic member.
    previous_epoch: int = -1
    topics: list[str] = field(default_factory=list)
    assignment: list[Message] = field(default_factory=list)
    session_epoch: int = 0  # These two belong to a member of a share group.
    held: set[int] = field(default_factory=set)


class Client:
    def __init__(self, protocol: Protocol, ports: dict[int, int], versions: dict[str, list[int]],
                 prefix: str) -> None:
        self.protocol, self.ports, self.versions, self.prefix = protocol, ports, versions, prefix
        self.connections: dict[int, Wire] = {}
        self.coordinators: dict[tuple[int, str], int] = {}
        self.symbols = Symbols(prefix, ports)
        self.trace: list[Exchange] = []
        self.facts: set[str] = set()
        self.step, self.random = 0, random.Random(0)
        self.step_start_s = 0.0
        self.barriers = 0
        self.base_time_ms = 0
        self.topic_ids: dict[str, str] = {}
        self.partitions: dict[Partition, Message] = {}  # Each is an element of a Metadata response.
        self.producers = [Producer(None), Producer(prefix + "old"), Producer(prefix + "new", True)]
        self.group, self.group_leader = prefix + "group", ""
        self.members = [Member("a"), Member("b"), Member("c", False), Member("d", False)]

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pick(self, *choices: Any) -> Any:
        return choices[int(self.random.random() * len(choices))]

    def usually(self, usual: Any, *unusual: Any) -> Any:
        other = self.pick(*unusual)
        return other if self.chance(0.1) else usual

    def version(self, api: str, first: int = 0, last: int = 99) -> int:
        """Picks a version that both clusters support, and prefers the newest."""
        versions = [version for version in self.versions[api] if first <= version <= last]
        return int(self.pick(versions[-1], self.pick(*versions)))

    def partition(self) -> Partition:
        """Picks an existing partition, and prefers the first, so that steps meet there."""
        partition: Partition = self.pick(min(self.partitions), self.pick(*sorted(self.partitions)))
        return partition

    def any_partition(self) -> Partition:
        topic, index = self.partition()
        chosen: Partition = self.usually((topic, index), (topic, 9), (self.prefix + "missing", 0))
        return chosen

    def topic(self, name: str, **fields: Any) -> list[Message]:
        """Returns an array with one topic, which is named in the ways of all APIs and versions."""
        return [dict(Name=name, Topic=name, TopicId=self.topic_ids.get(name, UNKNOWN_TOPIC_ID),
                     **fields)]

    def leader(self, partition: Partition) -> int:
        return int(self.partitions.get(partition, {}).get("LeaderId", 1))

    def broker(self, target: int | tuple[int, str]) -> int:
        """Returns the broker for a target, which is a broker id or the key of a coordinator."""
        if isinstance(target, int):
            return target
        if target not in self.coordinators:
            found = self.query("FindCoordinator", 1, 3, KeyType=target[0], Key=target[1])
            self.coordinators[target] = max(found["NodeId"], 1)
        return self.coordinators[target]

    def connect(self, broker: int) -> Wire:
        wire = Wire(f"127.0.0.1:{self.ports[broker]}", self.protocol)
        wire.socket.settimeout(40)
        wire.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return wire

    def query(self, api: str, target: int | tuple[int, str], version: int,
              **request: Any) -> Message:
        """Sends a request without recording it, and retries transient errors for a while."""
        deadline = time.monotonic() + 20

        def attempt() -> Message | None:
            broker = self.broker(target)
            if broker not in self.connections:
                self.connections[broker] = self.connect(broker)
            response = self.connections[broker].ask(api, version, **request)
            if errors_of(response) & TRANSIENT and time.monotonic() < deadline:
                self.coordinators.clear()
                return None
            return response
        return until(api, attempt)

    def call(self, api: str, target: int | tuple[int, str], version: int | None = None,
             **request: Any) -> Message:
        """Sends a request whose response is compared.  The default version is a random one."""
        version = self.version(api) if version is None else version
        return self.record(api, version, request, self.query(api, target, version, **request))

    def record(self, api: str, version: int, request: Message, response: Message) -> Message:
        """Adds an exchange to the trace.  The step may still amend the response."""
        facts = frozenset(self.facts)
        self.trace.append(Exchange(self.step, api, version, request, response, facts))
        return response

    def disconnect(self) -> None:
        while self.connections:
            self.connections.popitem()[1].close()

    def configure(self, kind: int, name: str, configs: dict[str, Any]) -> None:
        """Sets configs, or deletes those whose value is None.  Nothing is recorded."""
        entries = [dict(Name=key, ConfigOperation=int(value is None), Value=str(value))
                   for key, value in configs.items()]
        broker = int(name) if kind == BROKER_RESOURCE else 1
        response = self.query("IncrementalAlterConfigs", broker, 1, Resources=[
            dict(ResourceType=kind, ResourceName=name, Configs=entries)])
        if errors := errors_of(response):
            raise ValueError(f"setting {', '.join(configs)} failed with {errors.pop()}")

    def await_metadata(self) -> None:
        """Waits until every broker has applied all metadata changes so far.

        It changes a config and waits until every broker reports the change.  Kafka reports a change
        before it acts on the change, so this is done twice.
        """
        name, key = self.prefix + "barrier", "consumer.session.timeout.ms"
        resources = [dict(ResourceType=GROUP_RESOURCE, ResourceName=name, ConfigurationKeys=[key])]
        for _ in range(2):
            self.barriers += 1
            value = str(50_000 + self.barriers)
            self.configure(GROUP_RESOURCE, name, {key: value})
            for broker in self.ports:
                until("metadata to propagate", lambda: value in values_of(
                    self.query("DescribeConfigs", broker, 4, Resources=resources), "Value"))

    def list_offset(self, partition: Partition, timestamp: int = -1) -> int:
        topics = self.topic(partition[0], Partitions=[
            dict(PartitionIndex=partition[1], Timestamp=timestamp)])
        response = self.query("ListOffsets", self.leader(partition), 7, ReplicaId=-1, Topics=topics)
        return int(next(values_of(response, "Offset")))

    def reset_clock(self) -> None:
        """Makes the following records recent, but older than any timestamp that a broker sets."""
        self.base_time_ms = time.time_ns() // 1_000_000 - 100
        self.symbols.times |= {self.base_time_ms + delta: f"time {self.step}+{delta}"
                               for delta in range(50)}

    def timestamp(self) -> int:
        return self.base_time_ms + self.random.randrange(50)
