"""Runs each client against clusters of walrusd and prints a table; scripts/clients.sh calls it."""

import argparse
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from applications import debezium, flink, mirror_maker
from compacted_gaps import SARAMA_VERSIONS, compacted_gaps
from kafka_programs import JAVA, connect, run, tools
from nodes import Nodes

Trial = Callable[[Nodes], object]
COPIES = "copies a topic in transactions, some aborted: each record once"


def program(*command: str) -> Trial:
    return lambda nodes: run(nodes, *command, nodes.bootstrap)


def again_and_again(*command: str) -> Trial:
    """For what is over in a moment: under ever new names, until two nodes were killed."""
    def through_kills(nodes: Nodes) -> None:
        enough = nodes.kills + (2 if nodes.count > 1 else 0)
        while True:
            is_last = nodes.kills >= enough
            run(nodes, *command, nodes.bootstrap, f"t{time.monotonic_ns()}")
            if is_last:
                return
    return through_kills


ROWS: list[tuple[str, str, Trial]] = [
    ("Kafka Streams 4.4.0", "word count, at least once; its store is wiped and restored",
     program(*JAVA, "CountWords", "at_least_once")),
    ("Kafka Streams 4.4.0", "the same, `exactly_once_v2`",
     program(*JAVA, "CountWords", "exactly_once_v2")),
    ("Kafka Connect 4.4.0", "two workers, file source (exactly once) and sink", connect),
    ("kafka-clients 4.4.0", "a registry in a compacted topic: register, evolve, delete, restart",
     program(*JAVA, "Registry")),
    ("Kafka's tools 4.4.0", "verifiable producer and consumer (both group protocols), "
     "transactional copier, transactions, groups, reassignment, election", tools),
    ("Flink 2.2.1", "exactly-once sink; the job is killed and resumes from its checkpoint", flink),
    ("Debezium 3.8.0 in Connect 4.4.0", "snapshot and changes of a PostgreSQL table, exactly once",
     debezium),
    ("MirrorMaker 2 (4.3.2)", "records, topic configs and group offsets", mirror_maker),
    ("librdkafka 2.16", f"`group.protocol=consumer`, by a pattern; {COPIES}",
     program(sys.executable, str(Path(__file__).with_name("librdkafka_test.py")))),
    ("franz-go 1.22.6", COPIES, program("franz-go@v1.22.6/try")),
    ("kafka-go 0.4.51", "produces with every codec, consumes in a group, resumes after its commit",
     again_and_again("kafka-go@v0.4.51/try")),
    *((f"sarama {version}", "all features, as its default Kafka and as its newest",
       again_and_again(f"sarama@v{version}/try"))
      for version in SARAMA_VERSIONS),
    ("kafkajs 2.2.4", "all features, `resetOffsets` among them",
     again_and_again("node", "kafkajs.mjs")),
    ("@platformatic/kafka 2.20.0", "all features, with both group protocols",
     again_and_again("node", "platformatic.mjs")),
    ("every client library above", "compacted gaps at the start, middle and end of a log, "
     "with `read_committed`", compacted_gaps),
]


def verdict(trial: Trial, nodes: Nodes) -> str:
    kills = nodes.kills
    try:
        trial(nodes)
    except (AssertionError, subprocess.SubprocessError) as error:
        print(f"{error}; see {nodes.directory}", file=sys.stderr)
        return "FAILS"
    return "works" + (f"; kills: {nodes.kills - kills}" if nodes.kills > kills else "")


def main() -> int:
    parser = argparse.ArgumentParser(prog="clients.sh")
    parser.add_argument("walrusd")
    parser.add_argument("--nodes", type=int, choices=(1, 3))
    parser.add_argument("--only", default="")
    asked = parser.parse_args()
    os.environ["PYTHONPATH"] = "python"
    rows = [row for row in ROWS if asked.only in row[0] + row[1]]
    if not rows:
        parser.error(f"no row has '{asked.only}'")
    table = [["client", "what was tried"], *([name, what] for name, what, _ in rows)]
    for count in [asked.nodes] if asked.nodes else [1, 3]:
        directory = Path(f"on{count}").resolve()
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        table[0].append("one node" if count == 1 else "three")
        nodes = Nodes(asked.walrusd, count, directory)
        try:
            for line, (name, _, trial) in zip(table[1:], rows):
                line.append(verdict(trial, nodes))
                print(f"{name} on {count}: {line[-1]}", file=sys.stderr)
        finally:
            nodes.close()
    table.insert(1, ["---"] * len(table[0]))
    print("\n".join(f"| {' | '.join(line)} |" for line in table))
    verdicts = [cell for line in table[2:] for cell in line[2:]]
    failed = verdicts.count("FAILS")
    print(f"Tests: {len(verdicts) - failed} passed, {failed} failed, 0 skipped", file=sys.stderr)
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
