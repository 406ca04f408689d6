"""Committed offsets, and the administration of groups of either protocol."""

from typing import Any

from differential.client import GROUP_KEY, Client, Member, errors_of, until
from lib.kafka_codec import Message

FAR_AHEAD = 1 << 30  # No group reaches this epoch.
LONG_SESSION_MS = 1_800_000


def call(c: Client, api: str, version: int | None = None, **request: Any) -> Message:
    return c.call(api, (GROUP_KEY, c.group), version, **request)


def description(c: Client, api: str = "DescribeGroups") -> Message:
    response = c.query(api, (GROUP_KEY, c.group), 0, Groups=[c.group], GroupIds=[c.group])
    return dict(response["Groups"][0])


def is_consumer_group(c: Client) -> bool:
    return not errors_of(description(c, "ConsumerGroupDescribe"))


def note_protocol(c: Client) -> None:
    group = description(c, "ConsumerGroupDescribe")
    if not errors_of(group):
        c.facts |= {"now: consumer group", f"now: {group['GroupState']}"}


def adopt_epoch(member: Member, response: Message, epoch: int) -> None:
    """Notes in the response whether the epoch rose, because its number differs from Kafka's."""
    response["EpochRose"] = epoch > member.epoch
    if epoch != member.epoch:
        member.previous_epoch, member.epoch = max(member.epoch, -1), epoch


def add_targets(c: Client, response: Message) -> None:
    """Adds the group's target assignment to a response that depends on it."""
    c.facts.discard("no heartbeat since the restart")
    response["Targets"] = [
        dict(MemberId=member["MemberId"], Target=[
            f"{topic['TopicName']} {index}"
            for topic in member["TargetAssignment"]["TopicPartitions"]
            for index in topic["Partitions"]])
        for member in description(c, "ConsumerGroupDescribe")["Members"]]


def subscription(c: Client) -> list[str]:
    return [c.prefix + name for name in c.pick(["main"], ["main"], ["extra", "main"], ["extra"])]


def identity(c: Client, member: Member, may_be_wrong: bool = True) -> Message:
    """Returns the fields that identify a member, under their names in all APIs."""
    member_id, epoch = member.id, member.epoch
    if may_be_wrong:
        member_id, epoch = c.usually((member_id, epoch), ("unknown", epoch),
                                     (member_id, epoch + FAR_AHEAD),
                                     (member_id, member.previous_epoch))
    return dict(GroupId=c.group, MemberId=member_id, GroupInstanceId=member.instance_id,
                GenerationId=epoch, GenerationIdOrMemberEpoch=epoch, MemberEpoch=epoch)


def some_member(c: Client) -> Member:
    """Picks a member of the group, or a client that has not joined."""
    member: Member = c.pick(Member("none"), *[member for member in c.members if member.id] * 3)
    return member


def commit_request(c: Client) -> Message:
    topic, index = c.any_partition()
    entry = dict(PartitionIndex=index,
                 CommittedOffset=c.usually(c.random.randrange(50), -1, 1 << 50),
                 CommittedLeaderEpoch=c.pick(-1, 0, 7),
                 CommittedMetadata=c.usually(c.pick("", "text"), None, "x" * 4097))
    return dict(identity(c, some_member(c)), Topics=c.topic(topic, Partitions=[entry]))


def commit_offset(c: Client) -> None:
    if not errors_of(call(c, "OffsetCommit", **commit_request(c))):
        c.facts.add("offset committed")


def fetch_offsets(c: Client) -> None:
    (topic, index), member = c.any_partition(), some_member(c)
    request = dict(GroupId=c.group, Topics=c.pick(None, c.topic(topic, PartitionIndexes=[index])))
    if not member.is_classic:
        request |= identity(c, member)
    call(c, "OffsetFetch", **request, Groups=[request], RequireStable=c.chance(0.5))


def delete_offset(c: Client) -> None:
    if description(c)["GroupState"] == "PreparingRebalance":
        c.facts.add("now: rebalancing")
    topic, index = c.any_partition()
    call(c, "OffsetDelete", GroupId=c.group,
         Topics=c.topic(topic, Partitions=[{"PartitionIndex": index}]))


def await_offset_expiry(c: Client) -> None:
    until("offset expiry", lambda: str(description(c)["GroupState"]) == "Dead", 120)


def describe_group(c: Client) -> None:
    note_protocol(c)
    call(c, c.pick("DescribeGroups", "ConsumerGroupDescribe"), Groups=[c.group], GroupIds=[c.group],
         IncludeAuthorizedOperations=c.chance(0.2))


def list_groups(c: Client) -> None:
    response = call(c, "ListGroups", StatesFilter=c.pick([], [], ["Stable"], ["empty", "Wrong"]),
                    TypesFilter=c.pick([], [], ["classic"], ["Consumer"]))
    response["Groups"] = [group for group in response["Groups"] if group["GroupId"] == c.group]


def delete_group(c: Client) -> None:
    call(c, "DeleteGroups", GroupsNames=[c.group])


def find_coordinator(c: Client) -> None:
    c.call("FindCoordinator", c.pick(*c.ports), Key=c.group, CoordinatorKeys=[c.group],
           KeyType=c.pick(0, 1))
