#!/usr/bin/env python3
"""The operator's commands for checkpoints: listing, verifying and restoring a topic."""

import json
import struct
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from bucket_case import EARLIEST_LOCAL, TIERED, BucketCase
from buckets import MINIO, DirectoryBucket
from lib.certificates import Authority
from lib.committed import committed_offset
from lib.partition_requests import epoch_end
from lib.waiting import PATIENCE_S, until

FOR_EVER = {"retention.ms": "-1"}
FENCED_LEADER_EPOCH = 74
NO_SCRUB = "--object-store-scrub-bytes-per-second=0"


class Checkpoints(BucketCase):
    bucket_kind = DirectoryBucket

    def document(self, *words: str, code: int = 0) -> Any:
        return json.loads(self.cli(1, "-o", "json", *words, code=code))

    def test_a_deleted_topic_is_restored_with_its_configs_and_groups(self) -> None:
        for number in (1, 2, 3):
            self.broker(number)
        self.create(1, "t", FOR_EVER | {"max.message.bytes": "123456"}, partitions=3)
        self.fill(1, "t", range(5))
        earlier = self.checkpoint(1)
        self.fill(1, "t", range(5, 9))
        self.cli(1, "consume", "t", "--group=g", "--count=7", "--format=%o")
        later = self.checkpoint(1)
        self.assertIn("exists", self.cli(2, "topics", "restore", "t", code=1))
        self.cli(1, "--yes", "topics", "delete", "t")
        self.assertRegex(self.checkpoint(1) + self.cli(1, "checkpoints", "list"),
                         r"(?s)^([\d-]+).*\n\1 .* complete +0 ")
        listed = self.document("checkpoints", "list", "--topic=t")
        self.assertEqual([(each["name"], each["offsets"]) for each in listed][-2:],
                         [(earlier, 5), (later, 9)])
        self.assertRegex(self.cli(3, "checkpoints", "describe", later), r"\nt +3 +9 ")

        self.assertIn(later, self.cli(2, "topics", "restore", "t", "--with-groups"))
        self.assert_holds(2, "t", range(9))
        self.assertEqual(committed_offset(self.nodes[2].kafka, "g", "t"), 7)
        self.assertIn("123456", self.cli(2, "topics", "config", "t"))
        self.cli(3, "topics", "restore", "t", "--as=old", f"--checkpoint={earlier}",
                 "--config=retention.ms=36500d")
        self.assertIn("3153600000000", self.cli(3, "topics", "config", "old"))
        self.fill(3, "old", range(5, 7))
        self.assert_holds(3, "old", range(7))
        self.checkpoint(1)
        self.assertIn("are intact", self.cli(2, "checkpoints", "verify"))

        self.cli(1, "topics", "restore", "unknown", code=3)
        self.cli(1, "checkpoints", "verify", "00001-000000000999999", code=3)
        for wrong in (["--as=a/b"], ["--as", ""], ["--checkpoint=yesterday"],
                      ["--as=new", "--config=retention.ms=soon"]):
            self.cli(1, "topics", "restore", "t", *wrong, code=2)

    def test_a_running_consumer_learns_where_a_restored_topic_diverges(self) -> None:
        self.broker(1)
        self.create(1, "t", FOR_EVER)
        self.fill(1, "t", range(5))
        self.checkpoint(1)
        self.fill(1, "t", range(5, 9))
        with self.leader_of(1, "t") as client:
            [epoch] = struct.unpack_from(">i", client.fetch("t", 8)[1], 12)
        self.cli(1, "--yes", "topics", "delete", "t")
        self.cli(1, "topics", "restore", "t")
        self.fill(1, "t", range(5, 12))
        with self.leader_of(1, "t") as client:
            self.assertEqual(self.fetch_error(client, "t", 9, epoch), FENCED_LEADER_EPOCH)
            self.assertEqual(epoch_end(client, "t", epoch), 5)
            until("the records to return to the disk",
                  lambda: self.list_offset(1, "t", EARLIEST_LOCAL) == 0)
            self.assertEqual(epoch_end(client, "t", epoch), 5)

    def test_verify_names_damage_and_the_next_checkpoint_repairs_it(self) -> None:
        self.broker(1, NO_SCRUB)
        self.create(1, "t", FOR_EVER)
        self.fill(1, "t", range(5))
        damaged = self.checkpoint(1)
        key = self.bucket.keys("objects/")[-1]
        content = self.bucket.read(key)
        self.bucket.write(key, content[:5000] + b"X" + content[5001:])
        self.cli(1, "checkpoints", "verify", "--presence-only")
        self.assertRegex(self.cli(1, "checkpoints", "verify", code=1), rf"{key} +corrupt +t +\d +4")
        self.checkpoint(1)
        self.assertTrue(self.document("checkpoints", "verify")["intact"])
        self.bucket.delete(key)
        for flags in ([], ["--presence-only"]):
            [found] = self.document("checkpoints", "verify", damaged, *flags, code=1)["damage"]
            self.assertEqual((found["object"], found["problem"]), (key, "missing"))
        self.bucket.write(f"checkpoints/{damaged}.manifest", b"garbage")
        self.assertIn("unreadable", self.cli(1, "checkpoints", "verify", damaged, code=1))
        self.assertIn("unreadable", self.cli(1, "checkpoints", "list"))

        self.bucket.root.rename(Path(self.directory, "unmounted"))
        self.bucket.root.mkdir(exist_ok=True)
        for subcommand in ("verify", "list"):
            self.cli(1, "checkpoints", subcommand, code=4)

    def test_a_missing_object_fails_consume_and_makes_checkpoints_partial(self) -> None:
        self.broker(1, NO_SCRUB)
        self.create(1, "t", TIERED)
        self.fill(1, "t", range(400))
        self.await_offload(1, "t", 100)
        self.checkpoint(1)
        contents = {key: self.bucket.read(key) for key in self.bucket.keys("objects/")}
        for key in contents:
            self.bucket.delete(key)
        self.assertRegex(self.cli(1, "consume", "t", "--group=g", code=1), "objects/.* is missing")
        self.cli(1, "checkpoints", "verify", code=1)
        for words, code in (("cluster checkpoint", 1), ("cluster object-store", 1), ("doctor", 0)):
            self.assertRegex(self.cli(1, *words.split(), code=code), r"is partial.*\bt\b")
        self.assertIn("are missing or corrupt", self.cli(1, "doctor"))
        for key, content in contents.items():
            self.bucket.write(key, content)
        self.assert_holds(1, "t", range(400))
        until("a complete checkpoint",
              lambda: self.try_cli(1, "cluster", "checkpoint").returncode == 0)

    def test_a_restore_requires_access_to_both_topics(self) -> None:
        authority = Authority(Path(self.directory, "ca"))
        certificate, key = authority.issue("operator")
        acls = Path(self.directory, "acls")
        acls.write_text("allow * all everything\ndeny * read topic:secret\n"
                        "deny * create topic:reserved\n")
        node = self.broker(1, f"--acl-file={acls}", f"--client-tls-cert={certificate}",
                           f"--client-tls-key={key}", f"--client-tls-ca={authority.file}",
                           "--client-tls=required", "--client-tls-auth=required")
        tls = (f"--admin=https://{node.admin}", f"--tls-ca={authority.file}",
               f"--tls-cert={certificate}", f"--tls-key={key}")
        self.cli(1, *tls, "topics", "create", "secret", "public")
        self.checkpoint(1)
        restore = (*tls, "topics", "restore")
        self.assertIn("allows read", self.cli(1, *restore, "secret", "--as=copy", code=1))
        self.assertIn("allows create", self.cli(1, *restore, "public", "--as=reserved", code=1))
        self.cli(1, *restore, "public", "--as=copy")

    def test_a_dead_broker_is_decommissioned_if_the_bucket_has_its_records(self) -> None:
        for number in (1, 2, 3):
            self.broker(number, "--monitor-check-ms=500")
        self.create(1, "t", FOR_EVER | {"walrus.replication.factor": "1",
                                        "walrus.leader.rotation": "off"})
        self.cli(1, "cluster", "transfer", "--topic=t", "--to=3")
        self.fill(1, "t", range(20))
        self.cli(1, "cluster", "transfer", "--topic=t", "--to=1")
        self.checkpoint(1)
        self.destroy(3)
        segments = json.loads(self.nodes[1].get("/v1/segments"))["segments"]
        self.assertEqual([each["replicas"] for each in segments if each.get("records")], [[3]])
        until("broker 3 to be down", lambda: "down" in self.cli(1, "cluster", "brokers"))
        self.cli(1, "--yes", "cluster", "decommission", "3")
        self.fill(1, "t", range(20, 22))
        self.assert_holds(1, "t", range(22))
        self.checkpoint(1)


@unittest.skipUnless(MINIO.exists(), "scripts/setup.sh --with-minio installs MinIO")
class OnMinio(BucketCase):
    def test_doctor_warns_until_a_versioned_bucket_expires_old_versions(self) -> None:
        self.broker(1)
        self.assertNotRegex(self.cli(1, "doctor"), "version(ed|ing)")
        self.bucket.client.put_bucket_versioning(Bucket="history",
                                                 VersioningConfiguration={"Status": "Enabled"})
        for prefix in ("other/", "clusters/"):
            self.assertRegex(self.cli(1, "doctor"), "warning +bucket .*never expire")
            self.bucket.client.put_bucket_lifecycle_configuration(
                Bucket="history", LifecycleConfiguration={"Rules": [
                    {"ID": "erase", "Status": "Enabled", "Filter": {"Prefix": prefix},
                     "NoncurrentVersionExpiration": {"NoncurrentDays": 7},
                     "Expiration": {"ExpiredObjectDeleteMarker": True}}]})
        self.assertNotRegex(self.cli(1, "doctor"), "version(ed|ing)")

    def test_an_outage_gives_no_result_and_does_not_delay_the_shutdown(self) -> None:
        node = self.broker(1)
        self.create(1, "t", FOR_EVER)
        self.fill(1, "t", range(5))
        self.checkpoint(1)
        self.cli(1, "checkpoints", "verify")
        self.bucket.pause()
        for _ in range(2):
            with urllib.request.urlopen(f"http://{node.admin}/v1/checkpoints/latest/verify", b"",
                                        PATIENCE_S) as response:
                operation = json.load(response)["operation"]
        self.assertEqual(json.loads(node.get(f"/v1/operations/{operation}"))["state"], "running")
        self.assertIn("the limit", self.cli(1, "checkpoints", "verify", code=1))
        self.assertEqual(node.end(), 0)
        self.bucket.close()
        node.start()
        self.assertRaises(urllib.error.HTTPError, node.get, f"/v1/operations/{operation}")
        self.cli(1, "checkpoints", "verify", code=4)
        self.cli(1, "topics", "restore", "t", "--as=new", code=4)


if __name__ == "__main__":
    unittest.main(verbosity=2)
