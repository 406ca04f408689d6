"""Fills the disks of a cluster, and follows the remedies of the manual and the alerts.

    WALRUS_FULL_DISK_BROKERS    the number of brokers (default 3)
    WALRUS_FULL_DISK_FS         tmpfs (default) or ext4
    WALRUS_FULL_DISK_COMMIT_S   for how long a group commits on full disks (default 1)
    WALRUS_FULL_DISK_RESUME_S   the time within which writes must resume (default 60)
    WALRUS_FULL_DISK_FILE_MIB   wal_file_bytes in MiB; a disk holds 20 such files (default 4)
    WALRUS_FULL_DISK_FLAGS      further flags of walrusd, such as --loops=4
"""

import contextlib
import errno
import json
import os
import re
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from lib.cluster import Cluster
from lib.kafka_wire import Wire, batch
from lib.partition_requests import alter_configs, delete_records, fetch_batches
from lib.record_batches import batch_at
from lib.share_client import ACCEPT, Group, Member
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd

BROKERS = int(os.environ.get("WALRUS_FULL_DISK_BROKERS", "3"))
FILE_SYSTEM = os.environ.get("WALRUS_FULL_DISK_FS", "tmpfs")
COMMIT_S = float(os.environ.get("WALRUS_FULL_DISK_COMMIT_S", "1"))
RESUME_S = float(os.environ.get("WALRUS_FULL_DISK_RESUME_S", PATIENCE_S))
FILE_BYTES = int(os.environ.get("WALRUS_FULL_DISK_FILE_MIB", "4")) << 20
DISK_BYTES = 20 * FILE_BYTES
FLAGS = (f"--wal-file-bytes={FILE_BYTES}", "--ring-size-bytes=4MiB",
         "--retention-check-interval-ms=500", *os.environ.get("WALRUS_FULL_DISK_FLAGS", "").split())
KAFKA_STORAGE_ERROR = 56
GROUP_RESOURCE = 32
LARGE, SMALL = batch(bytes(100_000)), batch(b"small")


def metric(server: Walrusd, name: str) -> float:
    return float(re.findall(rf"^{name} (\S+)$", server.get("/metrics"), re.MULTILINE)[0])


def take_last_byte(disk: Path) -> None:
    """Fills the file system, as another program would."""
    with open(disk / "other-program", "ab", buffering=0) as file:
        for size in (1 << 20, 1 << 10):
            try:
                while True:
                    file.write(bytes(size))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise


class FullDisks(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.disks: list[Path] = []
        self.servers: list[Walrusd] = []
        self.acknowledged: dict[str, list[int]] = {}
        self.cluster = Cluster(os.environ["WALRUSD"], *FLAGS, add_cleanup=self.addCleanup)

    def add_brokers(self, count: int, file_system: str = FILE_SYSTEM) -> None:
        for _ in range(count):
            number = len(self.servers) + 1
            self.disks.append(self.mount(self.root / str(number), file_system))
            self.servers.append(self.cluster.add(number, data_dir=self.disks[-1] / "data"))
        self.await_brokers()

    def mount(self, disk: Path, file_system: str) -> Path:
        disk.mkdir()
        source = ["-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs"]
        if file_system == "ext4":
            image = f"{disk}.image"
            subprocess.run(["mkfs.ext4", "-q", "-b4096", "-m0", "-N1024", image,
                            f"{DISK_BYTES * 9 // 8 >> 10}k"], check=True, capture_output=True)
            source = ["-o", "loop", image]
        if subprocess.run(["mount", *source, disk]).returncode:
            self.skipTest("SKIPPED: a small disk needs the permission to mount")
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        return disk

    def enlarge(self, disk: Path) -> None:
        subprocess.run(["mount", "-o", f"remount,size={4 * DISK_BYTES}", disk], check=True)

    def await_brokers(self) -> None:
        until("all brokers to be live", lambda: all(
            [node["state"] for node in json.loads(server.get("/v1/nodes"))["nodes"]] ==
            ["live"] * len(self.servers) for server in self.servers))

    def cli(self, *arguments: str, check: bool = True) -> str:
        done = subprocess.run([os.environ["WALRUS_CLI"], *arguments], capture_output=True,
                              text=True, env=self.servers[0].cli_environment())
        self.assertFalse(check and done.returncode, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def create(self, prefix: str, configs: dict[str, str] | None = None) -> list[str]:
        """Creates one topic per broker, each with one partition."""
        topics = [f"{prefix}-{number}" for number in range(len(self.servers))]
        configs = {"retention.ms": "-1", **(configs or {})}  # The records date from 1970.
        with Wire(self.servers[0].kafka) as client:
            for topic in topics:
                self.assertEqual(client.create_topic(topic, 1, configs), (0, None))
        return topics

    def leader(self, topic: str) -> Wire:
        running = [server.kafka for server in self.servers if server.process]
        with Wire(running[0]) as client:
            return Wire(until(f"a leader of {topic}", lambda: (
                address if (address := client.leader(topic)) in running else None)))

    def produce(self, topic: str, records: bytes) -> int:
        with self.leader(topic) as client:
            error, offset = client.produce(topic, records)
        if error == 0:
            self.acknowledged.setdefault(topic, []).append(offset)
        return error

    def fill(self, topics: list[str], records: bytes = LARGE) -> None:
        """Interleaves the topics until all of them have been rejected for a whole second."""
        written_at = time.monotonic()

        def is_full() -> bool:
            nonlocal written_at
            while 0 in (errors := {self.produce(topic, records) for topic in topics}):
                written_at = time.monotonic()
            return errors == {KAFKA_STORAGE_ERROR} and time.monotonic() > written_at + 1
        until("every topic to be rejected", is_full, 5 * PATIENCE_S, 0.1)

    def expect_writes(self, topics: list[str], remedy: str) -> None:
        began = time.monotonic()
        until(f"writes after {remedy}",
              lambda: all(self.produce(topic, SMALL) == 0 for topic in topics), RESUME_S, 0.1)
        print(f"writes succeeded {time.monotonic() - began:.1f} s after {remedy}", flush=True)

    def expect_records(self, topics: list[str]) -> None:
        def has_read(topic: str, missing: set[int]) -> bool:
            # Fetch fails for a moment while the leader changes.
            with self.leader(topic) as client, contextlib.suppress(AssertionError, ConnectionError):
                while missing and (batches := fetch_batches(client, topic, min(missing))):
                    if batches[0].last != min(missing):
                        break
                    missing.difference_update(each.last for each in batches)
            return not missing
        for topic in topics:
            offsets = set(self.acknowledged[topic])
            until(f"the records of {topic}", lambda: has_read(topic, offsets))

    def commit(self, topics: list[str], seconds: float) -> None:
        consumer = Consumer({"bootstrap.servers": self.servers[0].kafka, "group.id": "readers"})
        with contextlib.closing(consumer):
            end, offset = time.monotonic() + seconds, 0
            while offset == 0 or time.monotonic() < end:
                offset += 1
                wanted = [TopicPartition(topic, 0, offset) for topic in topics]
                consumer.commit(offsets=wanted, asynchronous=False)
            stored = consumer.committed(wanted, PATIENCE_S)
        self.assertEqual({each.offset for each in stored}, {offset})
        print(f"{offset} commits succeeded on full disks", flush=True)

    def test_full_disks_stay_in_service_and_deleting_a_topic_frees_them(self) -> None:
        self.add_brokers(BROKERS)
        kept, deleted = self.create("kept"), self.create("deleted")
        producer = Producer({"bootstrap.servers": self.servers[0].kafka, "transactional.id": "t",
                             "transaction.timeout.ms": 600_000})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce(kept[0], b"open")
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.fill(kept + kept + deleted)  # Two thirds of each WAL file stay live.
        self.assertIn("has a full disk", self.cli("doctor", check=False))
        self.assertTrue(any(metric(server, "walrus_disk_full") for server in self.servers))
        producer.commit_transaction(PATIENCE_S)
        del producer
        with self.leader(kept[0]) as client:
            until("the marker", lambda: fetch_batches(client, kept[0], 0, committed=True))
        self.commit(kept, COMMIT_S)
        self.expect_records(kept + deleted)
        self.assertEqual(self.servers[0].end(), 0)
        self.servers[0].start()
        self.servers[-1].kill()
        self.servers[-1].start()
        self.await_brokers()
        self.expect_records(kept + deleted)
        for topic in deleted:
            self.cli("topics", "delete", "--yes", topic)
        self.expect_writes(kept, "deleting topics")
        self.expect_records(kept)

    def test_deleting_records_and_lowering_the_retention_free_full_disks(self) -> None:
        self.add_brokers(BROKERS)
        topics = self.create("trimmed")
        self.fill(topics)
        for topic in topics:
            offset = self.acknowledged[topic][-1] * 95 // 100

            def is_deleted() -> bool:
                with self.leader(topic) as client:
                    return delete_records(client, topic, offset) == 0
            until("DeleteRecords", is_deleted)
        self.expect_writes(topics, "DeleteRecords")
        for config in ("retention.ms", "retention.bytes"):
            topics = self.create(config)
            self.fill(topics)
            for topic in topics:
                self.cli("topics", "alter", topic, "--config", f"{config}=1000")
            self.expect_writes(topics, f"lowering {config}")

    def test_compaction_frees_full_disks(self) -> None:
        self.add_brokers(BROKERS)
        others = self.create("other")
        topics = self.create("table", {"cleanup.policy": "compact",
                                       "min.compaction.lag.ms": "3600000"})
        self.fill(topics, batch(bytes(100_000), b"key"))
        for topic in topics:
            self.cli("topics", "alter", topic, "--config", "min.compaction.lag.ms=0")
            del self.acknowledged[topic][:-1]
        self.expect_writes(others, "allowing compaction")
        self.expect_records(topics)

    def test_brokers_start_after_another_program_has_taken_the_last_byte(self) -> None:
        self.add_brokers(BROKERS)
        topics = self.create("disk") + self.create("process", {"walrus.durability": "process"})
        self.fill(topics)
        for _ in range(2):
            for server in self.servers:
                server.kill()
            for server, disk in zip(self.servers, self.disks):
                take_last_byte(disk)
                server.start(wait=False)
            for server in self.servers:
                server.wait_until_ready()
            self.await_brokers()
            self.expect_records(topics)
        self.commit(topics, 0)
        for topic in topics:
            self.cli("topics", "delete", "--yes", topic)
        self.expect_writes(self.create("new"), "deleting topics beside another program")

    def test_a_share_group_frees_full_disks_by_finishing_its_records(self) -> None:
        self.add_brokers(BROKERS)
        topic = self.create("queue", {"walrus.reclaim.read": "true",
                                      "walrus.segment.records": "50"})[0]
        member = Member(Group(self.servers, topic))
        self.addCleanup(member.disconnect)
        for offset in range(20):  # These acknowledgements go to the coordinator log.
            until("a record", lambda: self.produce(topic, SMALL) == 0)
            self.assertEqual(member.acquire(1), {offset: 1})
            self.assertEqual(member.acknowledge(ACCEPT, offset), 0)
        self.fill([topic])
        for server in self.servers:
            server.kill()
        for server, disk in zip(self.servers, self.disks):
            take_last_byte(disk)
            server.start(wait=False)
        for server in self.servers:
            server.wait_until_ready()
        self.await_brokers()
        member.disconnect()
        unfinished = set(self.acknowledged[topic][20:])

        def has_finished() -> bool:
            acquired = member.fetch(10)
            self.assertLessEqual(20, min(acquired, default=20))
            if acquired and member.acknowledge(ACCEPT, *acquired) == 0:
                unfinished.difference_update(acquired)
            return not unfinished or member.group.progress()[1] == 0
        until("the group to finish", has_finished)
        self.expect_writes([topic], "finishing the records")

    def test_a_coordinator_log_is_created_written_and_loaded_on_full_disks(self) -> None:
        self.add_brokers(BROKERS)
        topic, others = self.create("queue")[0], self.create("other")
        # Each acknowledgement takes a block of 4 KiB, so together they exceed the reserve.
        count = 5 * FILE_BYTES // 4096
        for _ in range(count // 256 + 1):
            until("records", lambda: self.produce(topic, batch_at(256 * [1_000], b"job")) == 0)
        self.fill(others)
        member = Member(Group(self.servers, topic))
        self.addCleanup(member.disconnect)
        before = metric(self.servers[0], "walrus_raft_applied_index")
        for first in range(0, count, 64):
            self.assertEqual(list(member.acquire(64)), list(range(first, first + 64)))
            for offset in range(first, first + 64):
                self.assertEqual(member.acknowledge(ACCEPT, offset), 0)
        self.assertLess(metric(self.servers[0], "walrus_raft_applied_index") - before, count / 20)
        self.assertTrue(any(metric(server, "walrus_disk_full") for server in self.servers))
        for server in self.servers:
            server.kill()
        for server in self.servers:
            server.start(wait=False)
        for server in self.servers:
            server.wait_until_ready()
        member.disconnect()
        self.assertEqual(list(member.acquire(1)), [count])
        for other in others:
            self.cli("topics", "delete", "--yes", other)
        self.expect_writes([topic], "deleting topics after many acknowledgements")

    def test_the_metadata_log_and_the_rewrite_reuse_their_files_without_free_space(self) -> None:
        self.add_brokers(1)
        kept, deleted = self.create("kept"), self.create("deleted")
        self.fill(kept + deleted)
        take_last_byte(self.disks[0])
        with Wire(self.servers[0].kafka) as client:
            # Each request stores the group's id again.
            for number in range(5 * FILE_BYTES // 1000):
                timeout = {"consumer.session.timeout.ms": str(45_000 + number % 2)}
                self.assertEqual(alter_configs(client, 1000 * "g", timeout, GROUP_RESOURCE), 0)
        self.cli("topics", "delete", "--yes", deleted[0])
        self.expect_writes(kept, "deleting a topic without free space")
        self.expect_records(kept)

    def test_one_full_broker_stops_no_partition_and_catches_up_on_a_larger_disk(self) -> None:
        self.add_brokers(3, "tmpfs")
        for disk in self.disks[:2]:
            self.enlarge(disk)
        topics = self.create("events")
        for _ in range(DISK_BYTES // len(LARGE) // len(topics)):
            for topic in topics:
                until("a write", lambda: self.produce(topic, LARGE) == 0)
        full = self.servers[2]
        # The other two brokers can acknowledge the writes while broker 3 lags.
        until("the full disk", lambda: metric(full, "walrus_disk_full") == 1)
        self.assertGreaterEqual(metric(full, "walrus_disk_available_bytes"), FILE_BYTES)
        until("may-stop to name the full disk", lambda: re.search(
            r"(?s)must not be stopped.*broker 3 has a full disk",
            self.cli("cluster", "may-stop", "1", check=False)))
        until("missing replicas", lambda: metric(full, "walrus_under_replicated_segments"))
        self.assertEqual(metric(full, "walrus_broker_loss_needed_bytes"), 0)
        self.assertEqual(self.servers[1].end(), 0)
        self.expect_records(topics)
        self.servers[1].start()
        self.await_brokers()
        self.enlarge(self.disks[2])
        until("space", lambda: metric(full, "walrus_disk_low") == 0)
        until("the repair", lambda: metric(full, "walrus_under_replicated_segments") == 0)
        self.assertEqual(self.servers[1].end(), 0)
        self.expect_writes(topics, "enlarging the disk")
        self.expect_records(topics)

    def test_repair_warns_in_time_and_pauses_before_producers_are_rejected(self) -> None:
        self.add_brokers(4, "tmpfs")
        first = self.servers[0]
        configs = {"segment.bytes": str(1 << 20)}
        kept, deleted = self.create("kept", configs), self.create("deleted", configs)

        def loss_fits() -> bool:
            return (metric(first, "walrus_broker_loss_needed_bytes") <=
                    metric(first, "walrus_broker_loss_available_bytes"))
        self.assertTrue(loss_fits())
        while not any(metric(server, "walrus_disk_low") for server in self.servers):
            for topic in kept + deleted * 3:
                self.produce(topic, LARGE)
        until("the condition of the alert", lambda: not loss_fits())
        self.assertRegex(self.cli("doctor", check=False), r"warning +space +replacing the replicas")
        until("the warning of may-stop", lambda: "replicas of broker 4 needs about" in self.cli(
            "cluster", "may-stop", "4", check=False))
        self.assertEqual(self.servers.pop().end(), 0)
        until("missing replicas", lambda: metric(first, "walrus_under_replicated_segments"))
        self.cli("cluster", "repair")
        self.expect_writes(kept, "stopping a broker")
        until("the repair to pause", lambda: "are paused" in self.cli("doctor", check=False))
        waiting = self.cli("--yes", "--timeout", "7s", "cluster", "decommission", "4", check=False)
        self.assertIn("low on space", waiting)
        self.assertNotIn("credentials", waiting)
        for topic in deleted:
            self.cli("topics", "delete", "--yes", topic)
        until("the repair", lambda: metric(first, "walrus_under_replicated_segments") == 0)
        for server in self.servers:
            until("the end of the alert", lambda: metric(server, "walrus_disk_low") == 0)
            self.assertNotIn("the disk is full", server.log())
        self.expect_records(kept)


if __name__ == "__main__":
    unittest.main(verbosity=2)
