"""Records as few bytes that tell whether all of them are the same."""

import hashlib
import struct


def sized(data: bytes | None) -> bytes:
    """Nothing and no bytes differ."""
    return struct.pack(">i", -1) if data is None else struct.pack(">i", len(data)) + data


class RecordDigest:
    """Of a partition's records, in order."""

    def __init__(self) -> None:
        self.contents, self.rest = hashlib.sha256(), hashlib.sha256()
        self.first = self.last = -1
        self.count = 0

    def add(self, offset: int, timestamp_ms: int, key: bytes | None, value: bytes | None,
            headers: list[tuple[str, bytes | None]] | None) -> None:
        self.contents.update(sized(key) + sized(value))
        self.rest.update(struct.pack(">qq", offset, timestamp_ms))
        for name, content in headers or []:
            self.rest.update(sized(name.encode()) + sized(content))
        if self.count == 0:
            self.first = offset
        self.last = offset
        self.count += 1

    def summary(self) -> dict[str, int | str]:
        return {"count": self.count, "first": self.first, "last": self.last,
                "sha256": self.contents.hexdigest(), "sha256_rest": self.rest.hexdigest()}
