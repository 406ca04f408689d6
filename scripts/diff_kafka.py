#!/usr/bin/env python3
"""Sends the same random requests to Apache Kafka and to Walrus, and compares the responses."""

import argparse
import contextlib
import json
import random
import shlex
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from differential.cases import ACTIONS, RESTARTS, THEMES
from differential.clusters import KafkaCluster, WalrusCluster
from differential.runner import Runner
from differential.search import EVENTS, Search
from lib.kafka_codec import Protocol
from lib.kafka_schemas import from_jar

BUILD = Path(__file__).resolve().parents[1] / "build"
LIBS = BUILD / "kafka" / "libs"
EPILOG = """examples:
  scripts/diff_kafka.py build/release/walrus/node/walrusd --requests 100000
  scripts/diff_kafka.py ./walrusd --brokers 1 --theme transactions --seed 7
  scripts/diff_kafka.py ./walrusd --replay build/differential/run-x/difference-1.json

The exit code is 0 if the manual lists every difference, 1 if it does not, and 2 if the test
could not run.  See scripts/differential/README.md."""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EPILOG,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("walrusd", help="the broker program to test")
    add("--brokers", type=int, choices=(1, 3), default=3, help="size of each cluster (default: 3)")
    add("--requests", type=int, default=10_000, metavar="N",
        help="compare at least this many requests (default: 10000)")
    add("--seed", type=int, default=random.getrandbits(32), metavar="N",
        help="seed of the cases (default: random)")
    add("--theme", action="append", choices=THEMES, help="run only this theme; repeatable")
    add("--event", action="append", choices=sorted(set(EVENTS)),
        help="put only this event in the middle of the cases; repeatable")
    add("--walrusd-flags", default="", metavar="FLAGS",
        help="more flags for walrusd, such as --walrusd-flags=--loops=4")
    add("--shrink-seconds", type=int, default=300, metavar="N",
        help="total time for shrinking the cases that differ (default: 300)")
    add("--replay", type=Path, metavar="FILE", help="run only the case of a saved difference")
    add("--directory", type=Path, default=BUILD / "differential", metavar="DIR",
        help="parent directory for data, logs and saved differences (default: build/differential)")
    add("-o", "--output", choices=("text", "json"), default="text", help="format of the report")
    arguments = parser.parse_args()
    if arguments.requests < 1:
        parser.error("--requests must be at least 1")
    if not shutil.which(arguments.walrusd):
        parser.error(f"{arguments.walrusd} is not a program; give the path of a built walrusd")
    if not shutil.which("java") or not any(LIBS.glob("kafka-clients-*.jar")):
        parser.error("Kafka or Java is missing; run scripts/setup.sh --with-kafka")
    if arguments.replay:
        try:
            saved = json.loads(arguments.replay.read_text())
            arguments.brokers, arguments.seed = saved["brokers"], saved["seed"]
            arguments.case = [(name, int(seed)) for name, seed in saved["steps"]]
            if unknown := {name for name, _ in arguments.case} - {*ACTIONS, *RESTARTS}:
                raise ValueError(f"unknown steps {sorted(unknown)}")
        except (OSError, ValueError, KeyError, TypeError) as error:
            parser.error(f"cannot replay {arguments.replay}: {error!r}; give a difference-N.json "
                         "that this revision of the test saved")
    return arguments


def start_clusters(arguments: argparse.Namespace, directory: Path,
                   stack: contextlib.ExitStack) -> Runner:
    for name in ("kafka", "walrus"):
        stack.callback(shutil.rmtree, directory / name / "data", ignore_errors=True)
    walrus = WalrusCluster([arguments.walrusd, *shlex.split(arguments.walrusd_flags)],
                           arguments.brokers, directory / "walrus")
    stack.callback(walrus.close)
    walrus.start(list(walrus.ports))
    kafka = KafkaCluster(LIBS, arguments.brokers, directory / "kafka")
    stack.callback(kafka.close)
    kafka.start(list(kafka.ports))
    schemas = from_jar(next(LIBS.glob("kafka-clients-*.jar")))
    return Runner(Protocol(schemas, kafka.error_names, is_strict=False), kafka, walrus)


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    arguments.directory.mkdir(parents=True, exist_ok=True)
    directory = Path(tempfile.mkdtemp(prefix="run-", dir=arguments.directory))
    print(f"seed {arguments.seed}; starting both clusters in {directory}", file=sys.stderr)
    try:
        with contextlib.ExitStack() as stack:
            search = Search(start_clusters(arguments, directory, stack), arguments.seed, directory)
            if arguments.replay:
                search.check([arguments.case])
            else:
                search.explore(arguments.requests, arguments.theme or list(THEMES),
                               arguments.event or EVENTS)
                search.shrink_findings(arguments.shrink_seconds)
    except (OSError, AssertionError) as error:
        print(f"the test could not run: {error}; the logs are in {directory}", file=sys.stderr)
        return 2
    print(json.dumps(search.summary(), indent=2) if arguments.output == "json" else search.text())
    return int(bool(search.findings))


if __name__ == "__main__":
    sys.exit(main())
