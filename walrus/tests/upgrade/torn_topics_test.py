#!/usr/bin/env python3
"""Opens topics that release 0.4.0 has torn, and follows the remedies that `doctor` prints.

torn_topics_test.py --make ARCHIVE tears the topics, with the walrusd of that release.
"""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import KafkaError, Producer, TopicPartition

from lib.committed import consumer_of
from lib.kafka_wire import Wire, create_topics, request
from lib.one_and_three import TOLERATE_PAUSES
from lib.partition_requests import describe_configs
from lib.ports import free_port
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd, extract_data
from released_version5_test import pack

ARCHIVE = Path(__file__).parents[1] / "released" / "3a9baba" / "torn.txz"
WIDE = 600
RECORDS = 6


def broker(scratch, data, *flags):
    return closing(Walrusd(
        os.environ["WALRUSD"], "--ring-size-bytes=1MiB", "--wal-file-bytes=1MiB",
        "--retention-check-interval-ms=200", "--monitor-check-ms=200", TOLERATE_PAUSES,
        f"--object-store=file://{scratch}/bucket", *flags, data_dir=Path(scratch, data)))


def cli(server, *words):
    return subprocess.run([os.environ["WALRUS_CLI"], "--yes", f"--timeout={PATIENCE_S:g}s", *words],
                          env=server.cli_environment(), stdout=subprocess.PIPE, text=True)


def creation(topic, partitions, retention_ms):
    configs = {"retention.ms": retention_ms, "walrus.segment.records": "2"}
    return request("CreateTopics", 2, **create_topics([topic], partitions, configs))


def write(server, topic, partition):
    producer = Producer({"bootstrap.servers": server.kafka, "batch.num.messages": 1})
    for number in range(RECORDS):
        producer.produce(topic, b"%d" % number, partition=partition)
    assert producer.flush(PATIENCE_S) == 0


def count_records(server, topic, partition):
    consumer = consumer_of(server.kafka)
    consumer.assign([TopicPartition(topic, partition, 0)])
    count = 0
    while not (message := consumer.poll(PATIENCE_S)).error():
        count += 1
    consumer.close()
    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
    return count


def make(archive):
    """`orders` is created twice at once.  A crash then interrupts a deletion and a creation."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with broker(scratch, "data") as server:
            first, second = Wire(server.kafka), Wire(server.kafka)
            for client in (first, second):
                client.leader("orders")
            server.send_signal(signal.SIGSTOP)
            first.send(creation("orders", 3, "-1"))
            second.send(creation("orders", 3, "60000"))
            server.send_signal(signal.SIGCONT)
            first.receive(), second.receive()
            assert describe_configs(first, "orders")["retention.ms"][0] == "-1"
            write(server, "orders", 2)
            cli(server, "cluster", "checkpoint").check_returncode()
            assert first.create_topic("half", WIDE, {"retention.ms": "-1"}) == (0, None)
            write(server, "half", WIDE - 1)
            for frame in (request("DeleteTopics", 1, TopicNames=["half"], TimeoutMs=0),
                          creation("unfinished", 10_000, "-1")):
                def applied():
                    return json.loads(server.get("/v1/cluster"))["metadata"]["applied_index"]
                until("the leaders", lambda: "sealing" not in server.get("/v1/segments"))
                before, client = applied(), Wire(server.kafka)
                client.send(frame)
                while applied() == before:
                    pass
                server.kill()
                server.start()
                write(server, "orders", 0)
            server.end()
        pack(archive, scratch, "data", "bucket")


def warnings(server):
    findings = json.loads(cli(server, "-o", "json", "doctor").stdout)
    return {each["topic"]: each["detail"] for each in findings if each["check"] == "topics"}


def commands_in(message):
    return [shlex.split(command) for command in re.findall("`walrus-cli (.*?)`", message)]


class TornTopics(unittest.TestCase):
    def open(self, data, *flags):
        """Starts the broker, waits for the conversion, and lets two others join it.

        The broker's metadata log begins with another peer address, which they must not use.
        """
        stack = self.enterContext(ExitStack())
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        extract_data(ARCHIVE, scratch)
        port = free_port()
        self.server = stack.enter_context(broker(scratch, data, f"--raft-port={port}", *flags))
        until("the conversion", lambda: commands_in(warnings(self.server).get("orders", "")))
        self.others = [stack.enter_context(broker(
            scratch, f"data{number}", f"--node-id={number}", f"--raft-port={free_port()}",
            f"--join=127.0.0.1:{port}")) for number in (2, 3)]

    def follow(self, *commands):
        for command in commands:
            self.assertEqual(cli(self.server, *command).returncode, 0, command)

    def test_the_records_stay_and_the_printed_remedies_work(self):
        self.open("data")
        found = warnings(self.server)
        self.assertEqual(sorted(found), ["half", "orders", "unfinished"])
        [confirm] = commands_in(found["orders"])
        reveal, _ = commands_in(found["half"])
        create, _, delete = commands_in(found["unfinished"])
        self.follow(confirm, reveal, create, delete)
        until("no warning", lambda: not warnings(self.server))
        self.assertEqual(count_records(self.server, "orders", 2), RECORDS)
        self.assertEqual(count_records(self.server, "half", WIDE - 1), RECORDS)

    def test_a_torn_topic_in_the_bucket_is_restored_with_its_records(self):
        self.open("empty", "--restore-from-object-store")
        self.assertEqual(count_records(self.server, "orders", 2), RECORDS)

    def test_a_default_takes_effect_when_every_broker_has_restarted_with_it(self):
        self.open("empty", "--restore-from-object-store")

        def reported():
            with Wire(self.server.kafka) as client:
                return describe_configs(client, "orders").get("retention.bytes")

        for server in (self.server, *self.others):
            until("the old default", lambda: reported() == ("-1", False))
            server.end()
            server.flags = (*(flag for flag in server.flags if "restore" not in flag),
                            "--topic-default=retention.bytes=9000000")
            server.start()
            if server is self.server:
                until("the warning", lambda: "same topic_defaults" in
                      warnings(self.server).get("", ""))
        until("the new default", lambda: reported() == ("9000000", False))
        self.assertNotIn("", warnings(self.server))


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
