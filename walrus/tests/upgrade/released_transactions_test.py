"""What a release stored of transactions, compaction and limits opens whole.

released_transactions_test.py --make ARCHIVE makes such an archive with the present programs.
"""

import os
import subprocess
import sys
import unittest
from pathlib import Path

from confluent_kafka import Producer, TopicPartition

from lib.committed import committed_offset, consumer_of, read
from lib.kafka_wire import Wire
from lib.one_and_three import SMALL, run_tests
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/transactions.txz"))
COMPACTED = [(4, b"k", b"last")]


def users(server, *words):
    command = [os.environ["WALRUS_CLI"], "--kafka", server.kafka, "users", *words]
    return subprocess.check_output(command, text=True)


def producer_of(server):
    producer = Producer({"bootstrap.servers": server.kafka, "transactional.id": "kept"})
    producer.init_transactions(PATIENCE_S)
    return producer


def make(archive):
    server = Walrusd(os.environ["WALRUSD"], *SMALL, "--retention-check-interval-ms=100")
    with Wire(server.kafka) as client:
        client.create_topic("plain", 1, {"retention.ms": "-1"})
        client.create_topic("keys", 1, {"cleanup.policy": "compact", "max.compaction.lag.ms": "1",
                                        "retention.ms": "-1"})
    users(server, "limit", "bob", "--connections", "3")
    producer = producer_of(server)
    group = consumer_of(server.kafka).consumer_group_metadata()
    for offset, value in enumerate((b"first", b"aborted", b"last", b"open")):
        producer.begin_transaction()
        for topic in ("plain", "keys"):
            producer.produce(topic, value, b"k")
        producer.send_offsets_to_transaction([TopicPartition("plain", 0, offset)], group)
        producer.flush()
        if value != b"open":
            (producer.abort_transaction if value == b"aborted" else producer.commit_transaction)()
    until("compaction", lambda: read(server.kafka, "keys") == COMPACTED)
    server.end()
    subprocess.run(["tar", "--owner=0", "--group=0", "--sparse", "-cJf", archive, "-C",
                    server.directory, "data"], check=True)
    server.close()


class Released(unittest.TestCase):
    def test_everything_is_there_and_what_was_open_can_be_aborted(self):
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            server = Walrusd(os.environ["WALRUSD"], *SMALL, found=archive)
            self.addCleanup(server.close)
            producer_of(server)
            self.assertEqual(read(server.kafka, "plain"), [(0, b"k", b"first"), *COMPACTED])
            self.assertEqual(len(read(server.kafka, "plain", "read_uncommitted")), 4)
            self.assertEqual(read(server.kafka, "keys"), COMPACTED)
            self.assertEqual(committed_offset(server.kafka, "readers", "plain"), 2)
            self.assertIn("connections=3", users(server, "list"))


if __name__ == "__main__":
    make(sys.argv[2]) if sys.argv[1:2] == ["--make"] else run_tests()
