"""Record batches of which every field can be said, also wrongly."""

import struct

NONE, GZIP = 0, 1
NOBODY = (-1, -1, -1)


def crc32c_table() -> list[int]:
    table = []
    for value in range(256):
        for _ in range(8):
            value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
        table.append(value)
    return table


CRC32C = crc32c_table()


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ CRC32C[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def varint(number: int) -> bytes:
    number = number << 1 ^ number >> 63
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)


def record(number: int, after_ms: int, value: bytes | None, key: bytes | None = None) -> bytes:
    """Returns a record with these offset and timestamp deltas.  A tombstone has the value None."""
    fields = (varint(-1) if each is None else varint(len(each)) + each for each in (key, value))
    body = b"\0" + varint(after_ms) + varint(number) + b"".join(fields) + varint(0)
    return varint(len(body)) + body


def seal(records: bytes, count: int, first_ms: int, latest_ms: int,
         producer: tuple[int, int, int] = NOBODY, codec: int = NONE) -> bytes:
    """A batch whose head says so, with a CRC that is right; `producer`: id, epoch, sequence."""
    checked = struct.pack(">hiqqqhii", codec, count - 1, first_ms, latest_ms, *producer,
                          count) + records
    body = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return struct.pack(">qi", 0, len(body)) + body


def batch_at(times_ms: list[int], value: bytes = b"x",
             producer: tuple[int, int, int] = NOBODY, key: bytes | None = None) -> bytes:
    """One record for each time."""
    records = b"".join(
        record(number, time - times_ms[0], value, key) for number, time in enumerate(times_ms))
    return seal(records, len(times_ms), times_ms[0], max(times_ms), producer)
