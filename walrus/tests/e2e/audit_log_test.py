#!/usr/bin/env python3
"""The audit log names the client of a change, a denial or a failed login on every listener."""

import json
import os
import subprocess
import unittest
import urllib.error
import urllib.request

from lib.one_and_three import SMALL
from lib.server_case import ServerCase
from lib.text_client import ask_text
from lib.walrusd_process import PATIENCE_S

PASSWORD, TOKEN = "correct-horse", "0123456789abcdef" * 4


class AuditLog(ServerCase):
    def setUp(self):
        super().setUp()
        users = "".join(subprocess.check_output([os.environ["WALRUS_CLI"], "users", "line", name],
                                                input=PASSWORD, text=True)
                        for name in ("admin", "bob"))
        acls = "super admin\nallow ANONYMOUS create topic:public\n"
        self.server = self.start(
            *SMALL, "--log-format=json", "--client-authentication=allowed",
            f"--users-file={self.write('users', users)}", f"--acl-file={self.write('acls', acls)}",
            f"--admin-token-file={self.write('token', TOKEN)}")

    def cli(self, words, *flags, user="admin", password=PASSWORD, text=""):
        return subprocess.run(
            [os.environ["WALRUS_CLI"], "--yes", "-X", f"sasl.username={user}", *flags,
             *words.split()], input=text, capture_output=True, text=True, timeout=PATIENCE_S,
            env={**self.server.cli_environment(), "WALRUS_SASL_PASSWORD": password})

    def post(self, path, token=None):
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        try:
            urllib.request.urlopen(urllib.request.Request(
                f"http://{self.server.admin}{path}", b"", headers), timeout=PATIENCE_S).close()
        except urllib.error.HTTPError as error:
            error.close()

    def assert_one(self, **fields):
        lines = [json.loads(line) for line in self.server.log().splitlines() if line[:1] == "{"]
        wanted = {"address": "127.0.0.1", **fields}.items()
        self.assertEqual(sum(wanted <= line.items() for line in lines), 1, self.server.log())

    def test_the_kafka_listener(self):
        client_id = 'x","principal":"bob'
        self.cli("topics create t", "-X", f"client.id={client_id}").check_returncode()
        self.assert_one(audit="change", listener="kafka", principal="admin", client_id=client_id,
                        operation="CreateTopics", object="topic t", result="ok")
        self.cli("users set carol", text="battery-staple").check_returncode()
        self.assert_one(audit="change", principal="admin", object="user carol")
        for _ in range(3):
            self.cli("quotas list", user="bob")
            self.cli("quotas list", user="bob", password="guess-work")
        self.assert_one(audit="denied", principal="bob", operation="describe-configs",
                        object="the cluster", client_id="walrus-cli")
        self.assert_one(audit="authentication_failed", principal="bob", client_id="walrus-cli")
        for secret in (PASSWORD, "battery-staple", "guess-work"):
            self.assertNotIn(secret, self.server.log())

    def test_the_text_listener(self):
        for topic in ("public", "public", "private", "private"):
            ask_text(self.server.client, f"REGISTER {topic}")
        self.assert_one(audit="change", listener="text", principal="ANONYMOUS",
                        operation="REGISTER", object="topic public", result="ok")
        self.assert_one(audit="denied", listener="text", object="topic private")

    def test_the_admin_listener(self):
        self.post(f"/v1/nodes/1/scrub?rate_bytes=1000000&token={TOKEN}", TOKEN)
        self.assert_one(audit="change", listener="admin", principal="[admin token]",
                        operation="POST /v1/nodes/1/scrub", object="broker 1",
                        new="rate_bytes=1000000", result="ok")
        self.cli("cluster repair").check_returncode()
        self.assert_one(audit="change", principal="[host token]", operation="POST /v1/repair")
        for _ in range(3):
            self.post("/v1/nodes/1/remove")
            self.post("/v1/nodes/1/remove", "guess-work")
            self.post("/v1/nodes/x/remove", TOKEN)
        self.assert_one(audit="denied", principal="ANONYMOUS", result="HTTP 401")
        self.assert_one(audit="authentication_failed", operation="POST /v1/nodes/1/remove")
        self.assert_one(audit="change_rejected", object="broker x", result="HTTP 400")
        for secret in (TOKEN, "guess-work"):
            self.assertNotIn(secret, self.server.log())


if __name__ == "__main__":
    unittest.main(verbosity=2)
