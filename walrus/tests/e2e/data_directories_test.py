#!/usr/bin/env python3
"""A broker spreads its partitions over several data directories, and survives the loss of one.

data_directories_test.py --make ARCHIVE stores a directory with an unfinished move as a fixture.
"""

import fcntl
import os
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from lib.kafka_wire import Wire, batch
from lib.one_and_three import SMALL
from lib.partition_requests import alter_configs, move_replica
from lib.waiting import until
from lib.walrusd_process import ANY_PORTS, Walrusd, clean_environment, run_walrusd

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/shards.txz"))
MOVING = sorted(Path(__file__).parents[1].glob("released/*/moving.txz"))
TOPICS = [f"t{number}" for number in range(8)]
UNKNOWN_TOPIC_OR_PARTITION = 3
LOG_DIR_NOT_FOUND = 57
KAFKA_STORAGE_ERROR = 56


def start(*flags, **options):
    return Walrusd(os.environ["WALRUSD"], *SMALL, *flags,
                   environment=clean_environment(WALRUS_LOOPS="1"), **options)


def restart(server, *flags):
    server.kill()
    server.flags = (*SMALL, *flags)
    server.start()


def write(server, topics):
    with Wire(server.kafka) as client:
        for topic in topics:
            assert client.create_topic(topic, 1, {"retention.ms": "-1"}) == (0, None)
            assert client.produce(topic, batch(f"in {topic}".encode())) == (0, 0)


def expect_records(server, topics):
    with Wire(server.kafka) as client:
        for topic in topics:
            until(f"the record of {topic}",
                  lambda topic=topic: f"in {topic}".encode() in client.fetch(topic, 0)[1])


def log_dirs(server):
    """Returns the error and the replicas (topic, size, is_future) of each directory."""
    with Wire(server.kafka) as client:
        results = client.ask("DescribeLogDirs", 1, Topics=None)["Results"]
    return {each["LogDir"]: (each["ErrorCode"], [
        (topic["Name"], partition["PartitionSize"], partition["IsFutureKey"])
        for topic in each["Topics"] for partition in topic["Partitions"][:1]]) for each in results}


def topics_by_directory(server):
    return {path: [each[0] for each in topics] for path, (_, topics) in log_dirs(server).items()}


def move(server, topic, directory):
    """Asks for partition 0 to be moved, and returns the error code."""
    with Wire(server.kafka) as client:
        return move_replica(client, topic, directory)


def await_moves(server):
    until("the end of the moves", lambda: "\nwalrus_data_dir_moves 0\n" in server.get("/metrics"))


LARGE = b"x" * 50_000


def fill(server, topic, count=100):
    with Wire(server.kafka) as client:
        for _ in range(count):
            assert client.produce(topic, batch(LARGE))[0] == 0


def expect_filled(server, topic, count=100):
    with Wire(server.kafka) as client:
        for offset in range(1, count + 1):
            until(f"offset {offset}", lambda at=offset: LARGE in client.fetch(topic, at)[1])


def make(archive):
    """The fixture has a second directory data/extra, to which the topic t0 is moving."""
    with closing(start()) as server:
        write(server, TOPICS[:1])
        fill(server, TOPICS[0])
        extra = server.data_dir / "extra"
        restart(server, f"--extra-data-dirs={extra}", "--repair-rate-bytes=1000000")
        write(server, TOPICS[1:])
        assert move(server, TOPICS[0], f"{extra}/node_1") == 0
        until("a partial copy", lambda: any(
            future and size > 0 for _, size, future in log_dirs(server)[f"{extra}/node_1"][1]))
        write(server, ["old"])
        server.kill()
        subprocess.run(["tar", "--owner=0", "--group=0", "--sparse", "-cJf", archive, "-C",
                        server.directory, "data"], check=True)


class TwoDirectories(unittest.TestCase):
    def setUp(self):
        self.extra = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.flag = f"--extra-data-dirs={self.extra}"
        self.server = self.enterContext(closing(start()))
        write(self.server, ["old"])
        restart(self.server, self.flag, "--loops=3")
        write(self.server, TOPICS)
        self.first = self.server.data_dir / "node_1/cluster"
        self.second = self.extra / "node_1/cluster/shard-1"

    def expect_refusal(self, message, *flags):
        done = run_walrusd(f"--data-dir={self.server.data_dir}", *ANY_PORTS, *SMALL, *flags)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(message, done.stderr)

    def test_new_partitions_use_both_directories_and_open_with_any_settings(self):
        placed = topics_by_directory(self.server)
        self.assertAlmostEqual(len(placed[f"{self.extra}/node_1"]), (len(TOPICS) + 1) / 2, delta=1)
        self.assertIn("old", placed[f"{self.server.data_dir}/node_1"])
        for flags in (["--loops=1"], ["--loops=8", "--shards=5"], ["--loops=2", "--shards=1"]):
            restart(self.server, self.flag, *flags)
            expect_records(self.server, ["old", *TOPICS])
            self.assertEqual(topics_by_directory(self.server), placed)

    def test_a_partition_moves_at_the_repair_rate_and_its_former_disk_can_be_removed(self):
        restart(self.server, self.flag, "--loops=3", "--repair-rate-bytes=100000")
        first, second = f"{self.server.data_dir}/node_1", f"{self.extra}/node_1"
        topic, *others = topics_by_directory(self.server)[second]
        expect_records(self.server, [topic])
        fill(self.server, topic)
        self.assertEqual(move(self.server, topic, "/nowhere"), LOG_DIR_NOT_FOUND)
        self.assertEqual(move(self.server, "unknown", first), UNKNOWN_TOPIC_OR_PARTITION)
        self.assertEqual(move(self.server, topic, first), 0)
        listed = {path: [future for name, _, future in replicas if name == topic]
                  for path, (_, replicas) in log_dirs(self.server).items()}
        self.assertEqual(listed, {first: [True], second: [False]})
        restart(self.server, self.flag, "--loops=4", "--shards=3")
        expect_records(self.server, TOPICS)
        for each in others:
            self.assertEqual(move(self.server, each, first), 0)
        await_moves(self.server)
        self.assertEqual(topics_by_directory(self.server)[second], [])
        restart(self.server, "--forget-offline-data-dirs")
        restart(self.server)
        expect_records(self.server, TOPICS)
        expect_filled(self.server, topic)

    def test_kafkas_throttle_replaces_the_repair_rate_of_a_move(self):
        restart(self.server, self.flag, "--repair-rate-bytes=1")
        topic = topics_by_directory(self.server)[f"{self.extra}/node_1"][0]
        expect_records(self.server, [topic])
        fill(self.server, topic)
        self.assertEqual(move(self.server, topic, f"{self.server.data_dir}/node_1"), 0)
        with Wire(self.server.kafka) as client:
            throttle = {"replica.alter.log.dirs.io.max.bytes.per.second": "1000000000"}
            self.assertEqual(alter_configs(client, "1", throttle, kind=4), 0)
        await_moves(self.server)
        expect_filled(self.server, topic)

    def test_an_unmounted_disk_is_offline_and_is_not_created_again(self):
        placed = topics_by_directory(self.server)
        self.assertEqual(self.server.end(), 0)
        self.expect_refusal("there is no shard-1")
        self.second.rename(self.extra / "unmounted")
        restart(self.server, self.flag)
        self.assertEqual(log_dirs(self.server)[f"{self.extra}/node_1"], (KAFKA_STORAGE_ERROR, []))
        expect_records(self.server, placed[f"{self.server.data_dir}/node_1"])
        checks = self.server.get("/readyz?verbose")
        self.assertIn(f"offline data directories: {self.extra};", checks)
        write(self.server, ["new"])
        self.assertFalse(self.second.exists())
        self.assertEqual(self.server.end(), 0)
        (self.extra / "unmounted").rename(self.second)
        restart(self.server, self.flag)
        expect_records(self.server, ["new", *TOPICS])

    def test_a_config_file_cannot_forget_directories_at_every_start(self):
        config = self.extra / "walrus.toml"
        config.write_text("forget_offline_data_dirs = true\n")
        self.expect_refusal("a config file cannot set this", "--check-config", f"--config={config}")

    def test_another_brokers_shard_prevents_the_start(self):
        self.assertEqual(self.server.end(), 0)
        shutil.rmtree(self.second)
        shutil.copytree(self.first / "replicas", self.second / "replicas")
        self.expect_refusal("holds another shard's data", self.flag)

    def test_a_stopped_brokers_shard_can_be_moved_to_another_directory(self):
        self.assertEqual(self.server.end(), 0)
        shutil.copytree(self.second, self.first / "shard-1")
        self.expect_refusal("it is in both", self.flag)
        restart(self.server)
        expect_records(self.server, TOPICS)

    def test_a_lost_first_directory_does_not_start_a_new_cluster(self):
        self.assertEqual(self.server.end(), 0)
        self.server.data_dir.rename(self.extra / "unmounted")
        self.expect_refusal("has shards of this broker", self.flag)
        self.assertFalse((self.server.data_dir / "node_1/cluster").exists())

    def test_a_directory_that_is_listed_twice_is_rejected(self):
        for value in (f"{self.extra}, {self.extra}/.", self.server.data_dir):
            self.expect_refusal("is listed twice", "--check-config", f"--extra-data-dirs={value}")


class OneFullDisk(unittest.TestCase):
    def test_only_its_partitions_reject_writes_and_they_recover_without_loss(self):
        disk = Path(self.enterContext(tempfile.TemporaryDirectory()))
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", disk]).returncode:
            self.skipTest("SKIPPED: a small disk needs the permission to mount")
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        flags = (f"--extra-data-dirs={disk}", "--loops=3")
        server = self.enterContext(closing(start(*flags)))
        write(server, TOPICS)
        placed = topics_by_directory(server)
        full, other = (placed[f"{path}/node_1"][0] for path in (disk, server.data_dir))
        (disk / "ballast").write_bytes(bytes(32 << 20))
        value = b"x" * 50_000
        large, offsets = batch(value), []
        with Wire(server.kafka) as client:
            while (response := client.produce(full, large))[0] == 0:
                offsets.append(response[1])
            self.assertTrue(offsets, "the disk was full from the start")
            # The outcome of the write that was in flight is unknown, so it has another error.
            until("a rejection", lambda: client.produce(full, large)[0] == KAFKA_STORAGE_ERROR)
            for _ in range(200):
                self.assertEqual(client.produce(other, large)[0], 0)
            (disk / "ballast").unlink()
            until("a write to the freed disk", lambda: client.produce(full, large)[0] == 0)
        restart(server, *flags)
        expect_records(server, TOPICS)
        with Wire(server.kafka) as client:
            for offset in offsets:
                self.assertIn(value, client.fetch(full, offset)[1])


@unittest.skipUnless(shutil.which("mkfs.ext4"), "SKIPPED: a failing disk needs mkfs.ext4")
class OneFailedDisk(unittest.TestCase):
    def mount(self):
        if subprocess.run(["mount", "-o", "loop", self.image, self.disk]).returncode:
            self.skipTest("SKIPPED: a failing disk needs the permission to mount")

    def shut_down_file_system(self):
        """Makes all further I/O fail, as ext4 does after an error of its device."""
        ext4_ioc_shutdown, without_flush = 0x8004587D, 2
        descriptor = os.open(self.disk, os.O_RDONLY)
        fcntl.ioctl(descriptor, ext4_ioc_shutdown, struct.pack("I", without_flush))
        os.close(descriptor)

    def test_the_broker_continues_and_serves_the_disk_again_after_a_restart(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.image, self.disk = root / "image", root / "disk"
        self.disk.mkdir()
        subprocess.run(["mkfs.ext4", "-q", self.image, "512M"], check=True, capture_output=True)
        self.mount()
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.disk], check=False)
        flags = (f"--extra-data-dirs={self.disk}", "--loops=3")
        server = self.enterContext(closing(start(*flags)))
        write(server, TOPICS)
        placed = topics_by_directory(server)
        lost, other = (placed[f"{path}/node_1"][0] for path in (self.disk, server.data_dir))
        fill(server, lost)
        self.shut_down_file_system()
        with Wire(server.kafka) as client:
            self.assertNotEqual(client.produce(lost, batch(b"unacknowledged"))[0], 0)
        self.assertIn("\nwalrus_offline_data_dirs 1\n", server.get("/metrics"))
        self.assertEqual(move(server, other, f"{self.disk}/node_1"), KAFKA_STORAGE_ERROR)
        fill(server, other)
        write(server, ["new", "newer"])
        self.assertEqual(server.end(), 0)
        subprocess.run(["umount", self.disk], check=True)
        # Another process's mount namespace can keep the failed file system alive.  Mounting the
        # same image would then return that file system.
        failed, self.image = self.image, root / "repaired"
        subprocess.run(["cp", "--sparse=always", failed, self.image], check=True)
        self.mount()
        restart(server, *flags)
        expect_records(server, ["new", "newer", *TOPICS])
        expect_filled(server, lost)


class Defaults(unittest.TestCase):
    def test_each_further_loop_gets_a_shard_and_no_wal_of_its_own(self):
        with closing(start()) as server:
            write(server, TOPICS)
            restart(server, "--loops=5", "--memory-budget=2GiB")
            expect_records(server, TOPICS)
            counts = re.findall(r"(?m)^walrus_shard_partitions\S+ (\d+)$", server.get("/metrics"))
            self.assertEqual(counts, ["0", "2", "2", "2", "2"])
            self.assertEqual(list(server.data_dir.glob("node_1/cluster/shard-*")), [])


class Released(unittest.TestCase):
    def test_a_stored_directory_with_shards_opens(self):
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            with closing(start(found=archive)) as server:
                expect_records(server, ["old", *TOPICS])
                write(server, ["new"])
                for flags in (["--loops=4", "--shards=3"], ["--shards=1"]):
                    restart(server, *flags)
                    expect_records(server, ["old", "new", *TOPICS])

    def test_a_stored_move_between_directories_is_finished(self):
        self.assertTrue(MOVING)
        for archive in MOVING:
            with closing(start("--check-config", found=archive, wait=False)) as server:
                restart(server, f"--extra-data-dirs={server.data_dir}/extra")
                expect_records(server, ["old", *TOPICS])
                await_moves(server)
                self.assertIn(TOPICS[0], list(topics_by_directory(server).values())[1])
                expect_filled(server, TOPICS[0])


if __name__ == "__main__":
    make(sys.argv[2]) if sys.argv[1:2] == ["--make"] else unittest.main()
