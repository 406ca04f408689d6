"""A share consumer and the admin requests of share groups."""

import uuid
from collections.abc import Iterable, Sequence
from typing import Any

from lib.kafka_codec import Message, values_of
from lib.kafka_wire import Wire, error_code
from lib.partition_requests import alter_configs
from lib.waiting import until
from lib.walrusd_process import Walrusd

GROUP_RESOURCE = 32
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
NOT_LEADER, NON_EMPTY_GROUP, INVALID_RECORD_STATE = 6, 68, 121
COORDINATOR_ERRORS = {14, 15, 16}


class Group:
    """A share group.  `servers` are the brokers, of which at least one must run."""

    def __init__(self, servers: list[Walrusd], topic: str, name: str = "", **configs: str):
        self.servers, self.topic = servers, topic
        self.id = name or f"group-{uuid.uuid4().hex[:8]}"
        named = {"share.auto.offset.reset": "earliest",
                 **{name.replace("_", "."): value for name, value in configs.items()}}
        with self.any_broker() as wire:
            error = alter_configs(wire, self.id, named, GROUP_RESOURCE)
        assert error == 0, error

    def any_broker(self) -> Wire:
        return Wire(next(each for each in self.servers if each.process).kafka)

    def ask_coordinator(self, api: str, version: int, **fields: Any) -> Message:
        """Repeats a request until a coordinator has responded."""
        def attempt() -> Message | None:
            with self.any_broker() as wire:
                address = wire.coordinator(self.id)
            if not address:
                return None
            try:
                with Wire(address) as wire:
                    response = wire.ask(api, version, **fields)
            except ConnectionError:
                return None
            return None if COORDINATOR_ERRORS & set(values_of(response, "ErrorCode")) else response
        return until("the coordinator", attempt)

    def heartbeat(self, member: str, epoch: int) -> tuple[int, str]:
        """Returns the error code, and the id of the assigned topic."""
        response = self.ask_coordinator("ShareGroupHeartbeat", 1, GroupId=self.id, MemberId=member,
                                        MemberEpoch=epoch, SubscribedTopicNames=[self.topic])
        return response["ErrorCode"], next(values_of(response["Assignment"], "TopicId"), "")

    def progress(self) -> tuple[int, ...]:
        """Returns the start offset and the lag of partition 0."""
        asked = dict(GroupId=self.id, Topics=[dict(TopicName=self.topic, Partitions=[0])])
        response = self.ask_coordinator("DescribeShareGroupOffsets", 1, Groups=[asked])
        return *values_of(response, "StartOffset"), *values_of(response, "Lag")

    def reset(self, offset: int) -> int:
        moved = dict(TopicName=self.topic, Partitions=[dict(PartitionIndex=0, StartOffset=offset)])
        return int(self.ask_coordinator("AlterShareGroupOffsets", 0, GroupId=self.id,
                                        Topics=[moved])["ErrorCode"])

    def delete(self) -> int:
        return error_code(self.ask_coordinator("DeleteGroups", 0, GroupsNames=[self.id]))


class Member:
    """A member that reads one partition.  It sends a heartbeat only to join and to leave."""

    def __init__(self, group: Group, partition: int = 0):
        self.group, self.partition, self.id = group, partition, uuid.uuid4().hex
        self.topic_id = until("an assignment", lambda: group.heartbeat(self.id, 0)[1])
        self.wire: Wire | None = None
        self.epoch = 0

    def disconnect(self) -> None:
        if self.wire:
            self.wire.close()
        self.wire, self.epoch = None, 0

    def leave(self) -> None:
        self.disconnect()
        self.group.heartbeat(self.id, -1)

    def next_request(self, batches: Sequence[Message] = ()) -> Message:
        """Returns the fields that ShareFetch and ShareAcknowledge have in common."""
        self.epoch += 1
        partition = dict(PartitionIndex=self.partition, AcknowledgementBatches=batches)
        return dict(GroupId=self.group.id, MemberId=self.id, ShareSessionEpoch=self.epoch - 1,
                    Topics=[dict(TopicId=self.topic_id, Partitions=[partition])])

    def fetch_request(self, records: int, wait_ms: int = 50) -> Message:
        return dict(self.next_request(), MaxWaitMs=wait_ms, MinBytes=1, MaxBytes=1 << 20,
                    MaxRecords=records, BatchSize=records, ShareAcquireMode=1)

    def fetch(self, records: int = 100) -> dict[int, int]:
        """Returns the delivery counts of the acquired records, by offset."""
        try:
            if not self.wire:
                with self.group.any_broker() as wire:
                    leader = wire.leader(self.group.topic, self.partition)
                if not leader:
                    return {}
                self.wire = Wire(leader)
            response = self.wire.ask("ShareFetch", 2, **self.fetch_request(records))
        except ConnectionError:
            self.disconnect()
            return {}
        if any(values_of(response, "ErrorCode")):
            self.disconnect()
        return {offset: each["DeliveryCount"]
                for ranges in values_of(response, "AcquiredRecords") for each in ranges
                for offset in range(each["FirstOffset"], each["LastOffset"] + 1)}

    def acquire(self, records: int) -> dict[int, int]:
        """Fetches until it has so many records."""
        found: dict[int, int] = {}

        def has_all() -> bool:
            found.update(self.fetch(records - len(found)))
            return len(found) >= records
        until(lambda: f"{records} records, of which it has {found}", has_all)
        return found

    def acknowledge_request(self, kind: int, offsets: Iterable[int]) -> Message:
        batches = [dict(FirstOffset=each, LastOffset=each, AcknowledgeTypes=[kind])
                   for each in sorted(offsets)]
        return dict(self.next_request(batches), IsRenewAck=kind == RENEW)

    def acknowledge(self, kind: int, *offsets: int) -> int:
        """Returns the error code."""
        assert self.wire
        response = self.wire.ask("ShareAcknowledge", 2, **self.acknowledge_request(kind, offsets))
        return int(response["ErrorCode"] or error_code(response["Responses"][0]))
