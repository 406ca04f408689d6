"""Changes a Kafka or Walrus broker at random while `walrus-cli migrate` copies it."""

import random
import subprocess
import tempfile
from collections.abc import Callable
from contextlib import closing
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewPartitions, NewTopic

from lib.kafka_wire import Wire, error_code, only
from lib.partition_requests import (EARLIEST, LATEST, alter_configs, delete_records,
                                    describe_configs, list_offset, offset_commit, offset_fetch)
from lib.waiting import PATIENCE_S, until

GROUPS = ("billing", "search")


def commit(client: Wire, group: str, topic: str, offset: int, retention_ms: int = -1) -> None:
    """Commits an offset for partition 0 in a cluster of one broker."""
    client.coordinator(group)  # Makes Kafka create its offsets topic.
    fields = dict(offset_commit(group, topic, offset), RetentionTimeMs=retention_ms)
    until("the commit", lambda: error_code(client.ask("OffsetCommit", 2, **fields)) == 0)


def committed(client: Wire, group: str, topic: str) -> int:
    """Returns the group's offset for partition 0, or -1."""
    return int(only(client.ask("OffsetFetch", 1, **offset_fetch(group, topic)), "CommittedOffset"))


def delete_group(client: Wire, group: str) -> None:
    client.ask("DeleteGroups", 0, GroupsNames=[group])


def delete_topic(client: Wire, topic: str) -> None:
    client.delete_topic(topic)
    until("the deletion", lambda: client.leader(topic) is None)


def records(address: str, topic: str) -> list[str]:
    """Returns the committed records of all partitions, as an independent client reads them."""
    return sorted(subprocess.check_output(
        ["kcat", "-CqeZ", "-X", "fetch.wait.max.ms=10", "-b", address, "-t", topic,
         "-f", "%p %o %T %k %s %h\n"], text=True, timeout=PATIENCE_S).splitlines())


class ChangingSource:
    """Applies random changes to a cluster of one broker.  The seed determines the changes."""

    def __init__(self, address: str, seed: int) -> None:
        self.random = random.Random(seed)
        self.config: dict[str, Any] = {"bootstrap.servers": address, "log_level": 0}
        self.admin = AdminClient(self.config)
        self.client = Wire(address)
        self.names = [f"seed-{seed}-{letter}" for letter in "abc"]
        self.partitions: dict[str, int] = {}

    def close(self) -> None:
        self.client.close()

    def change(self) -> None:
        topic = self.random.choice(self.names)
        actions: list[Callable[[str], None]] = [
            self.produce, self.produce, self.produce, self.commit, self.commit, self.trim,
            self.widen, self.configure, self.recreate, self.delete_group]
        (self.random.choice(actions) if topic in self.partitions else self.recreate)(topic)

    def recreate(self, topic: str) -> None:
        if topic in self.partitions:
            delete_topic(self.client, topic)
        self.partitions[topic] = self.random.randint(1, 3)
        wanted = [NewTopic(topic, self.partitions[topic], 1)]
        until("the topic", lambda: not self.admin.create_topics(wanted)[topic].exception())
        until("its leader", lambda: list_offset(self.client, topic, LATEST) == (0, 0))
        self.produce(topic)

    def produce(self, topic: str) -> None:
        outcome = self.random.choice(["plain"] * 4 + ["commit", "abort"])
        config = {"compression.type": self.random.choice(["none", "gzip", "snappy", "lz4", "zstd"])}
        if outcome != "plain":
            config["transactional.id"] = topic
        producer = Producer(self.config | config)
        until("all partitions", lambda: self.partitions[topic] ==
              len(producer.list_topics(topic, PATIENCE_S).topics[topic].partitions))
        if outcome != "plain":
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
        for _ in range(self.random.randint(1, 500)):
            producer.produce(topic, str(self.random.random()), str(self.random.randrange(50)),
                             self.random.randrange(self.partitions[topic]))
        assert producer.flush(PATIENCE_S) == 0
        if outcome != "plain":
            getattr(producer, f"{outcome}_transaction")(PATIENCE_S)

    def any_offset(self, topic: str) -> int:
        start, end = (list_offset(self.client, topic, edge)[1] for edge in (EARLIEST, LATEST))
        return start + round((end - start) * self.random.random())

    def commit(self, topic: str) -> None:
        commit(self.client, self.random.choice(GROUPS), topic, self.any_offset(topic))

    def delete_group(self, _: str) -> None:
        delete_group(self.client, self.random.choice(GROUPS))

    def trim(self, topic: str) -> None:
        delete_records(self.client, topic, self.any_offset(topic))

    def widen(self, topic: str) -> None:
        self.partitions[topic] += 1
        self.admin.create_partitions([NewPartitions(topic, self.partitions[topic])])[topic].result()

    def configure(self, topic: str) -> None:
        name, values = self.random.choice([
            ("retention.ms", ["-1", "86400000"]), ("retention.bytes", ["-1", "1000000000"]),
            ("message.timestamp.type", ["CreateTime", "LogAppendTime"])])
        assert alter_configs(self.client, topic, {name: self.random.choice(values)}) == 0


def topic_state(address: str, topic: str) -> dict[str, object]:
    with Wire(address) as client:
        configs = describe_configs(client, topic)
        return {"records": records(address, topic),
                "offsets": [list_offset(client, topic, edge) for edge in (EARLIEST, LATEST)],
                "commits": [committed(client, group, topic) for group in GROUPS],
                "configs": [configs[name][0] for name in
                            ("retention.ms", "retention.bytes", "message.timestamp.type")]}


def migrate_changing_source(cli: str, source: str, target: str, seed: int, rounds: int) -> None:
    """Raises AssertionError unless the clusters agree after a cut-over, and after its repetition.

    Each round changes the source while the copy runs, kills the copy, and changes the source again.
    """
    print(f"seed {seed}", flush=True)
    command = [cli, "--kafka", target, "-o", "json", "migrate", "--from", source]
    with closing(ChangingSource(source, seed)) as changes, tempfile.TemporaryFile("w+") as log:
        for _ in range(rounds):
            for _ in range(4):
                changes.change()
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as copy:
                try:
                    assert copy.stdout
                    if changes.random.random() < 0.7:
                        copy.stdout.readline()  # The first report follows the first records.
                    for _ in range(4):
                        changes.change()
                    has_failed = copy.poll() is not None
                finally:
                    copy.kill()
            log.seek(0)
            output = log.read()
            assert not has_failed, f"seed {seed}: {output}"
        for _ in range(2):
            changes.produce(changes.random.choice(list(changes.partitions)))
            done = subprocess.run([*command, "--cut-over", "--quiet-period=100ms"], text=True,
                                  capture_output=True, timeout=2 * PATIENCE_S)
            assert done.returncode == 0, f"seed {seed}: {done.stderr}"
            for topic in changes.partitions:
                old, new = topic_state(source, topic), topic_state(target, topic)
                different = [name for name in old if old[name] != new[name]]
                assert not different, f"seed {seed}: the {different} of {topic} differ"
