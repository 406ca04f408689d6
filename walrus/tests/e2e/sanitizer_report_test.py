"""The fixtures fail a test when a server prints a sanitizer report."""

import os
import unittest
from unittest import mock

from lib.server_case import ServerCase
from lib.walrusd_process import Walrusd, run_walrusd

REPORTS = (
    "==7==ERROR: AddressSanitizer: heap-use-after-free on address 0x602000000010",
    "==7==ERROR: LeakSanitizer: detected memory leaks",
    "WARNING: ThreadSanitizer: data race (pid=7)",
    "walrus/wal/frame.cc:12:5: runtime error: signed integer overflow",
)


class SanitizerReports(ServerCase):
    def program(self, stderr: str) -> str:
        """Returns a script that prints `stderr` and a ready line, and then exits with 0."""
        path = self.write("walrusd", f"#!/bin/sh\necho '{stderr}' >&2\necho walrusd ready\n")
        os.chmod(path, 0o755)
        return path

    def test_a_report_fails_the_cleanup_of_a_server(self) -> None:
        for report in REPORTS:
            server = Walrusd(self.program(report))
            with self.assertRaisesRegex(AssertionError, "sanitizer report"):
                server.close()
            self.assertFalse(server.directory.exists())

    def test_a_report_fails_a_run_that_exits_by_itself(self) -> None:
        with mock.patch.dict(os.environ, WALRUSD=self.program(REPORTS[0])):
            self.assertRaisesRegex(AssertionError, "sanitizer report", run_walrusd)

    def test_an_ordinary_error_is_no_report(self) -> None:
        Walrusd(self.program("level=error msg=the disk is full")).close()


if __name__ == "__main__":
    unittest.main(verbosity=2)
