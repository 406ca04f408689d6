"""A backup contains everything that the source has, and a restore reports what it changes."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.catching_up import await_current_metadata
from lib.fake_kafka import FakeKafka
from lib.kafka_wire import Wire
from lib.one_and_three import Served, on_one_and_three, run_tests, start_cluster
from lib.partition_requests import describe_replicas
from lib.ports import free_port
from lib.record_batches import crc32c
from lib.walrusd_process import PATIENCE_S, Walrusd

GROUP_AUTHORIZATION_FAILED, LEADER_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS = 30, 5, 14


def run_cli(*arguments: str, stdin: str = "",
            environment: dict[str, str] | None = None) -> subprocess.CompletedProcess:
    return subprocess.run([os.environ["WALRUS_CLI"], *arguments], input=stdin, capture_output=True,
                          text=True, timeout=2 * PATIENCE_S, env=environment)


def cli(server: Walrusd, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess:
    done = run_cli("--timeout", f"{PATIENCE_S}s", *arguments, stdin=stdin,
                   environment=server.cli_environment())
    assert done.returncode == 0, f"{arguments}: {done.stderr}"
    return done


def read_manifest(directory: str) -> dict:
    return json.loads(Path(directory, "manifest-000001").read_text().split("\n", 1)[1])


def write_manifest(directory: str, manifest: dict) -> None:
    body = json.dumps(manifest).encode() + b"\n"
    Path(directory, "manifest-000001").write_bytes(
        b"walrus-backup 1 %08x %d\n%s" % (crc32c(body), len(body), body))


class KafkaAsSource(unittest.TestCase):
    def setUp(self) -> None:
        self.kafka = FakeKafka({"audit": 2, "billing": 1, "search": 2})
        self.addCleanup(self.kafka.close)
        self.directory = self.enterContext(tempfile.TemporaryDirectory())

    def backup(self, timeout: str, *flags: str) -> subprocess.CompletedProcess:
        return run_cli("--kafka", self.kafka.address, "--admin", f"127.0.0.1:{free_port()}",
                       "--timeout", timeout, "--quiet", *flags, "backup", self.directory)

    def assert_fails(self, message: str) -> None:
        done = self.backup("2s")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(message, done.stderr)
        self.assertEqual(list(Path(self.directory).glob("manifest*")), [])

    def test_the_groups_of_all_brokers_are_saved_and_internal_topics_are_not(self) -> None:
        done = self.backup("60s")
        self.assertEqual(done.returncode, 0, done.stderr)
        manifest = read_manifest(self.directory)
        self.assertNotIn("omissions", manifest)
        self.assertEqual([group["name"] for group in manifest["groups"]], list(self.kafka.groups))
        self.assertEqual([(topic["name"], topic["replication_factor"])
                          for topic in manifest["topics"]], [("orders", 2)])

    def test_records_that_replace_compacted_ones_during_the_backup_are_saved(self) -> None:
        self.kafka.offsets = [0, 1, 2]
        self.kafka.later_offsets = [[2, 3, 4], [2, 4, 5], [2, 4, 5, 6]]
        done = self.backup("60s")
        self.assertEqual(done.returncode, 0, done.stderr)
        partition = read_manifest(self.directory)["topics"][0]["partitions"][0]
        self.assertEqual((partition["records"], partition["end_offset"]), (3, 6))

    def test_a_topic_that_is_copied_again_after_a_compaction_counts_only_once(self) -> None:
        self.kafka.offsets = [0, 1, 2]
        self.assertEqual(self.backup("60s").returncode, 0)
        self.kafka.offsets = [2, 4, 5]
        report = json.loads(self.backup("60s", "-o", "json").stdout)
        self.assertEqual((report["records"], report["new_records"]), (3, 3))

    def test_the_offsets_of_the_empty_group_id_fail_the_backup(self) -> None:
        self.kafka.groups[""] = 1
        self.assert_fails("offsets for the empty group id")

    def test_a_broker_that_does_not_list_its_groups_fails_the_backup(self) -> None:
        for error in (GROUP_AUTHORIZATION_FAILED, COORDINATOR_LOAD_IN_PROGRESS):
            self.kafka.list_groups_errors[2] = error
            self.assert_fails("consumer groups of broker 2")

    def test_groups_without_a_coordinator_fail_the_backup(self) -> None:
        self.kafka.offsets_leaders[1] = -1
        self.assert_fails("partition 1 of __consumer_offsets has no leader")

    def test_a_topic_whose_partitions_are_not_listed_fails_the_backup(self) -> None:
        self.kafka.topic_error = LEADER_NOT_AVAILABLE
        self.assert_fails("cannot list the partitions of topic orders")


class ReplicationFactor(Served):
    nodes = 3

    def setUp(self) -> None:
        self.directory = self.enterContext(tempfile.TemporaryDirectory())

    def restored_factor(self, topic: str) -> int:
        await_current_metadata(self.servers)
        cli(self.servers[0], "restore", self.directory, "--topics", topic)
        await_current_metadata(self.servers)
        with Wire(self.servers[0].kafka) as client:
            return len(describe_replicas(client, topic).replicas)

    def brokers(self) -> list[str]:
        listed = cli(self.servers[0], "-o", "json", "cluster", "nodes").stdout
        return [broker["state"] for broker in json.loads(listed)]

    def test_a_backup_taken_while_a_broker_is_down_keeps_the_factor(self) -> None:
        first = self.servers[0]
        self.until("three brokers", lambda: self.brokers() == ["live"] * 3)
        self.until("three voters", lambda: len(json.loads(
            cli(first, "-o", "json", "cluster", "status").stdout)["metadata"]["voters"]) == 3)
        cli(first, "topics", "create", "orders", "-r", "3", "-c", "walrus.segment.records=2")
        await_current_metadata(self.servers)
        cli(first, "groups", "reset", "billing", "orders", "--to", "beginning")
        self.servers[2].kill()

        def newest_segment_has_two_replicas() -> bool:
            cli(first, "produce", "orders", stdin="record\n")
            # A transfer ends the time for which the dead broker keeps its place.
            for leader in "21":
                cli(first, "cluster", "transfer", "--topic", "orders", "--to", leader)
            segments = json.loads(cli(first, "-o", "json", "cluster", "segments").stdout)
            return len([s for s in segments if s["topic"] == "orders"][-1]["replicas"]) == 2

        self.until("a segment without the dead broker", newest_segment_has_two_replicas)
        cli(first, "backup", self.directory)
        self.servers[2].start()
        self.assertEqual([group["name"] for group in read_manifest(self.directory)["groups"]],
                         ["billing"])
        self.until("three brokers", lambda: self.brokers() == ["live"] * 3)
        cli(first, "--yes", "topics", "delete", "orders")
        self.assertEqual(self.restored_factor("orders"), 3)

    def test_a_backup_of_an_earlier_release_is_corrected(self) -> None:
        """Such a backup can have Kafka's internal topics, and too low a factor."""
        def topic(name: str, **configs: str) -> dict:
            empty = {"start_offset": 0, "end_offset": 0, "last_base_offset": -1, "last_crc32c": 0,
                     "pieces": []}
            return {"name": name, "replication_factor": 2, "configs": configs,
                    "partitions": [empty]}

        self.until("three brokers", lambda: self.brokers() == ["live"] * 3)
        write_manifest(self.directory, {
            "number": 1, "taken_ms": 0, "cluster_id": "", "groups": [], "has_cursors": False,
            "cursors": [], "topics": [topic("__consumer_offsets"), topic("__transaction_state"),
                                      topic("old", **{"walrus.replication.factor": "3"})]})
        done = cli(self.servers[0], "-o", "json", "restore", self.directory)
        self.assertEqual(json.loads(done.stdout)["topics"], ["old"])
        self.assertIn("topic __transaction_state is internal to Kafka", done.stderr)
        cli(self.servers[0], "--yes", "topics", "delete", "old")
        self.assertEqual(self.restored_factor("old"), 3)

    def test_a_rejected_retention_config_never_falls_back_to_deleting(self) -> None:
        empty = {"start_offset": 0, "end_offset": 0, "last_base_offset": -1, "last_crc32c": 0,
                 "pieces": []}
        write_manifest(self.directory, {
            "number": 1, "taken_ms": 0, "cluster_id": "", "groups": [], "has_cursors": False,
            "cursors": [], "topics": [{"name": "odd", "replication_factor": 3,
                                       "configs": {"cleanup.policy": "archive"},
                                       "partitions": [empty]}]})
        self.until("three brokers", lambda: self.brokers() == ["live"] * 3)
        done = run_cli("--kafka", self.servers[0].kafka, "restore", self.directory)
        self.assertEqual(done.returncode, 1)
        self.assertIn("cleanup.policy=archive cannot be applied", done.stderr)
        done = cli(self.servers[0], "restore", self.directory, "--allow-incomplete")
        self.assertIn("no limit applies", done.stderr)
        await_current_metadata(self.servers)
        self.until("unlimited retention", lambda: re.search(
            r"(?m)^retention.ms +-1", cli(self.servers[0], "topics", "config", "odd").stdout))


@on_one_and_three
class RestoredAcls:
    """The servers of the class have authorization disabled."""

    def test_protected_topics_are_restored_only_with_authorization_or_on_request(self) -> None:
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (directory / "acls").write_text("super ANONYMOUS\n")
        (source,) = start_cluster(os.environ["WALRUSD"], 1, f"--client-rules={directory / 'acls'}")
        self.addCleanup(source.close)
        target, backup = self.servers[0], str(directory / "backup")
        brokers = ", ".join(str(number + 1) for number in range(self.nodes))

        cli(source, "topics", "create", "payroll")
        cli(source, "backup", backup, "--without-users")
        cli(source, "acls", "add", "deny", "alice", "write", "topic:payroll")
        cli(source, "backup", backup)
        for flags in (["--number=1"], [], ["--topics=payroll"], ["--allow-incomplete"]):
            done = run_cli("--kafka", target.kafka, "--admin", target.admin, "restore", backup,
                           *flags)
            self.assertEqual(done.returncode, 1, flags)
            self.assertIn(f"authorization is off on the target's brokers {brokers};", done.stderr)
        self.assertNotIn("payroll", cli(target, "topics", "list").stdout)
        cli(target, "restore", backup, "--without-users")

        cli(source, "--yes", "topics", "delete", "payroll")
        done = cli(source, "--quiet", "restore", backup, "--topics", "payroll")
        self.assertIn("ACLs, users and quotas are not restored", done.stderr)


if __name__ == "__main__":
    run_tests()
