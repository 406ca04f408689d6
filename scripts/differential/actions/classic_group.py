"""The classic group protocol.

A case has two classic members.  With more, Kafka's choice of a new group leader would be arbitrary.
"""

import select

from differential.actions import groups
from differential.client import GROUP_KEY, Client, Member, errors_of, until
from lib.kafka_codec import Message

SHORT_SESSION_MS = 4000


class PendingRequest:
    """A request on its own connection, because its response may wait for other members."""

    def __init__(self, c: Client, api: str, version: int, request: Message) -> None:
        self.client, self.api, self.version, self.request = c, api, version, request
        self.connection = c.connect(c.broker((GROUP_KEY, c.group)))
        self.connection.send(c.protocol.request(api, version, request))

    def has_response(self) -> bool:
        poll = select.poll()
        poll.register(self.connection.socket, select.POLLIN)
        return bool(poll.poll(0))

    def finish(self) -> Message:
        with self.connection:
            response = self.connection.response(self.api, self.version)
        return self.client.record(self.api, self.version, self.request, response)


def joined(c: Client) -> list[Member]:
    return [member for member in c.members if member.is_classic and member.id]


def join_request(c: Client, member: Member, session_ms: int = groups.LONG_SESSION_MS) -> Message:
    metadata = b"\0\1" + c.protocol.encode("ConsumerProtocolSubscription", 1,
                                           {"Topics": member.topics})
    return dict(GroupId=c.group, MemberId=member.id, GroupInstanceId=member.instance_id,
                SessionTimeoutMs=session_ms, RebalanceTimeoutMs=groups.LONG_SESSION_MS,
                ProtocolType="consumer", Protocols=[dict(Name="range", Metadata=metadata)])


def adopt(c: Client, member: Member, response: Message) -> None:
    if response["ErrorCode"] in ("NONE", "MEMBER_ID_REQUIRED"):
        member.id = response["MemberId"]
        groups.adopt_epoch(member, response, response["GenerationId"])
        c.symbols.names.setdefault(member.id, f"member {member.label} of step {c.step}")
        c.group_leader = response["Leader"] or c.group_leader
    if response["ErrorCode"] == "NONE":
        c.facts.discard("no rejoin since the downgrade")


def rebalance(c: Client, member: Member, session_ms: int = groups.LONG_SESSION_MS) -> None:
    """Sends a member's JoinGroup.  If that starts a rebalance, the other member rejoins too."""
    version = c.version("JoinGroup", 5 if member.instance_id else 1)
    others = [other for other in joined(c) if other is not member]
    if not member.id and not member.instance_id and version >= 4:
        adopt(c, member, groups.call(c, "JoinGroup", version, **join_request(c, member)))
    is_consumer_group = groups.is_consumer_group(c)
    before = {entry["MemberId"] for entry in groups.description(c)["Members"]}
    join = PendingRequest(c, "JoinGroup", version, join_request(c, member, session_ms))

    def is_waiting() -> bool:
        group = groups.description(c)
        ids = {entry["MemberId"] for entry in group["Members"]}
        return group["GroupState"] == "PreparingRebalance" and (member.id in ids or ids != before)

    if others and not is_consumer_group:
        until("JoinGroup", lambda: join.has_response() or is_waiting())
        if not join.has_response():
            other = others[0]
            groups.call(c, "Heartbeat", **groups.identity(c, other))
            c.pick(groups.describe_group, groups.list_groups, groups.fetch_offsets)(c)
            adopt(c, other, groups.call(c, "JoinGroup", c.version("JoinGroup", 5),
                                        **join_request(c, other)))
    response = join.finish()
    adopt(c, member, response)
    if is_consumer_group:
        groups.add_targets(c, response)


def join_group(c: Client) -> None:
    member = c.pick(*c.members[:2])
    if not member.id:
        member.instance_id = c.pick(None, None, "instance-" + member.label)
        if "consumer joined" in c.facts and any(not other.instance_id for other in joined(c)):
            member.instance_id = "instance-" + member.label  # See "Assignors" in differences.md.
    if member.id and member.instance_id and c.chance(0.5):
        member.id = ""  # It restarts with the same topics.  See "Static members" in differences.md.
    elif not member.topics or c.chance(0.3):
        member.topics = groups.subscription(c)
    rebalance(c, member)
    if c.chance(0.7):
        sync_group(c)


def join_invalid(c: Client) -> None:
    mistakes: list[Message] = [{"SessionTimeoutMs": c.pick(1, 1 << 30)}, {"GroupId": ""},
                               {"Protocols": []}, {"ProtocolType": ""}]
    if not groups.is_consumer_group(c):
        mistakes += [{"MemberId": "unknown"}]
    if joined(c):
        mistakes += [{"ProtocolType": "connect"}, {"Protocols": [{"Name": "other"}]}]
    groups.call(c, "JoinGroup", **join_request(c, Member("none")) | c.pick(*mistakes))


def sync_group(c: Client) -> None:
    groups.note_protocol(c)
    members, assignments = joined(c), []
    for index, member in enumerate(members):
        owned = c.topic(c.prefix + "main", Partitions=[index])
        assignments.append(dict(MemberId=member.id, Assignment=b"\0\1" + c.protocol.encode(
            "ConsumerProtocolAssignment", 1, {"AssignedPartitions": owned})))
    requests = [PendingRequest(c, "SyncGroup", c.version("SyncGroup"), dict(
        groups.identity(c, member, False), ProtocolType="consumer",
        ProtocolName="range", Assignments=assignments * (member.id == c.group_leader)))
        for member in members]
    for request in requests:
        response = request.finish()
        if encoded := response["Assignment"]:
            response["Assignment"] = dict(c.protocol.decode(
                "ConsumerProtocolAssignment", encoded[1], encoded[2:]), Version=encoded[1])


def sync_invalid(c: Client) -> None:
    mistake = c.pick({"MemberId": "unknown"}, {"GenerationId": groups.FAR_AHEAD},
                     {"ProtocolName": "other"}, {"ProtocolType": "other"},
                     {"GroupInstanceId": "unknown"}, {"ProtocolType": None})
    request = dict(groups.identity(c, c.pick(*c.members[:2]), False), ProtocolType="consumer",
                   ProtocolName="range")
    groups.call(c, "SyncGroup", 5, **request | mistake)


def heartbeat(c: Client) -> None:
    groups.note_protocol(c)
    groups.call(c, "Heartbeat", **groups.identity(c, c.pick(*joined(c) or c.members[:2])))


def leave_group(c: Client) -> None:
    member = c.pick(*c.members[:2])
    leaving = dict(MemberId=c.usually(member.id, "", "unknown"), GroupInstanceId=member.instance_id)
    if not errors_of(groups.call(c, "LeaveGroup", GroupId=c.group, MemberId=leaving["MemberId"],
                                 Members=[leaving])):
        member.id, member.epoch = "", -1


def expire_classic_member(c: Client) -> None:
    member = c.pick(*c.members[:2])
    if member.id:
        return
    member.instance_id, member.topics = c.pick(None, "silent"), groups.subscription(c)
    rebalance(c, member, SHORT_SESSION_MS)
    sync_group(c)
    until("the session timeout", lambda: all(
        entry["MemberId"] != member.id for entry in groups.description(c)["Members"]))
    groups.call(c, "Heartbeat", **groups.identity(c, member))
    member.id, member.epoch = "", -1


def stabilize(c: Client) -> None:
    """Completes a rebalance.  A coordinator does not persist the steps of a classic rebalance."""
    if joined(c):
        rebalance(c, joined(c)[0])
        sync_group(c)
