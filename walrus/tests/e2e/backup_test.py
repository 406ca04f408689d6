#!/usr/bin/env python3
"""Backups with walrus-cli: taken while clients go on, and restored into another cluster."""

import fcntl
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka import Producer
from kafka import KafkaAdminClient, KafkaConsumer, OffsetAndMetadata
from kafka import TopicPartition as Place

from lib.catching_up import await_current_metadata, await_readable
from lib.kafka_wire import Wire
from lib.one_and_three import TOLERATE_PAUSES, on_one_and_three, run_tests, start_cluster
from lib.partition_requests import delete_before
from lib.record_batches import crc32c
from lib.walrusd_process import PATIENCE_S, Walrusd

FAILURE, NOT_FOUND = 1, 3
START = 1_600_000_000_000


def cli(servers: list[Walrusd], *arguments: str) -> subprocess.CompletedProcess:
    doors = {"--kafka": ",".join(server.kafka for server in servers), "--addr": servers[0].client,
             "--admin": servers[0].admin}
    flags = [word for door in doors.items() for word in door]
    return subprocess.run([os.environ["WALRUS_CLI"], *flags, *arguments], input="",
                          capture_output=True, text=True, timeout=2 * PATIENCE_S)


def records(servers: list[Walrusd], topic: str, partitions: int) -> list[list[dict]]:
    """Returns everything that a consumer gets from each partition."""
    await_current_metadata(servers)
    for partition in range(partitions):
        await_readable(servers[0].kafka, topic, partition)
    read = subprocess.run(["kcat", "-b", ",".join(server.kafka for server in servers), "-t", topic,
                           "-CJe", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10"],
                          capture_output=True, timeout=2 * PATIENCE_S)
    assert read.returncode == 0, read.stderr
    found: list[list[dict]] = [[] for _ in range(partitions)]
    for line in read.stdout.splitlines():
        record = json.loads(line.decode("latin-1"))
        # A restore keeps the times of a LogAppendTime topic by producing them as create times.
        del record["broker"], record["tstype"]
        found[record["partition"]].append(record)
    return found


@on_one_and_three
class Backup:
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.others = start_cluster(os.environ["WALRUSD"], cls.nodes, TOLERATE_PAUSES)

    @classmethod
    def tearDownClass(cls) -> None:
        super().tearDownClass()
        for server in cls.others:
            server.close()

    def setUp(self) -> None:
        self.directory = tempfile.mkdtemp(prefix="walrus-backup-")
        self.addCleanup(shutil.rmtree, self.directory)

    def run_cli(self, servers: list[Walrusd], *arguments: str) -> dict | list:
        done = cli(servers, "-o", "json", *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def backup(self) -> dict:
        return self.run_cli(self.servers, "backup", self.directory)

    def restore(self, *topics: str) -> dict:
        return self.run_cli(self.others, "restore", self.directory, "--topics", ",".join(topics))

    def write(self, topic: str, count: int, partitions: int = 1, codec: str = "none") -> None:
        """Records with keys, without, with headers, with nothing at all, in batches of many."""
        producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True,
                             "batch.num.messages": 500, "linger.ms": 20, "compression.type": codec,
                             "log_level": 0})
        producer.list_topics(topic, PATIENCE_S)
        errors = []
        for number in range(count):
            producer.produce(topic, partition=number % partitions, timestamp=START + number * 1000,
                             key=None if number % 3 == 0 else f"key {number}",
                             value=None if number % 7 == 0 else b"\xff value" * (number % 50),
                             headers=[("h", "1"), ("empty", None)] if number % 5 == 0 else None,
                             on_delivery=lambda error, _: errors.append(error))
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.assertFalse(next(filter(None, errors), None))

    def delete_before(self, topic: str, offset: int) -> None:
        """As soon as the leader's own disk has what was acknowledged."""
        with self.wire(topic) as client:
            self.until("the deletion", lambda: delete_before(client, topic, offset) == (offset, 0))

    def commit(self, group: str, offsets: dict[Place, tuple[int, str]]) -> None:
        consumer = KafkaConsumer(bootstrap_servers=self.servers[0].kafka, group_id=group,
                                 enable_auto_commit=False)
        consumer.assign(list(offsets))
        consumer.commit({place: OffsetAndMetadata(*at) for place, at in offsets.items()})
        consumer.close()

    def offsets(self, servers: list[Walrusd], group: str) -> dict:
        admin = KafkaAdminClient(bootstrap_servers=servers[0].kafka)
        try:
            return admin.list_group_offsets(group)[group]
        finally:
            admin.close()

    def configs(self, servers: list[Walrusd], topic: str) -> list[dict]:
        return self.run_cli(servers, "topics", "config", topic)

    def assert_same(self, topic: str, partitions: int = 1) -> None:
        """What was restored is what is there, record by record."""
        before = records(self.servers, topic, partitions)
        self.assertEqual(records(self.others, topic, partitions), before)
        self.assertEqual(self.configs(self.others, topic), self.configs(self.servers, topic))

    def test_what_is_restored_is_what_was_backed_up(self) -> None:
        """In two backups, the second of which adds what is new."""
        wide = self.topic(3, retention_ms="-1")
        # Fewer records in a segment than were deleted.
        segments = ({"walrus_segment_records": "600", "walrus_leader_rotation": "replicas"}
                    if self.nodes > 1 else {})
        trimmed = self.topic(retention_ms="-1", **segments)
        stamped = self.topic(retention_ms="-1", message_timestamp_type="LogAppendTime")
        empty = self.topic(2)
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.write(wide, 300, 3, codec)
        self.write(trimmed, 1000, codec="lz4")
        self.write(stamped, 200, codec="gzip")
        self.delete_before(trimmed, 433)
        self.commit("billing", {Place(wide, 0): (17, "seventeen"), Place(trimmed, 0): (500, "")})
        first = self.backup()
        self.assertEqual(first["notes"], [])

        self.write(wide, 30, 3)
        self.delete_before(trimmed, 999)
        self.commit("billing", {Place(wide, 1): (501, "é")})
        second = self.backup()
        self.assertEqual(second["new_records"], 30)
        self.restore(wide, trimmed, stamped, empty)
        for topic, partitions in ((wide, 3), (trimmed, 1), (stamped, 1), (empty, 2)):
            self.assert_same(topic, partitions)
        self.assertEqual(self.offsets(self.others, "billing"),
                         self.offsets(self.servers, "billing"))
        self.assertEqual(len(self.offsets(self.others, "billing")), 3)
        self.write_on(trimmed, 1000)

    def write_on(self, topic: str, offset: int) -> None:
        """The restored topic takes records where the old one would have."""
        told = []
        producer = Producer({"bootstrap.servers": self.others[0].kafka})
        producer.produce(topic, b"next", on_delivery=lambda _, message: told.append(message))
        producer.flush(PATIENCE_S)
        self.assertEqual([message.offset() for message in told], [offset])

    def test_clients_go_on_while_a_backup_is_taken(self) -> None:
        topic = self.topic(2, retention_ms="-1")
        self.write(topic, 2000, 2)
        stop = threading.Event()
        written = []

        def write_on() -> None:
            producer = Producer({"bootstrap.servers": self.bootstrap})
            while not stop.is_set():
                producer.produce(topic, b"more", on_delivery=lambda e, m: written.append(e))
                producer.poll(0.001)
            producer.flush(PATIENCE_S)

        writer = threading.Thread(target=write_on)
        writer.start()
        try:
            self.until("records", lambda: len(written) > 100)
            self.backup()
            seen = len(written)
            self.until("more records", lambda: len(written) > seen)
        finally:
            stop.set()
            writer.join()
        self.restore(topic)
        before, after = records(self.servers, topic, 2), records(self.others, topic, 2)
        self.assertGreater(sum(map(len, after)), 2100)
        self.assertLess(sum(map(len, after)), sum(map(len, before)))
        for whole, part in zip(before, after):
            self.assertEqual(part, whole[:len(part)])

    def test_a_topic_that_was_made_anew_is_read_anew(self) -> None:
        topic, gone = self.topic(retention_ms="-1"), self.topic()
        self.write(topic, 100)
        self.backup()
        self.run_cli(self.servers, "--yes", "topics", "delete", topic, gone)
        with Wire(self.servers[0].kafka) as client:
            self.until("its end", lambda: client.create_topic(topic, 1, {"retention.ms": "-1"}) ==
                       (0, None))
        await_current_metadata(self.servers)
        self.write(topic, 150, codec="gzip")
        second = self.backup()
        self.assertNotIn(gone, second["topics"])
        self.assertIn("recreated", "\n".join(second["notes"]))
        self.assertIn(f"topic {gone} was deleted", "\n".join(second["notes"]))
        self.restore(topic)
        self.assert_same(topic)

    def test_readers_of_the_text_protocol_go_on_where_they_were(self) -> None:
        topic = self.topic(retention_ms="-1")
        with Wire(self.servers[0].kafka):
            for number in range(8):
                self.assertEqual(cli(self.servers, "put", topic, str(number)).returncode, 0)
        self.assertEqual(self.run_cli(self.servers, "get", topic)["value"], "0")
        self.assertEqual(self.run_cli(self.servers, "get", topic)["value"], "1")
        self.backup()
        self.restore(topic)
        self.assertEqual(self.run_cli(self.others, "get", topic)["value"], "2")

    def test_what_exists_is_not_overwritten(self) -> None:
        topic, other = self.topic(), self.topic()
        self.write(topic, 10)
        self.backup()
        done = cli(self.servers, "restore", self.directory)
        self.assertEqual(done.returncode, FAILURE)
        self.assertIn(topic, done.stderr)
        self.restore(other)
        done = cli(self.others, "restore", self.directory, "--topics", f"{topic},{other}")
        self.assertEqual(done.returncode, FAILURE)
        self.assertIn(f"nothing was changed: {other};", done.stderr)
        self.assertFalse(self.is_there(topic))
        self.restore(topic)

    def is_there(self, topic: str) -> bool:
        return cli(self.others, "topics", "describe", topic).returncode != NOT_FOUND

    def test_a_damaged_backup_is_refused_before_anything_is_changed(self) -> None:
        topic = self.topic()
        self.write(topic, 500)
        self.backup()
        self.run_cli(self.servers, "backup", "verify", self.directory)
        found = sorted(Path(self.directory).glob("records-*"))[0]
        whole = found.read_bytes()
        for damaged in (whole[:-1], whole[:-9] + b"x" + whole[-8:], None):
            found.unlink()
            if damaged is not None:
                found.write_bytes(damaged)
            done = cli(self.servers, "backup", "verify", self.directory)
            self.assertEqual(done.returncode, FAILURE)
            self.assertIn(found.name, done.stderr)
            self.assertEqual(cli(self.others, "restore", self.directory).returncode, FAILURE)
            self.assertFalse(self.is_there(topic))

    def test_an_interrupted_restore_goes_on(self) -> None:
        """Killed again and again, later each time, until one is done."""
        topic = self.topic(2, retention_ms="-1")
        self.write(topic, 20_000, 2)
        self.delete_before(topic, 5000)
        self.commit("interrupted", {Place(topic, 1): (7, "")})
        self.backup()
        flags = ["--kafka", self.others[0].kafka, "--addr", self.others[0].client, "--admin",
                 self.others[0].admin]
        kills = 0
        while True:
            process = subprocess.Popen([os.environ["WALRUS_CLI"], *flags, "restore", self.directory,
                                        "--topics", topic], stdout=subprocess.DEVNULL,
                                       stderr=subprocess.PIPE, text=True)
            try:
                # Steps of 10 ms alone would take minutes with a slow build on a busy machine.
                _, said = process.communicate(timeout=0.01 * max(kills + 1, 1.2 ** kills))
                break
            except subprocess.TimeoutExpired:
                process.kill()
                process.communicate()
                kills += 1
        # The last kill may have come when all was done.
        if process.returncode != 0:
            self.assertIn("already exist", said)
        self.assertGreater(kills, 0)
        self.assert_same(topic, 2)
        self.assertEqual(self.offsets(self.others, "interrupted"),
                         self.offsets(self.servers, "interrupted"))

    def test_a_restore_that_was_interrupted_at_its_end_goes_on(self) -> None:
        """When one topic has its own settings already, and the other one still has the mark."""
        first, last = self.topic(retention_ms="-1"), self.topic(retention_ms="-1")
        self.write(first, 100)
        self.write(last, 100)
        self.backup()
        self.restore(first, last)
        self.run_cli(self.others, "topics", "alter", last, "-c", self.mark())
        await_current_metadata(self.others)
        self.restore(first, last)
        self.assert_same(first)
        self.assert_same(last)

    def mark(self) -> str:
        mark = crc32c(Path(self.directory, "manifest-000001").read_bytes())
        return f"follower.replication.throttled.replicas=0:{mark}"

    def restore_while_made(self, topic: str, config: str) -> subprocess.CompletedProcess:
        """The topic appears after the restore has looked: a lease holds it up at the records."""
        self.addCleanup(signal.signal, signal.SIGIO, signal.signal(signal.SIGIO, signal.SIG_IGN))
        with ThreadPoolExecutor() as pool:
            with ExitStack() as leases:
                files = [leases.enter_context(found.open("rb"))
                         for found in Path(self.directory).glob("records-*")]
                for held in files:
                    fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
                done = pool.submit(cli, self.others, "restore", self.directory, "--topics", topic)
                self.until("its wait", lambda: any(
                    fcntl.fcntl(held, fcntl.F_GETLEASE) != fcntl.F_WRLCK for held in files))
                self.run_cli(self.others, "topics", "create", topic, "-c", config,
                             "-c", "retention.ms=-1", "-c", "walrus.accept.gaps=true")
            return done.result()

    def test_the_last_request_of_an_interrupted_restore_may_come_late(self) -> None:
        topic = self.topic(retention_ms="-1")
        self.write(topic, 100)
        self.backup()
        done = self.restore_while_made(topic, self.mark())
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assert_same(topic)

    def test_a_topic_that_somebody_makes_meanwhile_is_not_filled(self) -> None:
        topic = self.topic(retention_ms="-1")
        self.write(topic, 100)
        self.backup()
        done = self.restore_while_made(topic, "retention.bytes=-1")
        self.assertEqual(done.returncode, FAILURE)
        self.assertIn(f"another client created topic {topic}", done.stderr)
        self.assertEqual(records(self.others, topic, 1), [[]])

    def test_servers_may_die_meanwhile(self) -> None:
        """Each time the last one does, it comes back on what its disk has."""
        topic = self.topic(3, retention_ms="-1")
        self.write(topic, 30_000, 3)
        for servers, verb in ((self.servers, "backup"), (self.others, "restore")):
            doors = ["--kafka", ",".join(server.kafka for server in servers), "--admin",
                     servers[0].admin, "--addr", servers[0].client, "--timeout", "60s"]
            chosen = ["--topics", topic] if verb == "restore" else []
            working = subprocess.Popen([os.environ["WALRUS_CLI"], *doors, verb, self.directory,
                                        *chosen], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                                       text=True)
            self.until("its beginning", lambda: working.poll() is not None or
                       self.has_begun(servers, verb, topic))
            servers[-1].kill()
            servers[-1].start()
            _, said = working.communicate(timeout=2 * PATIENCE_S)
            self.assertEqual(working.returncode, 0, said)
        self.until("all records", lambda: sum(map(len, records(self.servers, topic, 3))) == 30_000)
        self.assert_same(topic, 3)

    def has_begun(self, servers: list[Walrusd], verb: str, topic: str) -> bool:
        if verb == "backup":
            return any(Path(self.directory).glob("records-*"))
        with Wire(servers[0].kafka) as client:
            return client.leader(topic) is not None

    def test_records_may_be_deleted_meanwhile(self) -> None:
        topic = self.topic(retention_ms="-1")
        self.write(topic, 30_000)
        stop = threading.Event()

        def delete_on() -> None:
            for offset in range(100, 25_000, 100):
                if stop.is_set():
                    return
                self.delete_before(topic, offset)

        deleter = threading.Thread(target=delete_on)
        deleter.start()
        try:
            self.backup()
        finally:
            stop.set()
            deleter.join()
        saved = self.restore(topic)["records"]
        left, restored = (records(servers, topic, 1)[0] for servers in (self.servers, self.others))
        self.assertEqual(len(restored), saved)
        self.assertGreaterEqual(saved, len(left))
        self.assertEqual(restored[-len(left):], left)


if __name__ == "__main__":
    run_tests()
