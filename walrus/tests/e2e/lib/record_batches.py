"""Record batches of which every field can be said, also wrongly."""

import struct

from lib.kafka_wire import crc32c, varint

NONE, GZIP = 0, 1
NOBODY = (-1, -1, -1)


def record(number: int, after_ms: int, value: bytes) -> bytes:
    """The record of that number in its batch, so long after the batch's first."""
    body = (b"\0" + varint(after_ms) + varint(number) + varint(-1) + varint(len(value)) + value +
            varint(0))
    return varint(len(body)) + body


def seal(records: bytes, count: int, first_ms: int, latest_ms: int,
         producer: tuple[int, int, int] = NOBODY, codec: int = NONE) -> bytes:
    """A batch whose head says so, with a CRC that is right; `producer`: id, epoch, sequence."""
    checked = struct.pack(">hiqqqhii", codec, count - 1, first_ms, latest_ms, *producer,
                          count) + records
    body = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return struct.pack(">qi", 0, len(body)) + body


def batch_at(times_ms: list[int], value: bytes = b"x",
             producer: tuple[int, int, int] = NOBODY) -> bytes:
    """One record for each time."""
    records = b"".join(
        record(number, time - times_ms[0], value) for number, time in enumerate(times_ms))
    return seal(records, len(times_ms), times_ms[0], max(times_ms), producer)
