#!/usr/bin/python3
"""A broker spreads its shards over several data directories, and starts only with all of them.

data_directories_test.py --make ARCHIVE stores a sharded data directory as a fixture.
"""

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

from lib.kafka_wire import Answer, Wire, batch
from lib.one_and_three import SMALL
from lib.waiting import until
from lib.walrusd_process import ANY_PORTS, Walrusd, clean_environment, run_walrusd

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/shards.txz"))
TOPICS = [f"t{number}" for number in range(8)]
DESCRIBE_LOG_DIRS = 35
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


def topics_by_directory(server):
    with Wire(server.kafka) as client:
        answer = Answer(client.ask(DESCRIBE_LOG_DIRS, 1, struct.pack(">i", -1))[4:])

    def topic():
        return (answer.text(), answer.list(lambda: [answer.take(each) for each in "iqqb"]))[0]

    return dict(answer.list(lambda: (answer.take("h"), answer.text(), answer.list(topic))[1:]))


def make(archive):
    """Needs a WALRUSD of a release that gives each shard its own store."""
    with closing(start()) as server:
        write(server, ["old"])
        restart(server, "--shards=2")
        write(server, TOPICS)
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

    def test_a_missing_shard_prevents_the_start_and_is_not_created_again(self):
        self.assertEqual(self.server.end(), 0)
        self.expect_refusal("there is no shard-1")
        self.second.rename(self.extra / "unmounted")
        self.expect_refusal("there is no shard-1", self.flag)
        self.assertFalse(self.second.exists())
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
        (disk / "ballast").write_bytes(bytes(48 << 20))
        flags = (f"--extra-data-dirs={disk}", "--loops=3")
        server = self.enterContext(closing(start(*flags)))
        write(server, TOPICS)
        placed = topics_by_directory(server)
        full, other = (placed[f"{path}/node_1"][0] for path in (disk, server.data_dir))
        value = b"x" * 50_000
        large, offsets = batch(value), []
        with Wire(server.kafka) as client:
            while (response := client.produce(full, large))[0] == 0:
                offsets.append(response[1])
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


if __name__ == "__main__":
    make(sys.argv[2]) if sys.argv[1:2] == ["--make"] else unittest.main()
