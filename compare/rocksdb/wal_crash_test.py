"""The wal-only profile survives a kill and a later power cut.  Usage: wal_crash_test.py HARNESS"""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
SCENARIO = Path(__file__).resolve().parents[2] / "scenarios/known/stores/rocksdb.toml"
STATES = 40


class WalOnly(unittest.TestCase):
    def test_the_end_marker_of_a_reader_leaves_no_gap_after_a_power_cut(self):
        with tempfile.TemporaryDirectory() as work:
            done = subprocess.run(
                [HARNESS, "-o", "json", "explore", SCENARIO, "--faults=kill,power-loss",
                 "--set=system.0.settings.profile=wal-only", "--records=8", "--seed=1",
                 "--set=system.0.settings.recycled_log=0", f"--states={STATES}"],
                cwd=work, capture_output=True, text=True)
        self.assertIn(done.returncode, (0, 11), done.stdout + done.stderr)
        result = json.loads(done.stdout)["crash_points"]
        self.assertEqual(result["findings"], [])
        self.assertEqual(result["states"]["checked"], STATES)


if __name__ == "__main__":
    unittest.main()
