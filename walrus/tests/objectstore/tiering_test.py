#!/usr/bin/env python3
"""Tiered topics on a real MinIO: reads, failover, outages, damage and deletion."""

import unittest

from bucket_case import EARLIEST, FIRST_TIMESTAMP_MS, TIERED, BucketCase, value_at
from buckets import KEYS, exit_without_minio
from lib.committed import read
from lib.waiting import until
from lib.walrusd_process import run_walrusd

NO_CHECKPOINTS = "--object-store-checkpoint-interval-ms=0"
REQUEST_TIMED_OUT, STORAGE_ERROR = 7, 56


class Tiering(BucketCase):
    def start_with_history(self, *flags: str) -> None:
        self.broker(1, NO_CHECKPOINTS, *flags)
        self.create(1, "t", TIERED)
        self.fill(1, "t", range(600))
        self.await_offload(1, "t", 300)

    def test_both_protocols_read_history_after_a_failover(self) -> None:
        for number in (1, 2, 3):
            self.broker(number, NO_CHECKPOINTS, "--shards=2")
        self.create(1, "t", TIERED)
        self.fill(1, "t", range(800))
        self.await_offload(1, "t", 500)
        self.assert_holds(1, "t", range(800))
        survivor = self.kill_leader("t")
        self.fill(survivor, "t", range(800, 810))
        values = [value for _, _, value in read(self.nodes[survivor].kafka, "t")]
        self.assertTrue(values == [value_at(offset) for offset in range(810)])
        self.assertEqual(self.list_offset(survivor, "t", EARLIEST), 0)
        self.assertEqual(self.list_offset(survivor, "t", FIRST_TIMESTAMP_MS + 123), 123)
        with self.nodes[survivor].text_client() as client:
            self.assertEqual(client.ask("GET t"), "OK " + value_at(0).decode())

    def test_a_damaged_or_missing_object_is_an_error_and_is_not_skipped(self) -> None:
        self.start_with_history()
        key = self.bucket.keys("objects/")[0]
        content = self.bucket.read(key)
        for damage in (lambda: self.bucket.write(key, content[:5000] + b"X" + content[5001:]),
                       lambda: self.bucket.write(key, content[:5000]),
                       lambda: self.bucket.delete(key)):
            damage()
            before = self.metric(1, "walrus_object_store_corrupt_reads_total")
            with self.leader_of(1, "t") as client:
                def has_failed() -> bool:
                    error, records = client.fetch("t", 0)
                    self.assertEqual(records, b"")
                    return error == STORAGE_ERROR and before < self.metric(
                        1, "walrus_object_store_corrupt_reads_total")

                until("the fetch to fail", has_failed)
        self.nodes[1].wait_for_log(key)
        claim = self.bucket.read("generations/00001")
        self.bucket.delete("generations/00001")
        with self.leader_of(1, "t") as client:
            until("a hint at the location", lambda: client.fetch("t", 0) and (
                "not the location" in self.status(1)["failures"]["download"]))
        self.bucket.write(key, content)
        self.bucket.write("generations/00001", claim)
        self.assert_holds(1, "t", range(600))

    def test_a_backup_restores_a_topic_that_has_stopped_its_uploads(self) -> None:
        self.broker(1, NO_CHECKPOINTS)
        century_ms = str(100 * 365 * 86_400_000)
        self.create(1, "t", {"remote.storage.enable": "true", "remote.log.copy.disable": "true",
                             "retention.ms": century_ms, "local.retention.ms": century_ms})
        self.create(1, "__remote_log_metadata", {})
        self.fill(1, "t", range(10))
        configs = self.try_cli(1, "topics", "config", "t").stdout
        self.cli(1, "backup", f"{self.directory}/backup")
        for topic in ("t", "__remote_log_metadata"):
            self.cli(1, "--yes", "topics", "delete", topic)
        self.cli(1, "restore", f"{self.directory}/backup")
        self.assert_holds(1, "t", range(10))
        self.assertEqual(self.try_cli(1, "topics", "config", "t").stdout, configs)
        self.assertNotIn("__remote_log_metadata", self.try_cli(1, "topics", "list").stdout)

    def test_deleting_the_topic_empties_the_bucket_and_spares_foreign_objects(self) -> None:
        self.bucket.write("notes.txt", b"not ours")
        self.start_with_history()
        self.bucket.write("objects/notes.txt", b"not ours")
        self.bucket.write("objects/00001-000000000000001", b"a late upload")
        self.bucket.write("probes/0123456789abcdef", b"an interrupted check")
        self.bucket.write("probes/notes.txt", b"not ours")
        self.cli(1, "--yes", "topics", "delete", "t")
        kept = [*self.bucket.keys("generations/"),
                "notes.txt", "objects/notes.txt", "probes/notes.txt"]
        until(lambda: f"the cleanup of {self.bucket.keys()}", lambda: self.bucket.keys() == kept,
              interval_s=0.2)


class Outage(BucketCase):
    def test_a_silent_bucket_costs_only_old_reads(self) -> None:
        self.broker(1)
        self.create(1, "t", TIERED)
        self.fill(1, "t", range(500))
        self.await_offload(1, "t", 200)
        self.bucket.pause()
        self.fill(1, "t", range(500, 900))
        with self.leader_of(1, "t") as client:
            self.assertEqual(client.fetch("t", 0)[1], b"")
            self.assertIn(value_at(899), client.fetch("t", 899)[1])
        self.assertEqual(self.list_offset(1, "t", FIRST_TIMESTAMP_MS, 100), -REQUEST_TIMED_OUT)
        self.assertIn("did not respond within 4 s", self.cli(1, "doctor", code=1))
        self.assertEqual(self.nodes[1].end(), 0)
        self.nodes[1].start()
        self.fill(1, "t", range(900, 910))
        with self.leader_of(1, "t") as client:
            self.assertIn(value_at(500), client.fetch("t", 500)[1])
        until("an upload lag", lambda: self.status(1)["upload_lag_bytes"] > 0)
        self.bucket.resume()
        self.await_offload(1, "t", 600)
        self.assert_holds(1, "t", range(910))

    def test_the_checks_name_what_is_wrong(self) -> None:
        def check(*flags: str, **environment: str) -> str:
            done = run_walrusd("--check-config", f"--data-dir={self.data_dir}", *flags,
                               **KEYS | environment)
            self.assertEqual(done.returncode, 0 if done.stdout == "ok\n" else 78)
            return done.stdout + done.stderr

        self.assertIn("ok\n", check(*self.bucket.flags))
        self.assertEqual(self.bucket.keys(), [])
        self.assertIn("check the credentials from the environment",
                      check(*self.bucket.flags, AWS_SECRET_ACCESS_KEY="wrong"))
        self.assertIn("create the bucket", check("--object-store=s3://other", self.bucket.flags[1]))
        self.broker(1)
        self.assertIn(self.bucket.flags[0].partition("=")[2].rstrip("/"),
                      self.cli(1, "cluster", "object-store"))
        self.bucket.close()
        self.assertIn("127.0.0.1", check(*self.bucket.flags))
        self.assertIn("ok\n", check(*self.bucket.flags, "--skip-object-store-check"))
        self.assertRegex(self.cli(1, "doctor", code=1), r"bucket .*127\.0\.0\.1")


if __name__ == "__main__":
    exit_without_minio()
    unittest.main(verbosity=2)
