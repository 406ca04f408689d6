#!/usr/bin/env python3
"""walrusd --ephemeral needs no configuration and leaves nothing behind."""

import os
import re
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.one_and_three import run_tests
from lib.waiting import PATIENCE_S
from lib.walrusd_process import clean_environment


class Ephemeral(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *flags: str, **variables: str) -> subprocess.Popen[str]:
        broker = self.enterContext(subprocess.Popen(
            [os.path.abspath(os.environ["WALRUSD"]), "--ephemeral", *flags], cwd=self.directory,
            text=True, env=clean_environment(**{"TMPDIR": str(self.directory), **variables}),
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(broker.kill)
        return broker

    def address(self, broker: subprocess.Popen[str]) -> str:
        return re.search(r"kafka=(\S+)", broker.stdout.readline())[1]

    def cli(self, address: str, *words: str, text: str = "") -> str:
        return subprocess.check_output(
            [os.environ["WALRUS_CLI"], "--kafka", address, *words],
            text=True, input=text, env=clean_environment(), timeout=PATIENCE_S)

    def expect_exit(self, broker: subprocess.Popen[str], *codes: int) -> str:
        log = broker.communicate(timeout=PATIENCE_S)[1]
        self.assertIn(broker.returncode, codes, log)
        return log

    def tearDown(self) -> None:
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_two_brokers_run_side_by_side_in_little_space(self) -> None:
        brokers = [self.start(), self.start("--io-backend=mmap")]
        for address in map(self.address, brokers):
            self.cli(address, "produce", "greetings", text=address)
            self.assertEqual(self.cli(address, "consume", "greetings", "-e"), address + "\n")
        blocks = [path.stat().st_blocks for path in self.directory.rglob("*.log")]
        self.assertTrue(blocks)
        self.assertLess(sum(blocks) * 512, 10_000_000)
        for broker, stop in zip(brokers, (signal.SIGTERM, signal.SIGINT)):
            broker.send_signal(stop)
            self.expect_exit(broker, 0)

    def test_a_signal_during_the_start_removes_the_data(self) -> None:
        broker = self.start("--log-level=info")
        self.assertTrue(any("starting with pid" in line for line in broker.stderr))
        broker.terminate()
        self.expect_exit(broker, 0)

    def test_a_second_signal_removes_the_data(self) -> None:
        broker = self.start()
        self.address(broker)
        for sent in (signal.SIGSTOP, signal.SIGINT, signal.SIGTERM, signal.SIGCONT):
            broker.send_signal(sent)
        broker.communicate(timeout=PATIENCE_S)

    def test_settings_for_lasting_data_are_rejected(self) -> None:
        peer = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for broker in (self.start("--data-dir=data"), self.start(WALRUS_DATA_DIR="data"),
                       self.start("--extra-data-dirs=more"),
                       self.start(f"--join=127.0.0.1:{peer.getsockname()[1]}")):
            self.assertIn("cannot be set with --ephemeral", self.expect_exit(broker, 78))

    def test_a_missing_temporary_directory_is_explained(self) -> None:
        self.assertIn("set TMPDIR", self.expect_exit(self.start(TMPDIR="missing"), 74))


if __name__ == "__main__":
    run_tests()
