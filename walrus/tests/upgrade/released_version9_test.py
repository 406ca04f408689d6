#!/usr/bin/env python3
"""Opens what cluster version 9 stores: incomplete replicas, and a checkpoint of format 3.

released_version9_test.py --make ARCHIVE creates such an archive with the current programs.
"""

import json
import sys
import tempfile
import unittest
from contextlib import AbstractContextManager
from pathlib import Path

from lib.kafka_wire import Wire
from lib.log_dirs import move_partition
from lib.partition_requests import list_offset
from lib.waiting import until
from lib.walrusd_process import Walrusd, extract_data
from released_version5_test import pack
from released_version7_test import DEFAULT, EARLIEST, take_producer_id
from released_version8_test import CONFIGS, STAGES, is_local, restore
from torn_topics_test import RECORDS, broker, cli, count_records, write

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/version9.txz"))
SHORT_SEGMENTS = {"walrus.segment.records": "2"}
SEALED_SEGMENTS = len(STAGES) * RECORDS // 2


def with_second_disk(scratch: Path, name: str) -> AbstractContextManager[Walrusd]:
    Path(scratch, name).mkdir(exist_ok=True)
    started: AbstractContextManager[Walrusd] = broker(
        scratch, "data", DEFAULT, f"--extra-data-dirs={scratch}/{name}")
    return started


def count_incomplete(server: Walrusd) -> int:
    segments = json.loads(server.get("/v1/segments"))["segments"]
    return sum(len(each["incomplete_replicas"]) for each in segments)


def write_stage(server: Walrusd, written: int) -> None:
    """Appends to every topic, lets the consumed segments be deleted, and takes a checkpoint."""
    for topic in (*CONFIGS, "queue"):
        write(server, topic, 0)
    cli(server, "groups", "reset", "workers", "queue", "--to=end").check_returncode()
    with Wire(server.kafka) as client:
        until("the deletion", lambda: written in list_offset(client, "queue", EARLIEST))
        until("the offload", lambda: not is_local(client, "tiered"))
    cli(server, "cluster", "checkpoint").check_returncode()


def make(archive: str) -> None:
    """The disk of the topic `local` is unmounted before the metadata snapshot, and after it."""
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        (scratch / "bucket").mkdir()
        with with_second_disk(scratch, "second") as server, Wire(server.kafka) as client:
            for topic, configs in (CONFIGS | {"queue": {"walrus.reclaim.read": "true"}}).items():
                assert client.create_topic(topic, 1, configs | SHORT_SEGMENTS) == (0, None)
                disk = "second" if topic == "local" else "data"
                move_partition(server, topic, scratch / disk / "node_1")
            server.end()
        for number, _ in enumerate(STAGES, start=1):
            with with_second_disk(scratch, "second") as server:
                until("complete replicas", lambda: count_incomplete(server) == 0)
                write_stage(server, number * RECORDS)
                server.end()
            with with_second_disk(scratch, "unmounted") as server, Wire(server.kafka) as client:
                expected = number * RECORDS // 2
                until("incomplete replicas", lambda at=expected: count_incomplete(server) == at)
                while not list(scratch.glob("data/**/snapshots/*")):
                    for _ in range(500):
                        take_producer_id(client)
        pack(archive, directory, "data", "second", "bucket")


class Released(unittest.TestCase):
    def extract_all(self) -> list[Path]:
        self.assertTrue(ARCHIVES)
        scratches = [Path(self.enterContext(tempfile.TemporaryDirectory())) for _ in ARCHIVES]
        for archive, scratch in zip(ARCHIVES, scratches, strict=True):
            extract_data(archive, scratch)
        return scratches

    def expect_records(self, server: Walrusd, *topics: str) -> None:
        for topic in topics:
            self.assertEqual(count_records(server, topic, 0), len(STAGES) * RECORDS, topic)
        with Wire(server.kafka) as client:
            until("the log start",
                  lambda: len(STAGES) * RECORDS in list_offset(client, "queue", EARLIEST))

    def test_the_incomplete_replicas_count_again_when_their_disk_returns(self) -> None:
        for scratch in self.extract_all():
            with with_second_disk(scratch, "unmounted") as server:
                self.assertEqual(count_incomplete(server), SEALED_SEGMENTS)
            with with_second_disk(scratch, "second") as server:
                until("complete replicas", lambda: count_incomplete(server) == 0)
                self.expect_records(server, *CONFIGS)

    def test_an_empty_broker_restores_the_checkpoint(self) -> None:
        for scratch in self.extract_all():
            with broker(scratch, "empty", DEFAULT, "--restore-from-object-store") as server:
                restore(server, "local", "restored")
                self.expect_records(server, *CONFIGS, "restored")


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
