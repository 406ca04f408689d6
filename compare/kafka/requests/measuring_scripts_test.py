#!/usr/bin/env python3
"""scripts/measure/start_time.py measures a real broker.

  measuring_scripts_test.py HARNESS PROJECT [Class.method]
"""

import os
import subprocess
import sys
import unittest
from pathlib import Path

HARNESS, PROJECT = (Path(sys.argv.pop(1)).resolve() for _ in range(2))
WALRUSD = os.environ.get("WALRUSD", str(HARNESS.parents[1] / "walrus/node/walrusd"))


class MeasuringScripts(unittest.TestCase):
    def test_start_time_reports_each_size(self):
        for flags in ([], ["--alone", "--kill"]):
            output = subprocess.check_output(
                [sys.executable, "-B", PROJECT / "scripts/measure/start_time.py", "--gib", "0.001",
                 "0.002", "--partitions=2", "--rounds=1", *flags],
                env={**os.environ, "WALRUSD": WALRUSD}, text=True)
            self.assertRegex(output, r"0.001 GiB: ready after \d+ ms.*\n0.002 GiB: ready after")


if __name__ == "__main__":
    unittest.main()
