"""The first and last step of every case, and the steps that concern all parts of its state."""

from differential.actions import (classic_group, consumer_group, groups, log, placement,
                                  share_group, topics, transactions)
from differential.client import GROUP_KEY, TIMEOUT_MS, Client
from lib.kafka_codec import values_of


def set_up(c: Client) -> None:
    c.call("CreateTopics", 1, Topics=[topics.new_topic(c, "main", 2)], timeoutMs=TIMEOUT_MS)
    consumer_group.set_session_timeout(c, groups.LONG_SESSION_MS)
    placement.settle(c)
    groups.description(c)  # Kafka accepts every heartbeat until its coordinator has loaded.
    c.reset_clock()


def compact(c: Client) -> None:
    transactions.end_all(c)
    log.compact(c)


def expire_records(c: Client) -> None:
    transactions.end_all(c)
    log.expire_records(c)


def idle(c: Client) -> None:
    """Waits until the producer ids, transactional ids and committed offsets have expired."""
    transactions.end_all(c)
    transactions.await_expiry(c)
    groups.await_offset_expiry(c)
    c.reset_clock()
    c.facts.add("expired")


def prepare_restart(c: Client) -> None:
    share_group.leave_all(c)
    classic_group.stabilize(c)
    c.facts.add(f"restarted while {groups.description(c, 'ConsumerGroupDescribe')['GroupState']}")


def reconnect(c: Client) -> None:
    """Continues after the runner has restarted the cluster."""
    c.disconnect()
    c.facts |= {"restarted", "leader changed", "no heartbeat since the restart"}
    placement.await_same_replicas(c)
    placement.settle(c)
    groups.description(c)
    for producer in c.producers[1:]:
        transactions.state_of(c, producer)


def read_final_state(c: Client) -> None:
    share_group.leave_all(c)
    names = sorted(c.topic_ids)
    c.call("Metadata", 1, 12, Topics=[{"Name": name} for name in names])
    c.call("DescribeConfigs", 1, 4, Resources=[
        dict(ResourceType=2, ResourceName=name, ConfigurationKeys=None) for name in names])
    for partition in sorted(c.partitions):
        start = c.list_offset(partition, log.EARLIEST)
        for isolation in (0, 1):
            c.record("Fetch", 12, *log.read(c, partition, start, 12, isolation))
        c.call("DescribeProducers", c.leader(partition),
               Topics=c.topic(partition[0], PartitionIndexes=[partition[1]]))
    for producer in c.producers[1:]:
        c.call("DescribeTransactions", transactions.coordinator(producer),
               TransactionalIds=[producer.transactional_id])
    groups.call(c, "OffsetFetch", 7, GroupId=c.group, Topics=None)
    groups.note_protocol(c)
    groups.call(c, "DescribeGroups", 6, Groups=[c.group])
    groups.call(c, "ConsumerGroupDescribe", 1, GroupIds=[c.group])


def clean_up(c: Client) -> None:
    """Deletes the topics and the group, so that a long run does not slow down."""
    c.query("DeleteTopics", 1, 5, TopicNames=list(c.topic_ids), TimeoutMs=TIMEOUT_MS)
    descriptions = [groups.description(c), groups.description(c, "ConsumerGroupDescribe")]
    members = [{"MemberId": member_id} for member_id in set(values_of(descriptions, "MemberId"))]
    c.query("LeaveGroup", (GROUP_KEY, c.group), 5, GroupId=c.group, Members=members)
    c.query("DeleteGroups", (GROUP_KEY, c.group), 2, GroupsNames=[c.group])
