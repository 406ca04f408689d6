"""Brokers of the previous release are upgraded one at a time under load, and rolled back.

WALRUSD_PREVIOUS names the previous release's walrusd (scripts/build_release.sh builds it).  Each
mixed state lasts until every client has made progress, and at least WALRUS_UPGRADE_PAUSE_S seconds.
"""

import json
import os
import subprocess
import sys
import threading
import time
import unittest
import urllib.error

from confluent_kafka import (OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer,
                             TopicPartition)

from lib.kafka_wire import Wire, batch
from lib.one_and_three import SMALL, TOLERATE_PAUSES, start_cluster
from lib.partition_requests import alter_configs, describe_configs
from lib.ports import free_port
from lib.share_client import Group, Member
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd

PREVIOUS = os.environ.get("WALRUSD_PREVIOUS", "")
PAUSE_S = float(os.environ.get("WALRUS_UPGRADE_PAUSE_S", "0"))
PARTITIONS = 6
HOLD = "--hold-cluster-version"
SKIPPED = 77


class Clients:
    """An idempotent producer, a transactional producer, a consumer group, an exactly-once
    copier, a readiness probe, and an operator who creates and alters topics through all brokers."""

    def __init__(self, servers):
        self.servers = servers
        self.config = {"bootstrap.servers": ",".join(server.kafka for server in servers),
                       "log_level": 0}
        self.acknowledged, self.committed, self.consumed = set(), set(), set()
        self.copied = 0
        self.retentions = {}  # The acknowledged retention.ms of each of the operator's topics.
        self.errors = []
        self.restarting = None
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.record_failure, args=(client,), daemon=True)
                        for client in (self.produce, self.transact, self.consume, self.copy,
                                       self.probe, self.operate)]
        for thread in self.threads:
            thread.start()

    def record_failure(self, client):
        try:
            client()
        except (KafkaException, OSError) as error:
            self.errors.append(f"{client.__name__}: {error}")

    def produce(self):
        def delivered(error, record):
            if error:
                self.errors.append(f"produce: {error}")
            else:
                self.acknowledged.add(record.value())

        producer = Producer({**self.config, "enable.idempotence": True, "linger.ms": 5})
        number = 0
        while not self.stopping.wait(0.005):
            producer.produce("events", str(number), partition=number % PARTITIONS,
                             on_delivery=delivered)
            producer.poll(0)
            number += 1
        producer.flush(PATIENCE_S)

    def transact(self):
        producer = Producer({**self.config, "transactional.id": "payments"})
        producer.init_transactions(PATIENCE_S)
        while not self.stopping.wait(0.05):
            values = [f"{len(self.committed)}.{partition}".encode() for partition in range(2)]
            producer.begin_transaction()
            for partition, value in enumerate(values):
                producer.produce("payments", value, partition=partition)
            producer.commit_transaction(PATIENCE_S)
            self.committed.update(values)

    def consume(self):
        consumer = Consumer({**self.config, "group.id": "readers", "auto.offset.reset": "earliest",
                             "auto.commit.interval.ms": 200})
        consumer.subscribe(["events"])
        while not self.stopping.is_set():
            for record in consumer.consume(100, 0.1):
                if record.error():
                    self.errors.append(f"consume: {record.error()}")
                else:
                    self.consumed.add(record.value())
        consumer.close()

    def copy(self):
        """Begins each transaction at the committed offsets, so a wrong one shows in the copies."""
        consumer = Consumer({**self.config, "group.id": "copiers", "enable.auto.commit": False,
                             "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20})
        producer = Producer({**self.config, "transactional.id": "copier"})
        producer.init_transactions(PATIENCE_S)
        partitions = [TopicPartition("events", index) for index in range(PARTITIONS)]
        while not self.stopping.is_set():
            try:
                consumer.assign(consumer.committed(partitions, PATIENCE_S))
            except KafkaException:
                continue  # librdkafka does not repeat this request at a new coordinator.
            records = [each for each in consumer.consume(1000, 0.2) if not each.error()]
            if not records:
                continue
            producer.begin_transaction()
            for record in records:
                producer.produce("copies", record.value())
            ends = {each.partition(): each.offset() + 1 for each in records}
            producer.send_offsets_to_transaction(
                [TopicPartition("events", index, end) for index, end in ends.items()],
                consumer.consumer_group_metadata(), PATIENCE_S)
            self.stopping.wait(0.2)  # The groups should move while the offsets are pending.
            producer.commit_transaction(PATIENCE_S)
            self.copied += len(records)
        consumer.close()

    def probe(self):
        while not self.stopping.wait(0.2):
            for server in self.servers:
                restarting = self.restarting
                if server is restarting or is_ready(server) or server is self.restarting:
                    continue
                # While a controller stops, the others elect its successor for a moment.
                if restarting is None and self.restarting is None:
                    self.errors.append(f"{server.admin} is not ready")

    def operate(self):
        def ask(number, request):
            """Returns the error code, or None if the broker is restarting."""
            try:
                with Wire(self.servers[number % 3].kafka) as client:
                    return request(client)
            except (OSError, AssertionError):
                return None

        def alter(client):
            # The previous release alters only the partitions that the asked broker already knows.
            if self.servers[number // 3 % 3].program == PREVIOUS:
                until("all partitions", lambda: client.leader(topic, 2), timeout_s=5)
            return alter_configs(client, topic, {"retention.ms": retention})

        number = 0
        while not self.stopping.wait(0.2):
            number += 1
            topic, retention = f"managed-{number}", str(10**9 + number)
            if (ask(number, lambda client: client.create_topic(topic, 3)[0]) == 0 and
                    ask(number // 3, alter) == 0):
                self.retentions[topic] = retention

    def counts(self):
        return [len(self.acknowledged), len(self.committed), len(self.consumed), self.copied]

    def make_progress(self):
        before, deadline = self.counts(), time.monotonic() + PAUSE_S
        until("progress of every client", lambda: self.errors or (
            time.monotonic() >= deadline and
            all(now >= then + 20 for now, then in zip(self.counts(), before))),
            PATIENCE_S + PAUSE_S)

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(2 * PATIENCE_S)


def is_ready(server):
    try:
        return server.get("/readyz") == "ok\n"
    except (urllib.error.URLError, ConnectionError):
        return False


def cli(server, *words):
    return subprocess.run([os.environ["WALRUS_CLI"], "--yes", *words], text=True, check=True,
                          env=server.cli_environment(), stdout=subprocess.PIPE,
                          timeout=2 * PATIENCE_S).stdout


def version(server):
    return json.loads(server.get("/v1/cluster/version"))


def read_all(bootstrap, topic, partitions):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "check",
                         "enable.partition.eof": True, "log_level": 0})
    consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(partitions)])
    values, ended = [], set()
    while len(ended) < partitions:
        record = consumer.poll(PATIENCE_S)
        assert record is not None, f"timed out reading {topic}"
        if record.error() is None:
            values.append(record.value())
        elif record.error().code() == KafkaError._PARTITION_EOF:
            ended.add(record.partition())
    consumer.close()
    return values


class RollingUpgrade(unittest.TestCase):
    def setUp(self):
        self.servers = start_cluster(PREVIOUS, 3, TOLERATE_PAUSES)
        for server in self.servers:
            self.addCleanup(lambda server=server: server.close())
        until("three voters", lambda: len(
            json.loads(self.servers[0].get("/v1/cluster"))["metadata"]["voters"]) == 3)
        with Wire(self.servers[0].kafka) as client:
            for topic, partitions in (("events", PARTITIONS), ("payments", 2), ("copies", 1)):
                self.assertEqual(client.create_topic(topic, partitions), (0, None))
        self.clients = Clients(self.servers)
        self.addCleanup(self.clients.stop)
        self.clients.make_progress()

    def restart(self, node_id, program):
        """Restarts one broker as the manual says, and lets the clients run in the new state."""
        server = self.servers[node_id - 1]
        cli(server, f"--timeout={PATIENCE_S}s", "cluster", "may-stop", str(node_id), "--wait")
        self.clients.restarting = server
        self.assertEqual(server.end(), 0)
        server.program = program
        server.start()
        until("the broker to be ready", lambda: is_ready(server))
        self.clients.restarting = None
        self.clients.make_progress()
        self.assertEqual(self.clients.errors, [])

    def assert_nothing_was_lost(self):
        acknowledged = set(self.clients.acknowledged)
        until("the consumer group to catch up", lambda: acknowledged <= self.clients.consumed)
        until("the copier to catch up", lambda: self.clients.copied >= len(acknowledged))
        self.clients.stop()
        self.assertEqual(self.clients.errors, [])
        bootstrap = self.clients.config["bootstrap.servers"]
        until("the leaders to store the last acknowledged records", lambda:
              len(read_all(bootstrap, "events", PARTITIONS)) >= len(self.clients.acknowledged))
        self.assertEqual(sorted(read_all(bootstrap, "events", PARTITIONS)),
                         sorted(self.clients.acknowledged))
        until("every committed transaction", lambda:
              sorted(read_all(bootstrap, "payments", 2)) == sorted(self.clients.committed))
        copies = until("every copy", lambda: len(found := read_all(bootstrap, "copies", 1))
                       == self.clients.copied and found)
        for index in range(PARTITIONS):
            numbers = [number for number in map(int, copies) if number % PARTITIONS == index]
            self.assertEqual(numbers, list(range(index, numbers[-1] + 1, PARTITIONS)))
        self.assertTrue(self.clients.retentions)
        with Wire(self.servers[0].kafka) as client:
            for topic, retention in self.clients.retentions.items():
                until(f"all partitions of {topic}", lambda: client.leader(topic, 2))
                self.assertEqual(describe_configs(client, topic)["retention.ms"][0], retention)

    def test_the_cluster_version_rises_after_the_last_broker_and_ends_rollbacks(self):
        first = self.servers[0]
        before = version(first)["cluster_version"]
        for node_id in (1, 2):
            self.restart(node_id, os.environ["WALRUSD"])
            self.assertEqual((version(first)["cluster_version"], version(first)["state"]),
                             (before, "waiting-for-brokers"))
        self.restart(3, os.environ["WALRUSD"])
        until("the version to rise", lambda: all(
            version(server)["state"] == "current" for server in self.servers))
        self.clients.make_progress()
        self.assert_nothing_was_lost()
        warnings = json.loads(first.get("/v1/topic-warnings"))["warnings"]
        torn = [each for each in warnings if each["topic"] in self.clients.retentions]
        self.assertEqual(torn, [])

        peer = json.loads(first.get("/v1/nodes"))["nodes"][0]["peer_address"]
        with self.assertRaisesRegex(AssertionError, "requires version"):
            Walrusd(PREVIOUS, "--node-id=4", f"--raft-port={free_port()}", f"--join={peer}", *SMALL)
        first.end()
        first.program = PREVIOUS
        # A broker with shards has a newer member file, which the previous release rejects first.
        rejection = "of another version|requires cluster version|member file: unsupported format"
        with self.assertRaisesRegex(AssertionError, rejection):
            first.start()
        first.program = os.environ["WALRUSD"]
        first.start()
        until("the broker to be ready", lambda: is_ready(first))

    def test_a_mixed_cluster_is_rolled_back(self):
        for node_id in (3, 1):
            self.restart(node_id, os.environ["WALRUSD"])
        for node_id in (3, 1):
            self.restart(node_id, PREVIOUS)
        self.assert_nothing_was_lost()

    def test_a_held_cluster_is_rolled_back_after_every_broker_was_upgraded(self):
        self.restart(2, os.environ["WALRUSD"])
        cli(self.servers[1], "cluster", "version", "hold")
        for node_id in (1, 3):
            self.restart(node_id, os.environ["WALRUSD"])
        self.assertEqual(version(self.servers[0])["state"], "held")
        for node_id in (1, 2, 3):
            self.restart(node_id, PREVIOUS)
        self.assert_nothing_was_lost()


class PreviousRelease(unittest.TestCase):
    def test_a_new_broker_joins_its_cluster(self):
        port = free_port()
        old = Walrusd(PREVIOUS, f"--raft-port={port}", *SMALL)
        self.addCleanup(old.close)
        new = Walrusd(os.environ["WALRUSD"], "--node-id=2", f"--raft-port={free_port()}",
                      f"--join=127.0.0.1:{port}", *SMALL)
        self.addCleanup(new.close)
        until("the new broker to be ready", lambda: is_ready(new))
        self.assertEqual(version(new)["cluster_version"], version(old)["max_supported_version"])

    def start_three(self, *flags):
        servers = start_cluster(PREVIOUS, 3, TOLERATE_PAUSES, *flags)
        for server in servers:
            self.addCleanup(server.close)
        return servers

    @staticmethod
    def install(server, program, *flags, wait=True):
        server.end()
        server.program = program
        server.flags = [*(flag for flag in server.flags if flag != HOLD), *flags]
        server.start(wait)

    def test_following_doctor_finishes_an_upgrade(self):
        first, second, third = self.start_three()

        def expect_finding(text):
            until(text, lambda: text in subprocess.run(
                [os.environ["WALRUS_CLI"], "doctor"], env=first.cli_environment(), text=True,
                capture_output=True, timeout=2 * PATIENCE_S, check=False).stdout, interval_s=0.1)

        self.install(first, os.environ["WALRUSD"], HOLD)
        self.install(second, os.environ["WALRUSD"])
        cli(first, "cluster", "version", "hold")
        expect_finding("restart these brokers without hold_cluster_version: 1.")
        self.install(first, os.environ["WALRUSD"])
        expect_finding("run `walrus-cli cluster version release`")
        cli(first, "cluster", "version", "release")
        expect_finding("Upgrade or start these brokers: 3")
        self.install(third, os.environ["WALRUSD"])
        until("the version to rise", lambda: version(first)["state"] == "current")

    def test_a_cluster_below_version_8_is_upgraded_only_with_a_majority(self):
        first, second, third = self.start_three(HOLD)
        self.assertEqual(version(first)["cluster_version"], 1)
        with Wire(first.kafka) as client:
            self.assertEqual(client.create_topic("t", 1), (0, None))
            leader = client.leader("t")
        with Wire(leader) as client:
            until("a record", lambda: client.produce("t", batch(b"kept"))[0] == 0)

        self.install(first, os.environ["WALRUSD"], wait=False)
        first.wait_for_log("cannot work with broker 2", "version 1", "stop all brokers")
        second.wait_for_log("broker 1", "run compatible releases")
        self.install(first, PREVIOUS, HOLD)

        for server in (first, second):
            server.end()
        for server in (first, second):
            self.install(server, os.environ["WALRUSD"], wait=False)
        for server in (first, second):
            server.wait_until_ready()
            self.assertIn("earlier releases can no longer open it", server.log())
        first.wait_for_log("cannot work with broker 3", "install this release on that broker")
        self.assertEqual(version(first)["state"], "current")
        self.assertEqual(version(third)["cluster_version"], 1)

        self.install(third, os.environ["WALRUSD"])
        self.assertEqual(read_all(third.kafka, "t", 1), [b"kept"])

    def test_a_target_without_share_groups_is_rejected_before_anything_is_restored(self):
        source = Walrusd(os.environ["WALRUSD"], *SMALL)
        self.addCleanup(source.close)
        target = Walrusd(PREVIOUS, *SMALL, "--bootstrap", "--raft-port=0", HOLD)
        self.addCleanup(target.close)
        with Wire(source.kafka) as client:
            self.assertEqual(client.create_topic("t", 1, {}), (0, None))
            until("a record", lambda: client.produce("t", batch(b"task"))[0] == 0)
        member = Member(Group([source], "t"))
        self.addCleanup(member.disconnect)
        member.acquire(1)
        backup = str(source.directory / "backup")
        cli(source, "backup", backup)

        with self.assertRaises(subprocess.CalledProcessError):
            cli(target, "restore", backup)
        self.assertEqual(json.loads(cli(target, "-o", "json", "topics", "list")), [])
        self.assertIn("does not support share groups",
                      cli(target, "-o", "json", "restore", backup, "--allow-incomplete"))


if __name__ == "__main__":
    if not PREVIOUS:
        print("skipped: WALRUSD_PREVIOUS is not set; scripts/check.sh --only upgrade sets it")
        sys.exit(SKIPPED)
    unittest.main(verbosity=2)
