#!/usr/bin/env python3
"""The admin port as other machines see it: in a network of its own the server has an address that is
not loopback."""

import base64
import os
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from lib import private_network
from lib.one_and_three import Served, run_tests
from lib.walrusd_process import PATIENCE_S

ADDRESS = "10.0.0.7"


class AdminToken(Served):
    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = tempfile.TemporaryDirectory()
        cls.token = Path(cls.directory.name, "token")
        cls.token.write_text("first-admin-token\r\n")
        cls.flags = ("--admin-host=0.0.0.0", f"--admin-token-file={cls.token}")
        super().setUpClass()
        cls.port = cls.servers[0].admin.rpartition(":")[2]

    @classmethod
    def tearDownClass(cls) -> None:
        super().tearDownClass()
        cls.directory.cleanup()

    def status(self, path: str, authorization: str = "", host: str = ADDRESS,
               data: bytes | None = None) -> int:
        request = urllib.request.Request(f"http://{host}:{self.port}{path}", data=data)
        if authorization:
            request.add_header("Authorization", authorization)
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
                return answer.status
        except urllib.error.HTTPError as error:
            self.assertIn(b"admin_token_file", error.read())
            return error.code

    def test_other_machines_need_it(self) -> None:
        for path in ("/", "/metrics", "/v1/topics", "/nothing"):
            self.assertEqual(self.status(path), 401, path)
        self.assertEqual(self.status("/v1/repair", data=b""), 401)
        for wrong in ("Bearer", "Bearer ", "Bearer first-admin-toke", "Bearer first-admin-tokens",
                      "Bearer second-admin-token", "first-admin-token"):
            self.assertEqual(self.status("/v1/topics", wrong), 401, wrong)
        self.assertEqual(self.status("/v1/topics", "Bearer first-admin-token"), 200)
        in_browser = base64.b64encode(b"walrus:first-admin-token").decode()
        self.assertEqual(self.status("/", f"Basic {in_browser}"), 200)

    def test_only_health_checks_are_free_also_on_loopback(self) -> None:
        for path in ("/livez", "/readyz"):
            self.assertEqual(self.status(path), 200, path)
        self.assertEqual(self.status("/v1/topics", host="127.0.0.1"), 401)

    def test_the_command_line_takes_it(self) -> None:
        command = [os.environ["WALRUS_CLI"], "--admin", f"{ADDRESS}:{self.port}"]
        asks = ["cluster", "may-stop", "1"]
        refused = subprocess.run([*command, *asks], capture_output=True, text=True,
                                 timeout=PATIENCE_S)
        self.assertIn("--admin-token-file", refused.stdout + refused.stderr)
        served = subprocess.run([*command, f"--admin-token-file={self.token}", *asks],
                                capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(served.returncode, 0, served.stderr)

    def test_it_is_changed_without_a_stop(self) -> None:
        self.addCleanup(self.renew, "first-admin-token")
        self.renew("second-admin-token")
        self.assertEqual(self.status("/v1/topics", "Bearer first-admin-token"), 401)
        self.assertEqual(self.status("/v1/topics", "Bearer second-admin-token"), 200)

    def renew(self, token: str) -> None:
        self.token.write_text(token + "\n")
        self.reload("reloaded the client security settings")


class OpenDoors(Served):
    flags = ("--admin-host=0.0.0.0",)

    def test_the_log_says_what_is_open_to_everybody(self) -> None:
        log = self.servers[0].log()
        self.assertIn("listeners admin 0.0.0.0:", log)
        self.assertNotIn("kafka 127", log.partition("listeners admin")[2])


if __name__ == "__main__":
    private_network.enter({}, (ADDRESS,))
    run_tests()
