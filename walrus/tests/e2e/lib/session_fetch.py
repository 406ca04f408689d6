"""Fetch version 11, which has fetch sessions and the consumer's rack."""

import struct
from typing import NamedTuple

from lib.kafka_wire import Wire, request, text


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
        body = struct.pack(">iiiibiii", -1, wait_ms, 1, 1 << 20, 1, self.id, self.epoch, 1)
        body += text(self.topic) + struct.pack(">i", len(offsets))
        for partition, offset in offsets.items():
            body += struct.pack(">iiqqi", partition, -1, offset, -1, 1 << 20)
        self.send(request(1, 11, body + struct.pack(">i", 0) + text(self.rack)))
        self.epoch += 1

    def response(self) -> dict[int, Fetched]:
        """Returns the partitions of the next response."""
        data = self.receive() or b""
        error, self.id, topics = struct.unpack_from(">hii", data, 4)
        assert error == 0, error
        at, found = 14, {}
        for _ in range(topics):
            at += len(text(self.topic)) + 4
            for _ in range(struct.unpack_from(">i", data, at - 4)[0]):
                index, error, _, _, start, aborted = struct.unpack_from(">ihqqqi", data, at)
                at += 34 + 16 * max(aborted, 0)
                preferred, size = struct.unpack_from(">ii", data, at)
                found[index] = Fetched(error, start, preferred, data[at + 8:at + 8 + size])
                at += 8 + size
        return found

    def poll(self, offsets: dict[int, int], wait_ms: int = 0) -> dict[int, Fetched]:
        self.begin(offsets, wait_ms)
        return self.response()
