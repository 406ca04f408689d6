"""The other users of a host can read neither data, checkpoints nor backups."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.one_and_three import SMALL, run_tests
from lib.waiting import until
from lib.walrusd_process import Walrusd


def readable_by_others(path):
    if not path.stat().st_mode & 0o005:
        return []
    return [path] if path.is_file() else sum(map(readable_by_others, path.iterdir()), [])


class FilePermissions(unittest.TestCase):
    def cli(self, *words):
        subprocess.run([os.environ["WALRUS_CLI"], *words], env=self.server.cli_environment(),
                       input=b"record\n", capture_output=True, check=True)

    def test_new_and_existing_data_is_closed_under_any_umask(self):
        self.addCleanup(os.umask, os.umask(0))
        root = Path(self.enterContext(tempfile.TemporaryDirectory()), "root")
        for name in ("data", "extra", "store", "backup"):
            (root / name).mkdir(parents=True)
        self.server = Walrusd(os.environ["WALRUSD"], *SMALL, f"--extra-data-dirs={root}/extra",
                              f"--object-store=file://{root}/store", data_dir=root / "data")
        self.addCleanup(self.server.close)
        self.cli("topics", "create", "orders")
        self.cli("produce", "orders")
        self.cli("cluster", "checkpoint")
        self.cli("backup", root / "backup")
        self.server.end()
        self.assertEqual(readable_by_others(root), [])

        subprocess.run(["chmod", "-R", "o+rX", root], check=True)
        self.assertTrue(readable_by_others(root / "store"))
        self.server.start()
        self.cli("backup", root / "backup")
        until(lambda: f"private files: {readable_by_others(root)}",
              lambda: not readable_by_others(root))


if __name__ == "__main__":
    run_tests()
