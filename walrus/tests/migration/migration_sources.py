#!/usr/bin/env python3
"""Migrates, backs up and restores old and current versions of Kafka, and compares the results.

Each source has a zstd topic.  Versions before 4 run with ZooKeeper, and also store the message
formats v0 and v1 with every codec.  Then the source changes at random during further migrations.
Maven fetches the brokers into build/kafka-VERSION.  The script exits with 1 at a difference.
"""

import argparse
import random
import subprocess
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from lib.changing_source import migrate_changing_source, records
from lib.kafka_brokers import ROOT, KafkaBroker, wait_for_port
from lib.one_and_three import SMALL
from lib.ports import free_port
from lib.walrusd_process import Walrusd


def fetch_kafka(version: str) -> Path:
    libs = ROOT / f"build/kafka-{version}/libs"
    if not libs.exists():
        partial = libs.with_suffix(".partial")
        subprocess.run(["mvn", "-q", "-B", "-f", ROOT / "compare/kafka/pom.xml",
                        "dependency:copy-dependencies", f"-Dkafka.version={version}",
                        "-DincludeScope=runtime", f"-DoutputDirectory={partial}"], check=True)
        partial.rename(libs)
    return libs


def start_with_zookeeper(libs: Path, work: Path, stack: ExitStack) -> int:
    """Returns the port of a broker that still honours message.format.version."""
    def start(main_class: str, port: int, properties: str) -> None:
        path = work / f"{port}.properties"
        path.write_text(properties)
        process = stack.enter_context(subprocess.Popen(
            ["java", "-Xmx500m", "-cp", f"{libs}/*", main_class, path], stdout=subprocess.DEVNULL))
        stack.callback(process.kill)
        wait_for_port(port, process)

    zookeeper, broker = free_port(), free_port()
    start("org.apache.zookeeper.server.ZooKeeperServerMain", zookeeper, f"""dataDir={work}/zookeeper
clientPort={zookeeper}
clientPortAddress=127.0.0.1
admin.enableServer=false
""")
    start("kafka.Kafka", broker, f"""zookeeper.connect=127.0.0.1:{zookeeper}
listeners=PLAINTEXT://127.0.0.1:{broker}
log.dirs={work}/kafka
inter.broker.protocol.version=2.8
auto.create.topics.enable=false
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
""")
    return broker


def fill(source: str, has_old_formats: bool) -> list[str]:
    """Creates and fills the topics, and returns their names."""
    topics = {"zstd": {"compression.type": "zstd"}}
    if has_old_formats:
        topics["v0"] = {"message.format.version": "0.9.0"}
        topics["v1"] = {"message.format.version": "0.10.2"}
        topics["v1-append-time"] = topics["v1"] | {"message.timestamp.type": "LogAppendTime"}
    admin = AdminClient({"bootstrap.servers": source, "log_level": 0})
    for name, config in topics.items():
        admin.create_topics([NewTopic(name, 1, 1, config=config)])[name].result()
        for codec in ("none", "gzip", "snappy", "lz4"):
            subprocess.run(["kcat", "-P", "-K:", "-b", source, "-t", name, "-z", codec], check=True,
                           text=True, input="".join(f"{i}:{codec * 9}\n" for i in range(2000)))
    return list(topics)


def check_version(version: str, options: argparse.Namespace, stack: ExitStack) -> None:
    def new_walrus() -> Walrusd:
        return stack.enter_context(closing(Walrusd(options.walrusd, *SMALL)))

    work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    libs, is_old = fetch_kafka(version), int(version.split(".")[0]) < 4
    port = (start_with_zookeeper(libs, work, stack) if is_old else
            stack.enter_context(closing(KafkaBroker(libs, work))).port)
    source, migrated, restored = f"127.0.0.1:{port}", new_walrus(), new_walrus()
    topics = fill(source, is_old)
    for words in ([migrated.kafka, "migrate", "--from", source, "--cut-over", "--verify"],
                  *[[source, "backup", f"{work}/backup"]] * 2,
                  [restored.kafka, "restore", f"{work}/backup"]):
        subprocess.run([options.cli, "--admin", restored.admin, "--kafka", *words], check=True)
    for topic in topics:
        expected = records(source, topic)
        if topic == "v0":  # librdkafka shows the missing timestamp as 0, and Java as -1.
            expected = sorted(" ".join([*words[:2], "-1", *words[3:]])
                              for words in (line.split(" ") for line in expected))
        assert expected == records(migrated.kafka, topic) == records(restored.kafka, topic), topic
        print(f"Kafka {version}: {len(expected)} records of topic {topic} are equal")
    for seed in range(options.seed, options.seed + options.seeds):
        with closing(Walrusd(options.walrusd, *SMALL)) as target:
            migrate_changing_source(options.cli, source, target.kafka, seed, rounds=6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("walrusd")
    parser.add_argument("cli", help="path of walrus-cli")
    parser.add_argument("--versions", default="2.8.2,3.9.1,4.4.0", help="default: %(default)s")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="first seed")
    parser.add_argument("--seeds", type=int, default=3, help="random migrations per version")
    options = parser.parse_args()
    for version in options.versions.split(","):
        with ExitStack() as stack:
            check_version(version, options, stack)


if __name__ == "__main__":
    main()
