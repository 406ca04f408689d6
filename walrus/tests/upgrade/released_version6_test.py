#!/usr/bin/env python3
"""Opens what cluster version 6 stores: a tiered topic or a share group, and their bucket.

released_version6_test.py --make ARCHIVE, --make-share ARCHIVE and --make-backup ARCHIVE create such
archives with the current programs.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from confluent_kafka import Producer, TopicPartition

from lib.committed import committed_offset, consumer_of, read
from lib.kafka_wire import Wire, batch
from lib.share_client import ACCEPT, REJECT, RELEASE, Group, Member
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd, extract_data
from released_version5_test import pack

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/version6.txz"))
SHARE_ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/share.txz"))
BACKUP_ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/backup.txz"))
CONFIGS = {"remote.storage.enable": "true", "local.retention.bytes": "1", "retention.ms": "-1",
           "walrus.segment.records": "10"}
COMMITTED = [b"%d" % number for number in range(30) if number % 3]


def broker(scratch: Path, data: str, *flags: str) -> "closing[Walrusd]":
    return closing(Walrusd(
        os.environ["WALRUSD"], "--ring-size-bytes=1MiB", "--wal-file-bytes=1MiB",
        "--retention-check-interval-ms=200", "--offsets-retention-minutes=50000000",
        f"--object-store=file://{scratch}/bucket", *flags, data_dir=scratch / data))


def cli(server: Walrusd, *arguments: str) -> None:
    subprocess.run([os.environ["WALRUS_CLI"], f"--timeout={PATIENCE_S:g}s", *arguments], check=True,
                   env=server.cli_environment())


def make(archive: str) -> None:
    """Every third transaction is aborted, and the last one is open at the checkpoint."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with broker(Path(scratch), "data") as server, Wire(server.kafka) as client:
            assert client.create_topic("t", 1, CONFIGS) == (0, None)
            producer = Producer({"bootstrap.servers": server.kafka, "transactional.id": "id"})
            producer.list_topics("t", PATIENCE_S)
            producer.init_transactions(PATIENCE_S)
            for number in range(31):
                producer.begin_transaction()
                producer.produce("t", b"%d" % number)
                producer.flush(PATIENCE_S)
                if number < 30:
                    (producer.commit_transaction if number % 3 else producer.abort_transaction)()
            consumer = consumer_of(server.kafka, "group")
            consumer.commit(offsets=[TopicPartition("t", 0, 7)], asynchronous=False)
            consumer.close()
            until("the offload of most segments", lambda: local_segments(server) < 4)
            cli(server, "cluster", "checkpoint")
            server.end()
        pack(archive, scratch, "data", "bucket")


def make_share(archive: str) -> None:
    """Of six records, 0 and 2 are accepted, 3 is released, and 4 waits for a dead-letter topic."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with broker(Path(scratch), "data") as server, Wire(server.kafka) as client:
            assert client.create_topic("t", 1, CONFIGS) == (0, None)
            for number in range(6):
                assert client.produce("t", batch(b"%d" % number)) == (0, number)
            member = Member(Group([server], "t", "workers",
                                  errors_deadletterqueue_topic_name="dlq.t"))
            member.acquire(6)
            for kind, offset in ((ACCEPT, 0), (ACCEPT, 2), (RELEASE, 3), (REJECT, 4)):
                assert member.acknowledge(kind, offset) == 0
            cli(server, "cluster", "checkpoint")
            server.kill()
        pack(archive, scratch, "data", "bucket")


def make_backup(archive: str) -> None:
    """A share group has accepted two of six records.  The broker has then lost its bucket."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with broker(Path(scratch), "data") as server, Wire(server.kafka) as client:
            assert client.create_topic("t", 1, {"retention.ms": "-1"}) == (0, None)
            for number in range(6):
                assert client.produce("t", batch(b"%d" % number)) == (0, number)
            member = Member(Group([server], "t", "workers", share_delivery_count_limit="2"))
            member.acquire(2)
            assert member.acknowledge(ACCEPT, 0, 1) == 0
            member.leave()
            cli(server, "backup", f"{scratch}/backup")
            cli(server, "cluster", "checkpoint")
            shutil.rmtree(Path(scratch, "bucket"))
            Path(scratch, "bucket").mkdir()
            cli(server, "--yes", "cluster", "object-store", "--reinitialize")
            server.kill()
        pack(archive, scratch, "data", "bucket", "backup")


def local_segments(server: Walrusd) -> int:
    [line] = [line for line in server.get("/metrics").splitlines()
              if line.startswith("walrus_segment_replicas ")]
    return int(line.split()[-1])


class Released(unittest.TestCase):
    def check(self, data: str, *flags: str) -> None:
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with broker(scratch, data, *flags) as server:
                self.assertEqual([value for _, _, value in read(server.kafka, "t")], COMMITTED)
                self.assertEqual(committed_offset(server.kafka, "group", "t"), 7)

    def test_the_broker_reads_its_history_from_the_bucket(self) -> None:
        self.check("data")

    def test_an_empty_broker_restores_the_checkpoint(self) -> None:
        self.check("empty", "--restore-from-object-store")

    def test_a_share_group_continues_after_a_restart_and_after_a_restore(self) -> None:
        [archive] = SHARE_ARCHIVES
        for data, *flags in (("data",), ("empty", "--restore-from-object-store")):
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with broker(scratch, data, *flags) as server, Wire(server.kafka) as client:
                group = Group([server], "t", "workers")
                member = Member(group)
                self.assertEqual(member.acquire(3), {1: 1, 3: 2, 5: 1})
                self.assertEqual(member.acknowledge(ACCEPT, 1, 3, 5), 0)
                client.create_topic("dlq.t", 1, {"errors.deadletterqueue.group.enable": "true"})
                until("the dead letter", lambda group=group: group.progress() == (6, 0))
                self.assertEqual(len(read(server.kafka, "dlq.t")), 1)
                member.disconnect()

    def test_a_backup_restores_its_share_group_and_the_group_config(self) -> None:
        [archive] = BACKUP_ARCHIVES
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        extract_data(archive, scratch)
        manifest = (scratch / "backup" / "manifest-000001").read_text()
        self.assertRegex(manifest, "^walrus-backup 2 ")
        with closing(Walrusd(os.environ["WALRUSD"])) as server:
            cli(server, "restore", f"{scratch}/backup")
            group = Group([server], "t", "workers")
            member = Member(group)
            for deliveries in (1, 2):
                self.assertEqual(member.acquire(1), {2: deliveries})
                self.assertEqual(member.acknowledge(RELEASE, 2), 0)
            until("the delivery limit", lambda: group.progress() == (3, 3))
            member.disconnect()

    def test_a_broker_uploads_its_records_again_to_a_reinitialized_bucket(self) -> None:
        [archive] = BACKUP_ARCHIVES
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        extract_data(archive, scratch)
        with broker(scratch, "data") as server:
            cli(server, "cluster", "checkpoint")
        with broker(scratch, "empty", "--restore-from-object-store") as server:
            self.assertEqual(len(read(server.kafka, "t")), 6)


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    elif len(sys.argv) == 3 and sys.argv[1] == "--make-share":
        make_share(sys.argv[2])
    elif len(sys.argv) == 3 and sys.argv[1] == "--make-backup":
        make_backup(sys.argv[2])
    else:
        unittest.main()
