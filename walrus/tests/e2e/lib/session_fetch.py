"""Fetch version 11, which has fetch sessions and the consumer's rack."""

from typing import NamedTuple

from lib.kafka_wire import Wire, request


class Fetched(NamedTuple):
    error: int
    log_start_offset: int
    preferred_replica: int
    records: bytes


class Session(Wire):
    """An incremental fetch session on one topic."""

    def __init__(self, address: str, topic: str, rack: str = "") -> None:
        super().__init__(address)
        self.topic, self.rack, self.id, self.epoch = topic, rack, 0, 0

    def begin(self, offsets: dict[int, int], wait_ms: int = 0) -> None:
        """Sends a request that adds these partitions or moves their fetch offsets."""
        moved = [dict(Partition=partition, FetchOffset=offset, PartitionMaxBytes=1 << 20)
                 for partition, offset in offsets.items()]
        self.send(request("Fetch", 11, MaxWaitMs=wait_ms, MinBytes=1, MaxBytes=1 << 20,
                          IsolationLevel=1, SessionId=self.id, SessionEpoch=self.epoch,
                          Topics=[dict(Topic=self.topic, Partitions=moved)], RackId=self.rack))
        self.epoch += 1

    def fetched(self) -> dict[int, Fetched]:
        """Returns the partitions of the next response."""
        response = self.response("Fetch", 11)
        assert response["ErrorCode"] == 0, response
        self.id = response["SessionId"]
        return {each["PartitionIndex"]: Fetched(each["ErrorCode"], each["LogStartOffset"],
                                                each["PreferredReadReplica"], each["Records"])
                for topic in response["Responses"] for each in topic["Partitions"]}

    def poll(self, offsets: dict[int, int], wait_ms: int = 0) -> dict[int, Fetched]:
        self.begin(offsets, wait_ms)
        return self.fetched()
