#!/usr/bin/env python3
"""Opens what cluster version 7 stores: topic records in a snapshot, and their commands in the log.

released_version7_test.py --make ARCHIVE creates such an archive with the current programs.
"""

import json
import sys
import tempfile
import unittest
from pathlib import Path

from lib.kafka_wire import Wire
from lib.partition_requests import alter_configs, describe_configs, list_offset
from lib.waiting import until
from lib.walrusd_process import extract_data
from released_version5_test import pack
from torn_topics_test import RECORDS, broker, cli, count_records, creation, write

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/version7.txz"))
DEFAULT = "--topic-default=retention.ms=-1"
EARLIEST = -2
WIDE = 1500


def applied_index(server):
    return json.loads(server.get("/v1/cluster"))["metadata"]["applied_index"]


def take_producer_id(client):
    client.ask("InitProducerId", 0, TransactionalId=None, TransactionTimeoutMs=1000)


def make(archive):
    """The broker is killed while it creates the topic `wide`."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with broker(scratch, "data", DEFAULT) as server, Wire(server.kafka) as client:
            for topic in ("kept", "expired", "deleted"):
                assert client.create_topic(topic, 2) == (0, None)
                write(server, topic, 0)
            while not list(Path(scratch).glob("data/**/snapshots/*")):
                for _ in range(500):
                    take_producer_id(client)
            assert alter_configs(client, "expired", {"retention.ms": "1"}) == 0
            until("the expiry", lambda: RECORDS in list_offset(client, "expired", EARLIEST))
            assert alter_configs(client, "expired", {"retention.ms": "-1"}) == 0
            cli(server, "topics", "add-partitions", "kept", "--partitions=3").check_returncode()
            cli(server, "topics", "delete", "deleted").check_returncode()
            cli(server, "cluster", "checkpoint").check_returncode()
            before = applied_index(server)
            client.send(creation("wide", WIDE, "-1"))
            while (now := applied_index(server)) == before:
                pass
            server.kill()
            assert now < before + 3, "the creation may have finished; try again"
        pack(archive, scratch, "data", "bucket")


class Released(unittest.TestCase):
    def check(self, data, flag):
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with broker(scratch, data, flag) as server, Wire(server.kafka) as client:
                until("the added partition", lambda: client.leader("kept", 2))
                until("the log start", lambda: RECORDS in list_offset(client, "expired", EARLIEST))
                self.assertEqual(count_records(server, "kept", 0), RECORDS)
                self.assertIsNone(client.leader("deleted"))
                # A cluster with another default keeps the retention as the topic's own.
                until("the retention", lambda:
                      describe_configs(client, "kept")["retention.ms"] == ("-1", flag != DEFAULT))
                if data == "data":
                    until("the end of the creation", lambda: client.leader("wide", WIDE - 1))

    def test_the_broker_finishes_the_interrupted_creation(self):
        self.check("data", DEFAULT)

    def test_an_empty_broker_with_other_defaults_restores_the_checkpoint(self):
        self.check("empty", "--restore-from-object-store")


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
