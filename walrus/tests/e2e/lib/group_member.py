"""A member of a consumer group that performs the classic group protocol step by step."""

from lib.kafka_codec import Message
from lib.kafka_wire import KAFKA, Wire, error_code, request
from lib.partition_requests import offset_commit

MEMBER_ID_REQUIRED = 79
HOURS_MS = 1_800_000  # The maximum session timeout, which is longer than any test waits.


class Member:
    """One consumer of a group, in the protocol's own steps."""

    def __init__(self, address: str, group: str, instance: str | None = None):
        self.wire, self.group, self.instance = Wire(address), group, instance
        self.id, self.generation, self.leader = "", -1, ""

    def ask_to_join(self, topic: str = "t", session_ms: int = HOURS_MS) -> None:
        subscription = KAFKA.encode("ConsumerProtocolSubscription", 1, {"Topics": [topic]})
        self.wire.send(request(
            "JoinGroup", 5, **self.identity(), SessionTimeoutMs=session_ms,
            RebalanceTimeoutMs=60_000, ProtocolType="consumer",
            Protocols=[dict(Name="range", Metadata=b"\0\1" + subscription)]))

    def joined(self) -> int:
        """The error code of the answer, which comes when the group is complete."""
        response = self.wire.response("JoinGroup", 5)
        self.id, self.leader = response["MemberId"], response["Leader"]
        self.generation = response["GenerationId"]
        return error_code(response)

    def join(self, topic: str = "t") -> None:
        """As clients do: with the id that they are given first."""
        self.ask_to_join(topic)
        if (error := self.joined()) == MEMBER_ID_REQUIRED:
            self.ask_to_join(topic)
            error = self.joined()
        assert error == 0, error

    def identity(self) -> Message:
        return dict(GroupId=self.group, MemberId=self.id, GroupInstanceId=self.instance)

    def sync(self, parts: dict[str, bytes] | None = None) -> bytes:
        given = [dict(MemberId=member, Assignment=part) for member, part in (parts or {}).items()]
        response = self.wire.ask("SyncGroup", 3, **self.identity(), GenerationId=self.generation,
                                 Assignments=given)
        assert error_code(response) == 0, response
        return bytes(response["Assignment"])

    def heartbeat(self) -> int:
        return error_code(
            self.wire.ask("Heartbeat", 3, **self.identity(), GenerationId=self.generation))

    def commit(self, topic: str, offset: int) -> int:
        fields = offset_commit(self.group, topic, offset) | self.identity()
        return error_code(
            self.wire.ask("OffsetCommit", 7, **fields, GenerationIdOrMemberEpoch=self.generation))

    def leave(self, member: str | None = None, instance: str | None = None) -> int:
        """By itself, or as a tool takes out another one by its instance id."""
        leaving = dict(MemberId=self.id if member is None else member, GroupInstanceId=instance)
        response = self.wire.ask("LeaveGroup", 3, GroupId=self.group, Members=[leaving])
        return int(response["ErrorCode"] or error_code(response["Members"][0]))
