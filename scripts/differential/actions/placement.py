"""Metadata, leader changes and reassignments."""

from differential import records
from differential.actions import log
from differential.client import (BROKER_RESOURCE, TIMEOUT_MS, TOPIC_RESOURCE, Client, errors_of,
                                 until)
from differential.symbols import Partition
from lib.kafka_codec import Message


def read_partitions(c: Client) -> dict[Partition, Message]:
    names = [{"Name": c.prefix + name} for name in ("main", "extra")]
    topics = c.query("Metadata", 1, 12, Topics=names)["Topics"]
    c.topic_ids = {topic["Name"]: topic["TopicId"] for topic in topics if topic["Partitions"]}
    c.symbols.names |= {topic_id: name for name, topic_id in c.topic_ids.items()}
    return {(topic["Name"], part["PartitionIndex"]): part
            for topic in topics for part in topic["Partitions"]}


def settle(c: Client) -> None:
    """Waits until all replicas are in sync and the preferred ones lead, and starts a period."""
    def is_settled(partition: Partition, state: Message) -> bool:
        if state["LeaderId"] != state["ReplicaNodes"][0]:
            c.query("ElectLeaders", 1, 2, TimeoutMs=TIMEOUT_MS,
                    TopicPartitions=c.topic(partition[0], Partitions=[partition[1]]))
            return False
        is_in_sync = set(state["IsrNodes"]) == set(state["ReplicaNodes"])
        return is_in_sync and c.list_offset(partition) >= 0

    def are_all_settled() -> bool:
        c.partitions = read_partitions(c)
        return bool(c.partitions) and all([is_settled(*item) for item in c.partitions.items()])

    c.await_metadata()
    if not are_all_settled():
        until("preferred leaders and in-sync replicas", are_all_settled, 60)
        c.await_metadata()
    c.symbols.epochs = {partition: [*c.symbols.epochs.get(partition, []), state["LeaderEpoch"]]
                        for partition, state in c.partitions.items()}


def await_same_replicas(c: Client) -> None:
    """Waits until Walrus has undone the moves that "Replica placement" in differences.md allows."""
    def are_back() -> bool:
        now = read_partitions(c)
        return all(partition in now and now[partition]["ReplicaNodes"] == state["ReplicaNodes"]
                   and set(now[partition]["IsrNodes"]) == set(state["ReplicaNodes"])
                   for partition, state in c.partitions.items())

    c.await_metadata()
    until("the assigned replicas", are_back, 120)


def replicas(c: Client, count: int = 0) -> list[int]:
    return c.random.sample(list(c.ports), count or c.pick(*c.ports))


def alter_reassignment(c: Client, partition: Partition, brokers: list[int] | None,
                       may_change_factor: bool = True) -> Message:
    topics = c.topic(partition[0], Partitions=[dict(PartitionIndex=partition[1], Replicas=brokers)])
    return c.call("AlterPartitionReassignments", 1, TimeoutMs=TIMEOUT_MS, Topics=topics,
                  AllowReplicationFactorChange=may_change_factor)


def await_reassignment(c: Client, partition: Partition) -> None:
    topics = c.topic(partition[0], PartitionIndexes=[partition[1]])
    c.await_metadata()
    until("the reassignment", lambda: not c.query(
        "ListPartitionReassignments", 1, 0, TimeoutMs=TIMEOUT_MS, Topics=topics)["Topics"], 60)
    c.facts.add("leader changed")
    settle(c)


def reassign(c: Client) -> None:
    partition = c.any_partition()
    brokers = c.usually(replicas(c), None, [], [1, 1], [9], [-1])
    if not errors_of(alter_reassignment(c, partition, brokers, c.usually(True, False))):
        await_reassignment(c, partition)


def move_leader(c: Client) -> None:
    partition = c.partition()
    first, *others = c.partitions[partition]["ReplicaNodes"]
    if others:
        alter_reassignment(c, partition, [*others, first])
        await_reassignment(c, partition)


def throttled_reassignment(c: Client) -> None:
    """Starts a move that cannot finish, looks at it, and then cancels or releases it."""
    partition, brokers = c.partition(), replicas(c)
    original = c.partitions[partition]["ReplicaNodes"]
    if set(brokers) <= set(original):
        return
    batch = records.build([dict(Timestamp=c.timestamp(), Key=b"large", Value=bytes(4096))])
    if any(errors_of(log.send_batch(c, partition, batch)) for _ in range(6)):
        return
    throttled = "follower.replication.throttled.replicas"
    for broker in c.ports:
        c.configure(BROKER_RESOURCE, str(broker), {"follower.replication.throttled.rate": 1})
    c.configure(TOPIC_RESOURCE, partition[0], {throttled: "*"})
    c.await_metadata()
    alter_reassignment(c, partition, brokers)
    c.await_metadata()
    c.call("ListPartitionReassignments", 1, TimeoutMs=TIMEOUT_MS,
           Topics=c.topic(partition[0], PartitionIndexes=[partition[1]]))
    if cancels := c.chance(0.7):
        alter_reassignment(c, partition, None)
    c.configure(TOPIC_RESOURCE, partition[0], {throttled: None})
    await_reassignment(c, partition)
    if cancels:
        c.facts.add("now: cancelled")
        c.call("Metadata", 1, Topics=[{"Name": partition[0]}])
        alter_reassignment(c, partition, original)  # This gives both clusters the same order again.
        await_reassignment(c, partition)


def elect_leaders(c: Client) -> None:
    topic, index = c.any_partition()
    c.call("ElectLeaders", c.pick(*c.ports), ElectionType=c.pick(0, 1), TimeoutMs=TIMEOUT_MS,
           TopicPartitions=c.topic(topic, Partitions=[index]))


def metadata(c: Client) -> None:
    name, version = c.usually(c.any_partition()[0], "not valid"), c.version("Metadata")
    by_id = dict(Name=None, TopicId=c.topic(name)[0]["TopicId"])
    c.call("Metadata", c.pick(*c.ports), version,
           Topics=[by_id if c.chance(0.3) and version >= 12 else {"Name": name}],
           IncludeClusterAuthorizedOperations=c.chance(0.2),
           IncludeTopicAuthorizedOperations=c.chance(0.2))


def describe_partitions(c: Client) -> None:
    topic, index = c.any_partition()
    c.call("DescribeTopicPartitions", c.pick(*c.ports), Topics=c.topic(topic),
           ResponsePartitionLimit=c.pick(1, 2, 100),
           Cursor=c.pick(None, dict(TopicName=topic, PartitionIndex=index)))


def describe_log_dirs(c: Client) -> None:
    topic, index = c.any_partition()
    c.call("DescribeLogDirs", c.leader((topic, index)), Topics=c.topic(topic, Partitions=[index]))


def describe_cluster(c: Client) -> None:
    c.call("DescribeCluster", c.pick(*c.ports), EndpointType=c.usually(1, 2, 7),
           IncludeClusterAuthorizedOperations=c.chance(0.5), IncludeFencedBrokers=c.chance(0.5))


def api_versions(c: Client) -> None:
    response = c.call("ApiVersions", 1, ClientSoftwareName="test", ClientSoftwareVersion="1")
    for api in response["ApiKeys"]:
        api["ApiKey"] = c.protocol.api_names[api["ApiKey"]]
