"""A member of a consumer group that performs the classic group protocol step by step."""

import struct

from lib.kafka_wire import Answer, Wire, request, text

OFFSET_COMMIT, FIND_COORDINATOR, JOIN, HEARTBEAT, LEAVE, SYNC = 8, 10, 11, 12, 13, 14
MEMBER_ID_REQUIRED = 79
HOURS_MS = 1_800_000  # The maximum session timeout, which is longer than any test waits.


def blob(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def optional(value: str | None) -> bytes:
    return struct.pack(">h", -1) if value is None else text(value)


def subscription(topic: str) -> bytes:
    """What a consumer sends of itself: version 1, one topic, no data, no partitions yet."""
    return struct.pack(">hi", 1, 1) + text(topic) + struct.pack(">ii", -1, 0)


class Member:
    """One consumer of a group, in the protocol's own steps."""

    def __init__(self, address: str, group: str, instance: str | None = None):
        self.wire, self.group, self.instance = Wire(address), group, instance
        self.id, self.generation, self.leader = "", -1, ""

    def response(self) -> Answer:
        data = self.wire.receive()
        assert data is not None, "the broker closed the connection"
        return Answer(data)

    def last_error_code(self, api_key: int, version: int, body: bytes) -> int:
        """Sends a request whose response ends with an error code, and returns that code."""
        self.wire.send(request(api_key, version, body))
        return int.from_bytes(self.response().data[-2:], "big", signed=True)

    def ask_to_join(self, topic: str = "t", session_ms: int = HOURS_MS) -> None:
        body = (text(self.group) + struct.pack(">ii", session_ms, 60_000) + text(self.id) +
                optional(self.instance) + text("consumer") + struct.pack(">i", 1) + text("range") +
                blob(subscription(topic)))
        self.wire.send(request(JOIN, 5, body))

    def joined(self) -> int:
        """The error code of the answer, which comes when the group is complete."""
        answer = self.response()
        answer.take("i")
        error, self.generation = answer.take("h"), answer.take("i")
        answer.text()
        self.leader, self.id = answer.text() or "", answer.text() or ""
        return error

    def join(self, topic: str = "t") -> None:
        """As clients do: with the id that they are given first."""
        self.ask_to_join(topic)
        if (error := self.joined()) == MEMBER_ID_REQUIRED:
            self.ask_to_join(topic)
            error = self.joined()
        assert error == 0, error

    def who(self) -> bytes:
        return (text(self.group) + struct.pack(">i", self.generation) + text(self.id) +
                optional(self.instance))

    def sync(self, parts: dict[str, bytes] | None = None) -> bytes:
        given = b"".join(text(member) + blob(part) for member, part in (parts or {}).items())
        body = self.who() + struct.pack(">i", len(parts or {})) + given
        self.wire.send(request(SYNC, 3, body))
        answer = self.response()
        answer.take("i")
        assert (error := answer.take("h")) == 0, error
        return answer.data[answer.at + 4:]

    def heartbeat(self) -> int:
        return self.last_error_code(HEARTBEAT, 3, self.who())

    def commit(self, topic: str, offset: int) -> int:
        body = (self.who() + struct.pack(">i", 1) + text(topic) +
                struct.pack(">iiqi", 1, 0, offset, -1) + text(""))
        return self.last_error_code(OFFSET_COMMIT, 7, body)

    def leave(self, member: str | None = None, instance: str | None = None) -> int:
        """By itself, or as a tool takes out another one by its instance id."""
        body = (text(self.group) + struct.pack(">i", 1) +
                text(self.id if member is None else member) + optional(instance))
        return self.last_error_code(LEAVE, 3, body)
