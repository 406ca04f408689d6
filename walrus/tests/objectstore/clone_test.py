#!/usr/bin/env python3
"""A copy of a broker's data directory, started with the object store of the original."""

import shutil
import unittest
from pathlib import Path

from bucket_case import TIERED, BucketCase
from buckets import MINIO, DirectoryBucket, MinioBucket
from lib.waiting import until

ORIGINAL, CLONE = 1, 2
FENCED = "the data directories were copied"


class Clone(BucketCase):
    bucket_kind = DirectoryBucket

    def start_clone_first(self) -> None:
        self.broker(ORIGINAL)
        self.create(ORIGINAL, "t", TIERED)
        self.fill(ORIGINAL, "t", range(450))
        self.await_offload(ORIGINAL, "t", 100)
        self.checkpoint(ORIGINAL)
        original = self.nodes[ORIGINAL]
        self.assertEqual(original.end(), 0)
        copy = Path(self.directory, "copy")
        shutil.copytree(self.data_dir, copy)
        self.data_dir = str(copy)
        self.nodes[CLONE] = self.broker(ORIGINAL)
        self.nodes[ORIGINAL] = original

    def test_a_clone_that_starts_first_leaves_the_bucket_to_the_original(self) -> None:
        self.start_clone_first()
        before = {key: self.bucket.read(key) for key in self.bucket.keys()}
        self.nodes[CLONE].wait_for_log(FENCED)
        self.assert_holds(CLONE, "t", range(450))
        self.fill(CLONE, "t", range(450, 650))
        self.cli(CLONE, "--yes", "topics", "delete", "t")
        self.assertIn("--take-back", self.cli(CLONE, "doctor", code=1))
        self.assertEqual(self.nodes[CLONE].end(), 0)
        self.assertEqual({key: self.bucket.read(key) for key in self.bucket.keys()}, before)

        self.nodes[ORIGINAL].start()
        self.fill(ORIGINAL, "t", range(450, 500))
        self.checkpoint(ORIGINAL)
        self.assertIn("are intact", self.cli(ORIGINAL, "checkpoints", "verify"))
        self.cli(ORIGINAL, "topics", "restore", "t", "--as=restored")
        self.assert_holds(ORIGINAL, "restored", range(500))

    def test_a_moved_directory_takes_the_bucket_back(self) -> None:
        self.start_clone_first()
        self.nodes[CLONE].wait_for_log(FENCED)
        self.cli(CLONE, "--yes", "cluster", "object-store", "--take-back")
        self.assertTrue(self.checkpoint(CLONE).startswith("00002-"))
        until("no failures", lambda: not self.status(CLONE)["failures"])
        self.assert_holds(CLONE, "t", range(450))


@unittest.skipUnless(MINIO.exists(), "scripts/setup.sh --with-minio installs MinIO")
class CloneWithS3(Clone):
    bucket_kind = MinioBucket


if __name__ == "__main__":
    unittest.main(verbosity=2)
