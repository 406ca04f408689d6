"""A member of a share group that only joins and leaves."""

import contextlib
import struct
from collections.abc import Iterator

from lib.kafka_wire import Wire

SHARE_GROUP_HEARTBEAT = 76
JOINS, LEAVES = 0, -1


def compact(value: str) -> bytes:
    return bytes([len(value) + 1]) + value.encode()


@contextlib.contextmanager
def share_member(coordinator: str, group: str, topic: str, member: str = "m") -> Iterator[None]:
    def heartbeat(epoch: int) -> None:
        body = (b"\0" + compact(group) + compact(member) + struct.pack(">i", epoch) + b"\0\2" +
                compact(topic) + b"\0")
        (error,) = struct.unpack_from(">h", wire.ask(SHARE_GROUP_HEARTBEAT, 1, body) or b"", 5)
        assert error == 0, f"ShareGroupHeartbeat failed with error {error}"

    with Wire(coordinator) as wire:
        heartbeat(JOINS)
        yield
        heartbeat(LEAVES)
