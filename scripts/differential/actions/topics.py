"""Topics and configs."""

import time

from differential.actions import placement, transactions
from differential.client import GROUP_RESOURCE, TIMEOUT_MS, TOPIC_RESOURCE, Client, errors_of
from lib.kafka_codec import Message

# Valid and invalid values.  None of them starts background work during a case.
TOPIC_CONFIGS = {
    "cleanup.policy": ["delete", "compact", "compact,delete", "delete, compact", "delete,delete"],
    "compression.gzip.level": ["-1", "0", "9", "10"],
    "compression.type": ["producer", "PRODUCER"],
    "delete.retention.ms": ["100000000", "-1"],
    "flush.messages": ["0", "1000"],
    "index.interval.bytes": ["0", "-1", "3000000000"],
    "leader.replication.throttled.replicas": ["0:1", "0:1,1:2", "0:1, 1:2", "*", "0", "-1:2"],
    "max.compaction.lag.ms": ["0", "90000000"],
    "max.message.bytes": ["200", "100000", "-1", "3000000000"],
    "message.timestamp.after.max.ms": ["1000000", "-1"],
    "message.timestamp.type": ["CreateTime", "LogAppendTime", "logappendtime"],
    "min.cleanable.dirty.ratio": ["0.25", "1", ".5", "1.5"],
    "min.compaction.lag.ms": ["80000000", "100000000", "-1"],
    "min.insync.replicas": ["1", "0"],
    "preallocate": ["false", "FALSE", "0"],
    "retention.bytes": ["-1", "-2", "1000000000"],
    "retention.ms": ["-1", "-2", "100000000", " 100000000 ", "+100000000", "1e9"],
    "segment.bytes": ["1048576", "1000", "3000000000"],
    "segment.ms": ["100000000", "0", "-1"],
    "unclean.leader.election.enable": ["true", "True"],
    "no.such.config": ["1"],
}
GROUP_CONFIGS = {
    "consumer.heartbeat.interval.ms": ["2000", "1", "20000"],
    "consumer.session.timeout.ms": ["50000", "500", "2000000"],
    "no.such.config": ["1"],
}


def some_configs(c: Client, table: dict[str, list[str]]) -> list[Message]:
    names = [c.pick(next(iter(table)), *[c.pick(*table)] * 4) for _ in range(c.pick(1, 1, 2))]
    values = [c.usually(c.pick(*table[name]), "", "", "word", None) for name in names]
    if any(", " in str(value) for value in values):
        c.facts.add("list with spaces")
    if "compact" in str(values):
        c.facts.add("compaction enabled")
    return [dict(Name=name, Value=value) for name, value in zip(names, values)]


def could_end_case(configs: list[Message]) -> bool:
    """Returns true if only one cluster might apply the configs, as differences.md describes."""
    return any(config["Name"].startswith(("segment.", "no.such."))
               or config["Value"] == "3000000000" for config in configs)


def new_topic(c: Client, name: str, partitions: int) -> Message:
    """Returns a topic with assigned replicas, so that both clusters choose the same leaders."""
    factor = c.pick(*c.ports)
    return dict(Name=c.prefix + name, NumPartitions=-1, ReplicationFactor=-1, Assignments=[
        dict(PartitionIndex=index, BrokerIds=placement.replicas(c, factor))
        for index in range(partitions)])


def settle(c: Client) -> None:
    placement.settle(c)
    if any(member.id for member in c.members):
        time.sleep(0.5)  # See "Target assignment" in differences.md.


def create_topic(c: Client) -> None:
    topic = new_topic(c, "extra", c.pick(1, 2))
    topic["Configs"] = c.pick([], some_configs(c, TOPIC_CONFIGS))
    if "topic deleted" in c.facts:  # See "Deleted topics in a transaction" in differences.md.
        transactions.end_all(c)
    validates = could_end_case(topic["Configs"])
    response = c.call("CreateTopics", 1, Topics=[topic], timeoutMs=TIMEOUT_MS,
                      validateOnly=validates)
    if not errors_of(response) and not validates:
        settle(c)


def validate_topic(c: Client) -> None:
    topic = new_topic(c, "validated", 1) | c.pick(
        {"Name": c.pick("", ".", "not valid", "x" * 250, c.prefix + "main")},
        {"Configs": some_configs(c, TOPIC_CONFIGS)},
        {"NumPartitions": 1},
        dict(Assignments=[dict(PartitionIndex=c.pick(0, 1),
                               BrokerIds=c.pick([1], [], [1, 1], [9]))]),
        dict(Assignments=[], NumPartitions=c.pick(-2, -1, 0, 3),
             ReplicationFactor=c.pick(-1, 0, 1, 1, 4)))
    c.call("CreateTopics", c.pick(*c.ports), Topics=[topic] * c.usually(1, 2),
           timeoutMs=TIMEOUT_MS, validateOnly=True)


def delete_topic(c: Client) -> None:
    name, count = c.prefix + "extra", c.usually(1, 2)
    topic = c.pick({"Name": name}, dict(Name=None, TopicId=c.topic(name)[0]["TopicId"]))
    # After a restart, Kafka can report a deleted topic's configs for a new topic of that name.
    c.query("AlterConfigs", 1, 2, Resources=[dict(ResourceType=TOPIC_RESOURCE, ResourceName=name)])
    c.call("DeleteTopics", 1, Topics=[topic] * count, TopicNames=[name] * count,
           TimeoutMs=TIMEOUT_MS)
    if name in c.topic_ids:
        c.facts.add("topic deleted")
        settle(c)


def create_partitions(c: Client) -> None:
    topic = c.any_partition()[0]
    factors = [len(state["ReplicaNodes"]) for (name, _), state in sorted(c.partitions.items())
               if name == topic] or [1]
    brokers = c.usually(placement.replicas(c, factors[0]), [], [9], [1, 1])
    if is_mixed := len(set(factors)) > 1:
        c.facts.add("now: mixed replication factors")
    validates = c.chance(0.3) or len(factors) >= 4 or is_mixed
    topics = c.topic(topic, Count=len(factors) + c.usually(1, -1, 0, 2),
                     Assignments=[{"BrokerIds": brokers}])
    response = c.call("CreatePartitions", 1, Topics=topics * c.usually(1, 2), TimeoutMs=TIMEOUT_MS,
                      ValidateOnly=validates)
    if not errors_of(response) and not validates:
        settle(c)


def some_resource(c: Client) -> tuple[Message, dict[str, list[str]]]:
    if c.chance(0.15):
        return dict(ResourceType=GROUP_RESOURCE, ResourceName=c.prefix + "idle"), GROUP_CONFIGS
    return dict(ResourceType=TOPIC_RESOURCE, ResourceName=c.any_partition()[0]), TOPIC_CONFIGS


def alter_configs(c: Client) -> None:
    resource, table = some_resource(c)
    configs = [dict(config, ConfigOperation=c.pick(0, 0, 0, 0, 1, 2, 3))
               for config in some_configs(c, table)]
    api = c.pick("AlterConfigs", "IncrementalAlterConfigs", "IncrementalAlterConfigs")
    validates = c.chance(0.4) or could_end_case(configs)
    response = c.call(api, c.pick(*c.ports), Resources=[dict(resource, Configs=configs)],
                      ValidateOnly=validates)
    if not errors_of(response) and not validates:
        c.await_metadata()
        c.call("DescribeConfigs", c.pick(*c.ports), Resources=[
            dict(resource, ConfigurationKeys=[config["Name"] for config in configs])])


def describe_configs(c: Client) -> None:
    resource, table = some_resource(c)
    keys = c.usually(c.random.sample(list(table), 2), None, [])
    c.call("DescribeConfigs", c.pick(*c.ports), Resources=[dict(resource, ConfigurationKeys=keys)],
           IncludeSynonyms=c.chance(0.3), IncludeDocumentation=c.chance(0.1))
