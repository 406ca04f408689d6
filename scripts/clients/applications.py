"""Runs Flink, Debezium and MirrorMaker 2 against a cluster, and checks the records they write."""

import itertools
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import flink_job
from kafka_programs import JAVA, put_connector, start_worker, tool
from nodes import Nodes, free_port, until

BATCH_RECORDS = 50
MIRROR_MAKER = (*JAVA[:-1], "mirror_maker/*", "org.apache.kafka.connect.mirror.MirrorMaker")


def read(nodes: Nodes, topic: str, fields: str = "%s") -> list[str]:
    """Returns the committed records of a topic.  A missing topic has none."""
    # kcat stops at its first empty fetch, so a fetch must be shorter than the pauses of writing().
    return subprocess.run(["kcat", "-CEeq", "-b", nodes.bootstrap, "-t", topic, f"-f{fields}\n",
                           "-Xfetch.wait.max.ms=50"],
                          capture_output=True, text=True, timeout=120).stdout.splitlines()


def produce(nodes: Nodes, topic: str, numbers: range) -> None:
    subprocess.run(["kcat", "-PEq", "-b", nodes.bootstrap, "-t", topic, "-K:", "-Horigin=test",
                    "-Xenable.idempotence=true"], input="".join(f"{n}:{n}\n" for n in numbers),
                   capture_output=True, text=True, check=True, timeout=120)


@contextmanager
def writing(write: Callable[[range], object]) -> Iterator[list[int]]:
    """Writes consecutive numbers in the background, and yields the list of the written numbers."""
    written: list[int] = []
    stopped = threading.Event()

    def write_batches() -> None:
        for first in itertools.count(0, BATCH_RECORDS):
            batch = range(first, first + BATCH_RECORDS)
            write(batch)
            written.extend(batch)
            if stopped.wait(0.3):
                return

    writer = threading.Thread(target=write_batches)
    writer.start()
    try:
        yield written
        assert writer.is_alive(), "writing the input failed"
    finally:
        stopped.set()
        writer.join()


def wait_for_progress(nodes: Nodes, topic: str, written: list[int]) -> None:
    """Waits until `topic` has grown past the present input, before and after a broker is killed."""
    def catch_up() -> None:
        count = len(written)
        until(f"more than {count} records in {topic}", lambda: len(read(nodes, topic)) > count)

    catch_up()
    kills = nodes.kills
    until("a broker to be killed", lambda: nodes.count == 1 or nodes.kills > kills)
    catch_up()


def expect_each_once(written: list[int], numbers: Callable[[], list[int]]) -> None:
    until(f"all {len(written)} records", lambda: set(numbers()) == set(written))
    assert sorted(numbers()) == written, "some records were written twice"


def flink(nodes: Nodes) -> None:
    def job() -> closing[flink_job.FlinkJob]:
        return closing(
            flink_job.FlinkJob(nodes.bootstrap, "flink-in", "flink-out", nodes.directory))

    flink_job.build()
    tool(nodes, "TopicCommand --create --topic flink-in --partitions 4")
    with ExitStack() as stack:
        with writing(lambda numbers: produce(nodes, "flink-in", numbers)) as written:
            with job():
                wait_for_progress(nodes, "flink-out", written)
            stack.enter_context(job())
            wait_for_progress(nodes, "flink-out", written)
        expect_each_once(written, lambda: [int(line) for line in read(nodes, "flink-out")])
    log = (nodes.directory / "flink.log").read_text()
    assert "Unable to commit transaction" not in log, "Flink could not repeat a commit"


def sql(port: int, statement: str) -> bool:
    return subprocess.run(["psql", "-h127.0.0.1", f"-p{port}", "-Upostgres", "-c", statement],
                          capture_output=True).returncode == 0


def start_postgres(stack: ExitStack) -> int:
    """Starts a PostgreSQL server with an empty table `orders`, and returns its port."""
    installed = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    assert installed, "Debezium needs a PostgreSQL server: apt-get install postgresql"
    programs = installed[-1].parent
    directory, port = stack.enter_context(tempfile.TemporaryDirectory()), free_port()
    user = "postgres" if os.getuid() == 0 else None  # PostgreSQL does not run as root.
    if user:
        shutil.chown(directory, user)
    subprocess.run([programs / "initdb", "--no-sync", "-Upostgres", directory], user=user,
                   cwd=directory, check=True, capture_output=True)
    server = stack.enter_context(subprocess.Popen(
        [programs / "postgres", "-D.", f"-p{port}", "-h127.0.0.1", "-k.", "--wal_level=logical"],
        user=user, cwd=directory, stderr=subprocess.DEVNULL))
    stack.callback(server.send_signal, signal.SIGQUIT)
    until("PostgreSQL", lambda: sql(port, "CREATE TABLE orders (id int PRIMARY KEY)"))
    return port


def debezium(nodes: Nodes) -> None:
    topic = "shop.public.orders"
    with ExitStack() as stack:
        database, port = start_postgres(stack), free_port()

        def insert(ids: range) -> None:
            assert sql(database, f"INSERT INTO orders SELECT generate_series({ids[0]}, {ids[-1]})")

        stack.callback(stack.enter_context(start_worker(nodes, port, "debezium")).kill)
        with writing(insert) as written:
            until("the Debezium connector", lambda: put_connector(port, "shop", {
                "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
                "exactly.once.support": "required", "plugin.name": "pgoutput",
                "database.hostname": "127.0.0.1", "database.port": str(database),
                "database.user": "postgres", "database.dbname": "postgres", "topic.prefix": "shop",
                "topic.creation.default.partitions": "3",
                "topic.creation.default.replication.factor": "-1",
                "value.converter": "org.apache.kafka.connect.json.JsonConverter",
                "value.converter.schemas.enable": "false"}))
            wait_for_progress(nodes, topic, written)
        expect_each_once(
            written, lambda: [json.loads(line)["after"]["id"] for line in read(nodes, topic)])


def start_mirror_maker(source: Nodes, target: Nodes, stack: ExitStack) -> None:
    settings = {"clusters": "a, b", "a.bootstrap.servers": source.bootstrap,
                "b.bootstrap.servers": target.bootstrap, "a->b.enabled": "true",
                "topics": "mirrored", "sync.group.offsets.enabled": "true", "offset.lag.max": "0",
                "plugin.discovery": "service_load", "replication.factor": "-1"}
    for task in ("refresh.groups", "emit.checkpoints", "sync.group.offsets"):
        settings[f"{task}.interval.seconds"] = "2"
    for topic in ("checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "config.storage",
                  "offset.storage", "status.storage"):
        settings[f"{topic}.replication.factor"] = "-1"
    file = target.directory / "mirror-maker.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    log = stack.enter_context(open(file.with_suffix(".log"), "w"))
    stack.callback(stack.enter_context(subprocess.Popen(
        [*MIRROR_MAKER, file, "--clusters", "b"], stdout=log, stderr=log)).kill)


def mirror_maker(nodes: Nodes) -> None:
    """Mirrors a second cluster to `nodes`, so that Walrus is both the source and the target."""
    directory, fields = nodes.directory / "mirror-source", "%p %T %k %s %h"
    directory.mkdir()
    with ExitStack() as stack:
        source = stack.enter_context(closing(Nodes(nodes.program, 1, directory)))
        tool(source, "TopicCommand --create --topic mirrored --config retention.ms=123456789")
        start_mirror_maker(source, nodes, stack)
        with writing(lambda numbers: produce(source, "mirrored", numbers)) as written:
            wait_for_progress(nodes, "a.mirrored", written)
        records = set(read(source, "mirrored", fields))
        until("all mirrored records", lambda: set(read(nodes, "a.mirrored", fields)) == records)
        assert "retention.ms=123456789" in tool(nodes, "TopicCommand --describe --topic a.mirrored")
        groups = "consumer.group.ConsumerGroupCommand"
        tool(source,
             f"{groups} --group moved --topic mirrored --reset-offsets --to-latest --execute")
        until("the mirrored group", lambda: "moved" in tool(nodes, f"{groups} --list").split())
        assert "a.mirrored" in tool(nodes, f"{groups} --describe --group moved")
