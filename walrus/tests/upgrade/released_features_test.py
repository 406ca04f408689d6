"""Transactions, compaction, users, ACLs and quotas that a release stored open whole, and so does
its backup of them (released/README.md)."""

import json
import os
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient

from lib.committed import committed_offset
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd

ARCHIVES = sorted((Path(__file__).resolve().parents[1] / "released").glob("*/features.txz"))
TOKEN = "a-token-for-the-admin-listener"
ALICE = {"security.protocol": "sasl_plaintext", "sasl.mechanism": "SCRAM-SHA-512",
         "sasl.username": "alice", "sasl.password": "open sesame"}


class ReleasedFeatures(unittest.TestCase):
    def start(self, archive, data_dir):
        """Unpacks the archive and starts a broker on one of its directories."""
        scratch = tempfile.TemporaryDirectory(prefix="walrus-released-")
        self.addCleanup(scratch.cleanup)
        self.files = Path(scratch.name)
        with tarfile.open(archive) as opened:
            opened.extractall(self.files)
        for name, content in (("acls", "super ANONYMOUS\n"), ("users", ""), ("token", TOKEN)):
            (self.files / name).write_text(content)
        self.server = Walrusd(
            os.environ["WALRUSD"], "--log-file-bytes=1048576", "--ring-size-bytes=1048576",
            "--client-login=allowed", f"--client-users={self.files}/users",
            f"--client-rules={self.files}/acls", f"--admin-token-file={self.files}/token",
            data_dir=self.files / data_dir)
        self.addCleanup(self.server.close)

    def cli(self, *words):
        environment = {**self.server.cli_environment(), "WALRUS_ADMIN_TOKEN": TOKEN}
        return subprocess.check_output([os.environ["WALRUS_CLI"], *words], env=environment,
                                       text=True, timeout=PATIENCE_S)

    def cluster_version(self) -> int:
        metrics = self.server.get("/metrics")
        return int(metrics.partition("\nwalrus_cluster_version ")[2].split()[0])

    def read(self, topic, login=None):
        consumer = Consumer({"bootstrap.servers": self.server.kafka, "group.id": "billing",
                             "enable.auto.commit": False, "enable.partition.eof": True,
                             **(login or {})})
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        records = []
        while not (record := consumer.poll(PATIENCE_S)).error():
            value = record.value()
            records.append([record.offset(), record.key().decode(), value and value.decode()])
        consumer.close()
        self.assertEqual(record.error().code(), KafkaError._PARTITION_EOF)
        return records

    def compare(self):
        expected = json.loads((self.files / "manifest.json").read_text())
        self.assertEqual(self.read("ledger"), expected["ledger"])
        latest = {key: value for _, key, value in self.read("table")}
        self.assertEqual({key: value for key, value in latest.items() if value}, expected["table"])
        for group, offsets in expected["offsets"].items():
            for topic, offset in offsets:
                self.assertEqual(committed_offset(self.server.kafka, group, topic), offset)
        self.assertEqual(len(self.read("ledger", ALICE)), expected["alice reads ledger"])
        alice = AdminClient({"bootstrap.servers": self.server.kafka, **ALICE})
        denied = alice.list_topics("table", timeout=PATIENCE_S).topics["table"].error
        self.assertEqual(denied.name(), expected["alice sees table"])
        self.assertRegex(self.cli("users", "list"), r"alice.*=10485760")

    def test_the_data_directory_opens(self):
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            with self.subTest(archive.parent.name):
                self.start(archive, "data")
                self.compare()
                # This quota needs cluster version 8, where it moves users and ACLs to pages.
                until("the upgrade", lambda: self.cluster_version() >= 8)
                self.cli("quotas", "set", "--client-id", "billing", "--produce", "1MiB")
                self.server.kill()
                self.server.start()
                self.compare()

    def test_the_backup_restores(self):
        for archive in ARCHIVES:
            with self.subTest(archive.parent.name):
                self.start(archive, "empty")
                self.cli("restore", str(self.files / "backup"))
                self.compare()


if __name__ == "__main__":
    unittest.main(verbosity=2)
