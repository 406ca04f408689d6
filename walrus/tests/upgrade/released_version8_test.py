#!/usr/bin/env python3
"""Opens what cluster version 8 stores: restored topics, and a checkpoint of format 2.

released_version8_test.py --make ARCHIVE creates such an archive with the current programs.
"""

import sys
import tempfile
import unittest
from pathlib import Path

from lib.kafka_wire import Wire, only
from lib.partition_requests import list_offsets
from lib.waiting import until
from lib.walrusd_process import extract_data
from released_version5_test import pack
from released_version7_test import DEFAULT, take_producer_id
from torn_topics_test import ARCHIVE as TORN, RECORDS, broker, cli, count_records, write

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/version8.txz"))
CONFIGS = {"local": {}, "tiered": {"remote.storage.enable": "true", "local.retention.ms": "1"}}
EARLIEST_LOCAL = -4
STAGES = ("snapshot", "log")


def restore(server, topic, name, *flags):
    """Retries, because the broker first raises its version and accepts the bucket's new path."""
    until("the restore", lambda:
          cli(server, "topics", "restore", topic, f"--as={name}", *flags).returncode == 0,
          interval_s=0.5)


def is_local(client, topic):
    """Returns whether the disk has partition 0 from offset 0 on."""
    response = client.ask("ListOffsets", 8, **list_offsets(topic, EARLIEST_LOCAL))
    return only(response, "ErrorCode", "Offset") == (0, 0)


def make(archive):
    """Each topic is restored once before the metadata snapshot, and once after it."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with broker(scratch, "data", DEFAULT) as server, Wire(server.kafka) as client:
            for topic, configs in CONFIGS.items():
                assert client.create_topic(topic, 2, configs) == (0, None)
                write(server, topic, 0)
            cli(server, "cluster", "checkpoint").check_returncode()
            cli(server, "topics", "delete", "local").check_returncode()
            for stage in STAGES:
                for topic in CONFIGS:
                    restore(server, topic, f"{topic}-{stage}")
                until("the return to the disk", lambda: is_local(client, f"local-{stage}"))
                while not list(Path(scratch).glob("data/**/snapshots/*")):
                    for _ in range(500):
                        take_producer_id(client)
            cli(server, "cluster", "checkpoint").check_returncode()
            server.kill()
        pack(archive, scratch, "data", "bucket")


class Released(unittest.TestCase):
    def open(self, archive, data, *flags):
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        extract_data(archive, scratch)
        return self.enterContext(broker(scratch, data, *flags))

    def check(self, data, *flags):
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            server = self.open(archive, data, DEFAULT, *flags)
            restore(server, "local", "local")
            for topic in CONFIGS:
                for name in (topic, *(f"{topic}-{stage}" for stage in STAGES)):
                    self.assertEqual(count_records(server, name, 0), RECORDS, name)

    def test_the_broker_serves_its_restored_topics(self):
        self.check("data")

    def test_an_empty_broker_restores_the_checkpoint(self):
        self.check("empty", "--restore-from-object-store")

    def test_a_topic_is_restored_from_a_checkpoint_of_format_1(self):
        server = self.open(TORN, "data")
        restore(server, "orders", "again", "--checkpoint=00001-000000000000020")
        self.assertEqual(count_records(server, "again", 2), RECORDS)


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
