"""The consumer group protocol (KIP-848)."""

from differential.actions import classic_group, groups
from differential.client import GROUP_RESOURCE, Client, Member, errors_of, until
from lib.kafka_codec import Message

JOIN, LEAVE, LEAVE_TEMPORARILY = 0, -1, -2  # These are special member epochs.


def set_session_timeout(c: Client, timeout_ms: int) -> None:
    c.configure(GROUP_RESOURCE, c.group, {"consumer.session.timeout.ms": timeout_ms,
                                          "consumer.heartbeat.interval.ms": 500})


def send(c: Client, member: Member, fields: Message) -> None:
    request = dict(GroupId=c.group, MemberId=member.id, MemberEpoch=member.epoch,
                   InstanceId=member.instance_id) | fields
    response = groups.call(c, "ConsumerGroupHeartbeat", None, **request)
    if errors_of(response):
        return
    c.facts.add("consumer joined")
    groups.adopt_epoch(member, response, response["MemberEpoch"])
    member.id = response["MemberId"] if member.epoch > 0 else ""
    if response["Assignment"]:
        member.assignment = response["Assignment"]["TopicPartitions"]
    if member.id:
        response["CurrentAssignment"] = member.assignment
        groups.add_targets(c, response)
    else:
        response["IsConsumerGroup"] = groups.is_consumer_group(c)
        if not response["IsConsumerGroup"]:
            c.facts |= {"downgraded", "no rejoin since the downgrade"}


def join_fields(c: Client, member: Member) -> Message:
    """Asks for the range assignor, because the uniform assignor has many correct results."""
    new_id = f"+{member.label}-{c.step}"  # It sorts before every id that a broker generates.
    return dict(MemberId=member.id or new_id, MemberEpoch=JOIN,
                RebalanceTimeoutMs=groups.LONG_SESSION_MS, ServerAssignor="range",
                SubscribedTopicNames=groups.subscription(c), TopicPartitions=[],
                RackId=c.usually(None, "rack"))


def prepare_upgrade(c: Client) -> None:
    """Completes a classic rebalance.  See "Changing `group.protocol`" in differences.md."""
    if classic_group.joined(c) and not groups.is_consumer_group(c):
        classic_group.stabilize(c)


def consumer_heartbeat(c: Client) -> None:
    member = c.pick(*c.members[2:])
    if not member.id:
        prepare_upgrade(c)
        if member.epoch != LEAVE_TEMPORARILY:
            member.instance_id = c.pick(None, None, member.label)
        return send(c, member, join_fields(c, member))
    owned = {"TopicPartitions": member.assignment}
    # See "ConsumerGroupHeartbeat" in differences.md.
    rejoin = join_fields(c, member) if not member.instance_id or c.chance(0.1) else {}
    send(c, member, c.usually(
        c.pick({}, owned, owned, owned, {"SubscribedTopicNames": groups.subscription(c)}),
        rejoin, {"MemberEpoch": groups.FAR_AHEAD}, {"MemberId": "unknown"},
        dict(owned, MemberEpoch=member.previous_epoch) if member.previous_epoch > 0 else {}))


def consumer_join_invalid(c: Client) -> None:
    prepare_upgrade(c)
    member = Member("none")
    mistakes: list[Message] = [
        {"GroupId": ""}, {"RebalanceTimeoutMs": -1}, {"SubscribedTopicNames": None},
        {"ServerAssignor": "unknown"}, {"InstanceId": ""}, {"RackId": ""}, {"MemberEpoch": -3},
        {"TopicPartitions": c.topic(c.prefix + "main", Partitions=[0])}, {"MemberEpoch": 5},
        {"MemberEpoch": LEAVE}, {"MemberEpoch": LEAVE_TEMPORARILY}]
    mistakes += [{"InstanceId": m.instance_id} for m in c.members[2:] if m.id and m.instance_id]
    send(c, member, join_fields(c, member) | c.pick(*mistakes))


def consumer_leave(c: Client) -> None:
    member = c.pick(*c.members[2:])
    if member.id:
        is_temporary = member.instance_id and c.chance(0.6)
        send(c, member, {"MemberEpoch": LEAVE_TEMPORARILY if is_temporary else LEAVE})


def expire_consumers(c: Client) -> None:
    members = [member for member in c.members[2:] if member.id]
    if not members or any(member.epoch == LEAVE_TEMPORARILY for member in c.members):
        return
    set_session_timeout(c, 3000)
    c.await_metadata()
    for member in members:
        send(c, member, {})
    until("the session timeout",
          lambda: not groups.description(c, "ConsumerGroupDescribe")["Members"])
    set_session_timeout(c, groups.LONG_SESSION_MS)
    c.await_metadata()
    for member in members:
        send(c, member, {})
        member.id, member.epoch = "", -1
