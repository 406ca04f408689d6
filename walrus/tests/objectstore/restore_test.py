#!/usr/bin/env python3
"""Restores of a cluster from its checkpoints in a real MinIO."""

import itertools
import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from unittest import mock

from confluent_kafka import Producer, TopicPartition

from bucket_case import EARLIEST_LOCAL, LATEST, TIERED, BucketCase
from buckets import KEYS, MinioBucket, exit_without_minio
from lib.committed import committed_offset, consumer_of, read
from lib.one_and_three import SMALL
from lib.partition_requests import epoch_end
from lib.waiting import PATIENCE_S, until, while_progressing
from lib.walrusd_process import ANY_PORTS, run_walrusd

ACCOUNTS = ("checking", "savings", "brokerage")
FENCED_LEADER_EPOCH = 74
ENOUGH_TO_OFFLOAD = 1000  # So many offsets of an account fill more than four segments.
RESTORE = "--restore-from-object-store"
FORCE = "--restore-over-running-cluster"


def transfer_until(bootstrap: str, stop: Event, name: str) -> None:
    """Moves amounts between accounts, and aborts every fifth transaction after its debit."""
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "log_level": 0})
    for account in ACCOUNTS:
        producer.list_topics(account, PATIENCE_S)
    producer.init_transactions(PATIENCE_S)
    for amount in itertools.count(1):
        producer.begin_transaction()
        producer.produce(ACCOUNTS[amount % 3], b"%d" % -amount + b" " * 20_000)
        if amount % 5 == 0:
            producer.flush(PATIENCE_S)
            producer.abort_transaction(PATIENCE_S)
        else:
            producer.produce(ACCOUNTS[(amount + 1) % 3], b"%d" % amount)
            producer.commit_transaction(PATIENCE_S)
        if stop.is_set():
            return


class Restore(BucketCase):
    def test_transactions_stay_whole_when_all_brokers_are_destroyed(self) -> None:
        for number in (1, 2, 3):
            self.broker(number)
        for account in ACCOUNTS:
            self.create(1, account, TIERED)
        bootstrap, stop = self.nodes[1].kafka, Event()
        with ThreadPoolExecutor() as pool:
            clients = [pool.submit(transfer_until, bootstrap, stop, name) for name in "abc"]
            try:
                while_progressing(
                    lambda: f"an offload: {self.status(1)}, with the clients {clients}",
                    lambda: self.list_offset(1, "savings", EARLIEST_LOCAL) > 0,
                    lambda: min(self.list_offset(1, "savings", LATEST), ENOUGH_TO_OFFLOAD),
                    interval_s=0.1)
                consumer = consumer_of(bootstrap, "auditors")
                consumer.commit(offsets=[TopicPartition("savings", 0, 7)], asynchronous=False)
                consumer.close()
                self.checkpoint(2)
            finally:
                stop.set()
            for client in clients:
                client.result()
        original = {account: read(bootstrap, account) for account in ACCOUNTS}
        self.destroy(1, 2, 3)

        bootstrap = self.broker(1, RESTORE).kafka
        restored = {account: read(bootstrap, account) for account in ACCOUNTS}
        self.assertEqual(sum(int(value or b"") for records in restored.values()
                             for _, _, value in records), 0)
        for account in ACCOUNTS:
            self.assertGreater(len(restored[account]), 20)
            self.assertTrue(set(restored[account]) <= set(original[account]))
        self.assertEqual(committed_offset(bootstrap, "auditors", "savings"), 7)

        self.broker(2)
        self.broker(3)
        transfer_until(bootstrap, stop, "a")
        until("the commit marker",
              lambda: len(read(bootstrap, "savings")) > len(restored["savings"]))
        self.assertEqual(len(read(bootstrap, "savings")), len(restored["savings"]) + 1)

    def test_all_open_transactions_of_a_partition_are_aborted(self) -> None:
        bootstrap = self.broker(1).kafka
        self.create(1, "t", {})
        for name in ("open", "also open", "committed"):
            producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name,
                                 "log_level": 0})
            producer.list_topics("t", PATIENCE_S)
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
            producer.produce("t", name)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
        producer.commit_transaction(PATIENCE_S)
        self.checkpoint(1)
        self.destroy(1)
        self.assertEqual(read(self.broker(1, RESTORE).kafka, "t"), [(2, None, b"committed")])

    def test_the_restore_fences_a_surviving_cluster(self) -> None:
        self.broker(1, "--object-store-checkpoints-kept=1")
        self.create(1, "t", TIERED)
        self.fill(1, "t", range(450))
        self.await_offload(1, "t", 100)
        self.checkpoint(1)
        self.broker(7, RESTORE, FORCE, first=7)
        self.cli(1, "--yes", "topics", "delete", "t")
        self.nodes[1].wait_for_log("generation 2")
        self.nodes[1].end()
        self.assert_holds(7, "t", range(450))
        self.fill(7, "t", range(450, 460))
        with self.leader_of(7, "t") as client:  # An old consumer validates its position.
            self.assertEqual(epoch_end(client, "t", 1), 450)
            self.assertEqual(self.fetch_error(client, "t", 455, 1), FENCED_LEADER_EPOCH)
        self.checkpoint(7)
        self.destroy(7)
        self.broker(8, RESTORE, first=8)
        self.assert_holds(8, "t", range(460))

    def test_a_drill_reads_an_earlier_checkpoint_and_changes_nothing(self) -> None:
        self.bucket.write("generations/00001", b"")  # A crash has interrupted a claim.
        self.broker(1)
        self.create(1, "t", {"retention.ms": "-1"})
        self.create(1, "compacted", {"cleanup.policy": "compact"})
        producer = Producer({"bootstrap.servers": self.nodes[1].kafka, "log_level": 0})
        producer.produce("compacted", b"value", b"key")
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.fill(1, "t", range(5))
        earlier = self.checkpoint(1)
        self.fill(1, "t", range(5, 9))
        self.checkpoint(1)
        self.nodes[1].end()
        keys = self.bucket.keys()
        self.broker(7, RESTORE, "--object-store-read-only", f"--restore-checkpoint={earlier}",
                    first=7)
        self.assert_holds(7, "t", range(5))
        self.assertEqual(read(self.nodes[7].kafka, "compacted"), [(0, b"key", b"value")])
        self.cli(7, "--yes", "topics", "delete", "t")
        self.assertEqual(self.nodes[7].end(), 0)
        self.assertEqual(self.bucket.keys(), keys)
        self.nodes[1].start()
        self.checkpoint(1)

    def test_no_record_outlives_its_topic_and_the_checkpoints(self) -> None:
        self.broker(1, "--object-store-checkpoints-kept=2",
                    "--object-store-checkpoint-interval-ms=200")
        self.create(1, "t", TIERED)
        self.fill(1, "t", range(300))
        self.checkpoint(1)
        self.assertTrue(self.bucket.keys("objects/"))
        self.cli(1, "--yes", "topics", "delete", "t")
        until(lambda: f"the cleanup of {self.bucket.keys()}",
              lambda: not self.bucket.keys("objects/"), interval_s=0.2)

    def test_records_of_deleted_objects_and_of_a_lost_bucket_are_uploaded_again(self) -> None:
        self.broker(1)
        self.checkpoint(1)  # Otherwise the first automatic one could upload a part of the records.
        self.create(1, "t", {"retention.ms": "-1"})
        self.fill(1, "t", range(5))
        self.checkpoint(1)
        self.nodes[1].end()
        [key] = self.bucket.keys("objects/")
        self.bucket.delete(key)
        check = (f"--data-dir={self.data_dir}-new", *self.bucket.flags, RESTORE, "--check-config")
        self.assertIn(key, run_walrusd(*check, **KEYS).stderr)
        in_use = run_walrusd(f"--data-dir={self.data_dir}", "--node-id=1", *check[1:], **KEYS)
        self.assertIn("the checkpoint was not checked", in_use.stderr)
        self.nodes[1].start()
        self.nodes[1].wait_for_log(key, "uploaded again")
        self.checkpoint(1)
        self.assertEqual(run_walrusd(*check, **KEYS).stdout, "ok\n")

        reinitialize = ("--yes", "cluster", "object-store", "--reinitialize")
        self.assertIn("it is not lost", self.cli(1, *reinitialize, code=2))
        self.nodes[1].end()
        for key in self.bucket.keys():
            self.bucket.delete(key)
        self.nodes[1].start()
        self.nodes[1].wait_for_log("--reinitialize")
        self.cli(1, *reinitialize)
        self.checkpoint(1)
        self.destroy(1)
        self.broker(1, RESTORE)
        self.assert_holds(1, "t", range(5))
        self.nodes[1].end()
        self.nodes[1] = self.start("--node-id=1", "--raft-port=0", *SMALL)
        self.assertIn("--object-store", self.cli(1, "doctor", code=1))

    def test_the_bucket_replaces_the_only_replica_after_an_unclean_seal(self) -> None:
        for number in (1, 2, 3):
            self.broker(number, "--monitor-check-ms=500")
        self.create(1, "t", {"segment.bytes": str(1 << 20), "retention.ms": "-1",
                             "walrus.replication.factor": "1", "walrus.leader.rotation": "off"})
        self.fill(1, "t", range(250))
        producer = Producer({"bootstrap.servers": self.nodes[1].kafka, "transactional.id": "open",
                             "log_level": 0})
        producer.list_topics("t", PATIENCE_S)
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("t", "uncommitted")
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.fill(1, "t", range(251, 252))
        self.checkpoint(1)
        survivor = self.kill_leader("t")
        seal = ("--yes", "cluster", "unclean-seal", "t", "--reason=lost")
        report = until("the unclean seal",
                       lambda: (done := self.try_cli(survivor, *seal)).returncode == 0 and done)
        self.assertRegex(report.stdout, "to 251 are kept in the object store|as they were uploaded")
        self.assertEqual([offset for offset, _, _ in read(self.nodes[survivor].kafka, "t")],
                         [*range(250), 251])
        self.checkpoint(survivor)

    def test_a_recovery_keeps_the_records_that_only_the_bucket_has(self) -> None:
        for number in (1, 2, 3):
            self.broker(number, "--monitor-check-ms=500", "--object-store-checkpoints-kept=1")
        self.create(1, "t", {"segment.bytes": str(1 << 20), "retention.ms": "-1",
                             "walrus.replication.factor": "1", "walrus.leader.rotation": "off"})
        self.fill(1, "t", range(250))
        for number in (1, 2, 3):  # Afterwards, each broker knows the extents.
            self.checkpoint(number)
        survivor = self.kill_leader("t")
        for node in self.nodes.values():
            node.kill()
        recover = ("cluster", "recover", f"--data-dir={self.data_dir}", f"--node-id={survivor}")
        if self.bucket_kind is MinioBucket:  # This command has no keys for the bucket.
            self.assertRegex(self.cli(survivor, *recover, "--dry-run"), "249 +unknown: cannot read")
        with mock.patch.dict(os.environ, KEYS):
            report = self.cli(survivor, "--yes", *recover)
        self.assertRegex(report, r"249 +kept: only in the object store")
        self.nodes[survivor].start()
        self.checkpoint(survivor)
        self.cli(survivor, "--yes", "cluster", "object-store", "--release-earlier")
        self.checkpoint(survivor)
        self.assert_holds(survivor, "t", range(250))
        until("the records to return to the disk",
              lambda: "/compacted/t@" in self.nodes[survivor].get("/v1/segments") and
              self.status(survivor)["returning_partitions"] == 0)
        self.nodes[survivor].end()
        self.nodes[survivor] = self.start(f"--node-id={survivor}", "--raft-port=0", *SMALL)
        self.assert_holds(survivor, "t", range(250))
        self.broker(7, RESTORE, "--object-store-read-only", first=7)
        self.assert_holds(7, "t", range(250))

    def test_a_recovery_reads_the_objects_and_aborts_an_open_transaction(self) -> None:
        for number in (1, 2, 3):
            self.broker(number, "--monitor-check-ms=500")
        self.create(1, "t", {"walrus.replication.factor": "1", "walrus.leader.rotation": "off"})
        producer = Producer({"bootstrap.servers": self.nodes[1].kafka, "transactional.id": "open",
                             "log_level": 0})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("t", "uncommitted")
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.fill(1, "t", range(1, 10))
        for number in (1, 2, 3):  # Afterwards, each broker knows the extents.
            self.checkpoint(number)
        survivor = self.kill_leader("t")
        for node in self.nodes.values():
            node.kill()
        recover = ("cluster", "recover", f"--data-dir={self.data_dir}", f"--node-id={survivor}")
        # This copy of the bucket has the claim, but no objects.
        copy = Path(self.data_dir) / "copy"
        (copy / "generations").mkdir(parents=True)
        (copy / "generations" / "00001").touch()
        self.assertRegex(self.cli(survivor, *recover, "--dry-run", f"--object-store=file://{copy}"),
                         r"0 +9 +lost: object is missing or corrupt")
        with mock.patch.dict(os.environ, KEYS):
            report = self.cli(survivor, "--yes", *recover)
        self.assertRegex(report, r"0 +9 +kept: only in the object store")
        self.nodes[survivor].start()
        self.assertEqual([offset for offset, _, _ in read(self.nodes[survivor].kafka, "t")],
                         [*range(1, 10)])

    def commit_groups(self, first_offset: int) -> dict[str, int]:
        """Commits another offset for each of 16 groups, and takes a checkpoint."""
        groups = {f"group-{number}": first_offset + number for number in range(16)}
        for group, offset in groups.items():
            consumer = consumer_of(self.nodes[1].kafka, group)
            consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False)
            consumer.close()
        self.checkpoint(1)
        return groups

    def recover_broker_5(self, groups: dict[str, int]) -> dict[str, int]:
        """Loses all other brokers, and returns the offsets of the groups afterwards."""
        for node in self.nodes.values():
            node.kill()
        with mock.patch.dict(os.environ, KEYS):
            report = self.cli(5, "--yes", "cluster", "recover", f"--data-dir={self.data_dir}",
                              "--node-id=5")
        self.assertRegex(report, r"@coordinator .* lost: no surviving replica")
        self.assertIn("gets its offsets from the checkpoint of", report)
        self.nodes[5].start()
        return {group: committed_offset(self.nodes[5].kafka, group, "t") for group in groups}

    def test_a_recovery_takes_the_offsets_of_lost_coordinator_logs_from_the_bucket(self) -> None:
        for number in range(1, 6):
            self.broker(number)
        self.create(1, "t", {})
        self.fill(1, "t", range(20))
        groups = self.commit_groups(1)
        self.checkpoint(5)
        self.assertEqual(self.recover_broker_5(groups), groups)

    def test_a_later_checkpoint_puts_no_group_beyond_the_end_of_a_stale_survivor(self) -> None:
        for number in range(1, 6):
            self.broker(number, "--max-segment-entries=10")
        self.create(1, "t", {})
        self.commit_groups(0)
        self.checkpoint(5)
        self.nodes[5].kill()
        self.fill(1, "t", range(100))
        offsets = self.recover_broker_5(self.commit_groups(80))
        end = until("the end offset", lambda: max(self.list_offset(5, "t", LATEST), 0))
        self.assertLess(end, 80)
        self.assertIn(end, offsets.values())
        self.assertLess(max(offsets.values()), 80)

    def test_an_empty_bucket_is_not_restored(self) -> None:
        done = run_walrusd(f"--data-dir={self.data_dir}", *ANY_PORTS, *self.bucket.flags, RESTORE,
                           **KEYS)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("no checkpoint", done.stderr)
        self.assertEqual(self.bucket.keys(), [])


if __name__ == "__main__":
    exit_without_minio()
    unittest.main(verbosity=2)
