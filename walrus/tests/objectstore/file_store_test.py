#!/usr/bin/env python3
"""Runs the tests of tiering and of restores on a file:// store, which needs no server."""

import unittest

import restore_test
import tiering_test
from buckets import DirectoryBucket


class Tiering(tiering_test.Tiering):
    bucket_kind = DirectoryBucket


class Restore(restore_test.Restore):
    bucket_kind = DirectoryBucket


if __name__ == "__main__":
    unittest.main(verbosity=2)
