#!/usr/bin/env python3
"""Migrates three Kafka brokers to three Walrus brokers under load, and measures the pause.

The source has compacted, trimmed and transactional topics, a consumer group, ACLs and a listener
with SASL/PLAIN over TLS.  The migration is killed twice.  A Flink job with an exactly-once sink
moves with its savepoint.  The script exits with 1 if a record or a committed offset differs
afterwards, or if Flink loses or repeats a record.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from lib.kafka_brokers import ROOT, wait_for_port
from lib.one_and_three import CLUSTER_SECRET, start_cluster
from lib.ports import free_port
from lib.waiting import until

sys.path.append(str(ROOT / "scripts" / "clients"))
import flink_job  # noqa: E402

TOPICS = {"compacted": {"cleanup.policy": "compact", "segment.ms": "2000",
                        "min.cleanable.dirty.ratio": "0.01"},
          "trimmed": {"message.timestamp.type": "LogAppendTime", "compression.type": "zstd"},
          "transactional": {}, "flink": {}}
PARTITIONS = 4
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx600m",
        "-cp", f"{ROOT}/build/kafka/libs/*"]


def start_kafka(work: Path, stack: ExitStack) -> tuple[str, str]:
    """Returns the address of a plain listener and of a secure one."""
    subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kafka -keyout key.pem -out "
                   "ca.pem -addext subjectAltName=IP:127.0.0.1".split(), cwd=work, check=True,
                   capture_output=True)
    (work / "both.pem").write_text((work / "key.pem").read_text() + (work / "ca.pem").read_text())
    controller = f"127.0.0.1:{free_port()}"
    for node in (1, 2, 3):
        plain, secure, own = free_port(), free_port(), f",CONTROLLER://{controller}" * (node == 1)
        properties = work / f"{node}.properties"
        properties.write_text(f"""process.roles=broker{",controller" if own else ""}
node.id={node}
controller.quorum.voters=1@{controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{plain},SASL_SSL://127.0.0.1:{secure}{own}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
ssl.keystore.type=PEM
ssl.keystore.location={work}/both.pem
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=\
org.apache.kafka.common.security.plain.PlainLoginModule required user_reader="secret";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
log.dirs={work}/kafka-{node}
log.cleaner.backoff.ms=1000
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
""")
        subprocess.run([*JAVA, "kafka.tools.StorageTool", "format", "-c", properties, "-t",
                        "AAAAAAAAAAAAAAAAAAAAAg"], check=True, capture_output=True)
        broker = stack.enter_context(subprocess.Popen(
            [*JAVA, "kafka.Kafka", properties], stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL))
        stack.callback(broker.kill)
        wait_for_port(plain, broker)
    return f"127.0.0.1:{plain}", f"127.0.0.1:{secure}"


def kafka_tool(name: str, address: str, arguments: str) -> None:
    subprocess.run([*JAVA, f"org.apache.kafka.tools.{name}", "--bootstrap-server", address,
                    *arguments.split()], check=True, capture_output=True)


class Load:
    def __init__(self, address: str) -> None:
        base: dict[str, str | int | float | bool] = {"bootstrap.servers": address, "log_level": 0}
        admin = AdminClient(base)
        for created in admin.create_topics([NewTopic(name, PARTITIONS, 3, config=config)
                                            for name, config in TOPICS.items()]).values():
            created.result()
        self.plain = Producer(base | {"enable.idempotence": True})
        self.atomic = Producer(base | {"transactional.id": "p", "compression.type": "lz4"})
        self.atomic.init_transactions()
        self.group = Consumer(base | {"group.id": "g", "auto.offset.reset": "earliest"})
        self.group.subscribe(list(TOPICS))
        self.rounds = 0

    def run(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.rounds += 1
            self.atomic.begin_transaction()
            for i in range(100):
                value = f"{self.rounds}/{i}/" * 20
                key = str((self.rounds * 37 + i) % 5000)
                self.atomic.produce("transactional", value, key, headers={"i": str(i)})
                self.atomic.produce("compacted", value if i % 10 else None, key)
                self.plain.produce("trimmed", value, key)
            self.atomic.flush()
            self.plain.flush()
            (self.atomic.commit_transaction if self.rounds % 4 else self.atomic.abort_transaction)()
            self.group.consume(150, 0.02)


def records(address: str, topic: str) -> set[bytes]:
    return set(subprocess.check_output(["kcat", "-CqeZ", "-b", address, "-t", topic,
                                        "-f", "%p %o %T %k %s %h\n"]).splitlines())


def latest(lines: set[bytes]) -> set[bytes]:
    ordered = sorted(lines, key=lambda line: int(line.split()[1]))
    return set({line.split()[3]: line for line in ordered}.values())


def committed(address: str) -> list[int]:
    with closing(Consumer({"bootstrap.servers": address, "group.id": "g"})) as consumer:
        return [each.offset for each in consumer.committed(
            [TopicPartition(topic, i) for topic in TOPICS for i in range(PARTITIONS)])]


def copy_and_kill(command: list[str], load: Load, progress: Path) -> None:
    """Runs the migration under load until it has reported its lag three times."""
    with progress.open("w") as output:
        with subprocess.Popen([*command, "-o", "json"], stdout=output) as migration:
            try:
                while progress.read_text().count("\n") < 3:
                    if migration.poll() is not None:
                        sys.exit(f"the migration ended with exit code {migration.returncode}")
                    load.run(0.5)
            finally:
                migration.kill()
    print(progress.read_text(), end="", flush=True)


def values(address: str, topic: str) -> list[bytes]:
    return sorted(line.split()[4] for line in records(address, topic))


def resume_flink(walrus: str, work: Path) -> bool:
    """Returns whether the job's output on both clusters together has each record exactly once."""
    subprocess.run(["kcat", "-P", "-b", walrus, "-t", "transactional"], check=True, text=True,
                   input="".join(f"after-{i}\n" for i in range(1000)))
    expected = values(walrus, "transactional")
    with closing(flink_job.FlinkJob(walrus, "transactional", "flink", work)) as job:
        try:
            until("Flink's output", lambda: set(values(walrus, "flink")) >= set(expected), 90, 2)
        except AssertionError:
            sys.exit((work / "flink.log").read_text()[-8000:])
        job.stop_with_savepoint()
    return values(walrus, "flink") == expected


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("walrusd")
    parser.add_argument("cli", help="path of walrus-cli")
    options = parser.parse_args()
    flink_job.build()
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        kafka, secure = start_kafka(work, stack)
        # These are the permissions that the manual names.  They allow no change.
        for grant in ("--operation Read --operation DescribeConfigs --topic *",
                      "--operation Describe --operation DescribeConfigs --group * --cluster"):
            kafka_tool("AclCommand", kafka, f"--add --allow-principal User:reader {grant}")
        (work / "acls").write_text("allow * all everything\n")
        servers = start_cluster(options.walrusd, 3, f"--acl-file={work}/acls", CLUSTER_SECRET)
        walrus = [stack.enter_context(closing(server)).kafka for server in servers][0]
        load = Load(kafka)
        flink = stack.enter_context(closing(
            flink_job.FlinkJob(kafka, "transactional", "flink", work)))
        load.run(15)
        until("Flink's first checkpoint", lambda: records(kafka, "flink"), 120, 2)
        (work / "trim").write_text('{"partitions":[{"topic":"trimmed","partition":0,"offset":77}]}')
        kafka_tool("DeleteRecordsCommand", kafka, f"--offset-json-file {work}/trim")
        command = [options.cli, "--kafka", walrus, "migrate", "--from", secure,
                   f"--from-tls-ca={work}/ca.pem", "--from-sasl-mechanism=PLAIN",
                   "--from-sasl-username=reader", "--from-sasl-password=secret"]
        for _ in range(2):
            copy_and_kill(command, load, work / "progress")
        subprocess.run([*command, "--verify"], check=True)
        flink.stop_with_savepoint()
        load.run(2)
        began = time.monotonic()
        load.group.close()
        subprocess.run([*command, "--cut-over"], check=True)
        pause_s = time.monotonic() - began
        equal = {"committed offsets": committed(kafka) == committed(walrus)}
        for topic in TOPICS:
            old, new = records(kafka, topic), records(walrus, topic)
            if topic == "compacted":
                old, new = latest(old), latest(new)
            equal[f"{len(old)} records of {topic}"] = old == new
        equal["input and output of Flink"] = resume_flink(walrus, work)
    for what, is_equal in equal.items():
        print(f"{what}: {'equal' if is_equal else 'DIFFERENT'}")
    print(f"producers paused for {pause_s:.1f} s")
    return 0 if all(equal.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
