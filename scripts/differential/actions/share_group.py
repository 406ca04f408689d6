"""Share groups (KIP-932).  The members read one partition, so each has one share session."""

from differential import records
from differential.actions import groups, log
from differential.client import GROUP_RESOURCE, Client, Member, errors_of, until
from differential.symbols import Partition
from lib.kafka_codec import Message, values_of

OPEN, CLOSE = 0, -1  # These are special session epochs, and the member epochs that join and leave.
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4


def queue(c: Client) -> Partition:
    return c.prefix + "main", 0


def heartbeat(c: Client, member: Member, **changes: object) -> None:
    """Waits for the first assignment, which Kafka computes in the background."""
    request = dict(GroupId=c.group, MemberId=c.prefix + member.label,
                   MemberEpoch=max(member.epoch, OPEN),
                   SubscribedTopicNames=[queue(c)[0]] if member.epoch < 1 else None) | changes
    response = groups.call(c, "ShareGroupHeartbeat", None, **request)
    has_assignment = response.pop("Assignment", None)
    if not errors_of(response):
        member.epoch = response["MemberEpoch"]

    def is_assigned() -> bool:
        later = c.query("ShareGroupHeartbeat", (0, c.group), 1, **request | dict(
            MemberEpoch=member.epoch, SubscribedTopicNames=[queue(c)[0]]))
        member.epoch = later["MemberEpoch"]
        return any(values_of(later["Assignment"], "Partitions"))
    if member.epoch > 0 and has_assignment is not None:
        until("an assignment", is_assigned)


def configure(c: Client) -> None:
    c.facts.add("share group")
    c.configure(GROUP_RESOURCE, c.group, {"share.auto.offset.reset": "earliest",
                                          "share.record.lock.duration.ms": 60_000,
                                          "share.session.timeout.ms": 60_000})
    c.await_metadata()


def joined_member(c: Client) -> Member:
    member: Member = c.pick(*c.members[:2])
    if "share group" not in c.facts:
        configure(c)
    if member.epoch < 1:
        heartbeat(c, member)
    return member


def exchange(c: Client, api: str, member: Member, batches: list[Message],
             **changes: object) -> Message:
    """Sends a request of the member's session."""
    request = dict(GroupId=c.group, MemberId=c.prefix + member.label,
                   ShareSessionEpoch=member.session_epoch, Topics=c.topic(queue(c)[0], Partitions=[
                       dict(PartitionIndex=0, AcknowledgementBatches=batches)])) | changes
    response = c.call(api, c.leader(queue(c)), 2, **request)
    if response["ErrorCode"] == "NONE":
        member.session_epoch = int(str(request["ShareSessionEpoch"])) + 1
    # A broker may report a partition that has neither records nor errors, or leave it out.
    results = [each for topic in response.pop("Responses") for each in topic["Partitions"]]
    response["Errors"] = sorted(errors_of({"Partitions": results}))
    response["Acquired"] = []
    for result in results:
        values = {record["Offset"]: record["Value"]
                  for record in records.consumed(records.parse(result.get("Records") or b""), [])}
        response["Acquired"] += [
            dict(Offset=offset, DeliveryCount=each["DeliveryCount"], Value=values[offset])
            for each in result.get("AcquiredRecords", [])
            for offset in range(each["FirstOffset"], each["LastOffset"] + 1)]
    member.held |= {each["Offset"] for each in response["Acquired"]}
    return response


def share_produce(c: Client) -> None:
    log.send_batch(c, queue(c), records.build(log.random_records(c), c.pick(0, records.GZIP)))


def share_fetch(c: Client) -> None:
    """Waits longer in a new session, because Kafka may have to load the group's state first."""
    member = joined_member(c)
    wait_ms = 5_000 if member.session_epoch == OPEN else 700
    exchange(c, "ShareFetch", member, [], MaxWaitMs=wait_ms, MaxBytes=log.MAX_BYTES,
             MaxRecords=c.pick(1, 1, 2, 4), BatchSize=500, ShareAcquireMode=1)


def share_acknowledge(c: Client) -> None:
    member = joined_member(c)
    offset = c.usually(c.pick(*sorted(member.held) or [0]), *range(8))
    kind = c.pick(ACCEPT, ACCEPT, RELEASE, RELEASE, REJECT, RENEW)
    if member.session_epoch == OPEN:
        return
    batch = dict(FirstOffset=offset, LastOffset=offset, AcknowledgeTypes=[kind])
    exchange(c, "ShareAcknowledge", member, [batch], IsRenewAck=kind == RENEW)
    if kind != RENEW:
        member.held.discard(offset)


def share_invalid(c: Client) -> None:
    member = joined_member(c)
    if member.session_epoch == OPEN or c.chance(0.3):
        return heartbeat(c, Member("none"), **c.pick(
            {"GroupId": ""}, {"MemberEpoch": -3}, {"MemberEpoch": 5}, {"RackId": ""},
            {"SubscribedTopicNames": []}))
    batch = dict(FirstOffset=5, LastOffset=5, AcknowledgeTypes=[ACCEPT])
    wrong_batch = batch | c.pick({"LastOffset": 4}, {"AcknowledgeTypes": []},
                                 {"AcknowledgeTypes": [9]}, {"AcknowledgeTypes": [RENEW]},
                                 {"LastOffset": 7, "AcknowledgeTypes": [ACCEPT, ACCEPT]})
    exchange(c, "ShareAcknowledge", member, [wrong_batch], **c.pick(
        {}, {}, {"ShareSessionEpoch": OPEN}, {"ShareSessionEpoch": 999}, {"MemberId": "unknown"}))


def leave_all(c: Client) -> None:
    """Releases the records first, because Kafka does that in the background when a session ends."""
    for member in c.members[:2] if "share group" in c.facts else []:
        if member.held:
            exchange(c, "ShareAcknowledge", member, [
                dict(FirstOffset=each, LastOffset=each, AcknowledgeTypes=[RELEASE])
                for each in sorted(member.held)])
            member.held.clear()
        if member.session_epoch != OPEN:
            exchange(c, "ShareAcknowledge", member, [], ShareSessionEpoch=CLOSE)
        if member.epoch > 0:
            heartbeat(c, member, MemberEpoch=CLOSE)


def share_describe(c: Client) -> None:
    joined_member(c)
    described = groups.call(c, "ShareGroupDescribe", None, GroupIds=[c.group])
    for member in described["Groups"][0]["Members"]:
        del member["Assignment"]  # Many assignments are correct.
    groups.call(c, "DescribeGroups", 6, Groups=[c.group])


def share_reset(c: Client) -> None:
    """Resets a group with members, or a new one, because Kafka's leader keeps an older state."""
    joined_member(c)
    if c.chance(0.7):
        leave_all(c)
        c.group += "+"
        configure(c)
    start = c.pick(*range(c.list_offset(queue(c)) + 1))
    groups.call(c, "AlterShareGroupOffsets", None, GroupId=c.group, Topics=[
        dict(TopicName=queue(c)[0], Partitions=[dict(PartitionIndex=0, StartOffset=start)])])
