#!/usr/bin/env python3
"""Runs with the setting `security`, and with security that the user configures.

  security_test.py HARNESS WALRUSD WALRUS_CLI [Class.method]
"""

import json
import re
import secrets
import shlex
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, WALRUSD, CLI = (str(Path(word).resolve()) for word in sys.argv[1:4])
FAULTS = """name = "s"
network = "proxy"
load = { durability = "quorum-disk", rate_per_s = 100 }
phases = { warm_up = "100ms", steady = "300ms", fault = "0s", healed = "300ms" }
check = { timeout_multiplier = 4, final_crash = "none" }
fault = [{ kind = "term", target = "leader", await_may_stop = true, duration = "10ms" }]
[[system]]
name = "w"
driver = "walrusd"
[system.settings]
nodes = 3
"""
BENCHMARK = """name = "s"
repetitions = 1
workload = { warmup = "0s", duration = "500ms", rate_per_s = 200, outstanding = 100 }
row = [{ name = "r", durability = "process", ending = "keep", systems = ["w"] }]
[[system]]
name = "w"
driver = "walrusd"
[system.settings]
warm_up = "0s"
"""
LOGIN = """client."security.protocol" = "sasl_plaintext"
client."sasl.mechanism" = "SCRAM-SHA-256"
client."sasl.username" = "ann"
client."sasl.password" = "ann-password"
"""


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


class Security(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a")))

    def run_scenario(self, text, code=0):
        self.out = Path(tempfile.mkdtemp(dir=self.work))
        (self.work / "s.toml").write_text(text)
        done = subprocess.run([HARNESS, "run", "s.toml", "--no-gate", "--out", self.out],
                              cwd=self.work, text=True, timeout=600, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return " ".join(done.stdout.split())

    def file(self, name, text):
        (self.work / name).write_text(text)
        return json.dumps(str(self.work / name))

    def own_users(self):
        line = subprocess.run([CLI, "users", "line", "ann"], input="ann-password\n", text=True,
                              capture_output=True, check=True).stdout
        return (f'broker.client_authentication = "required"\n'
                f'broker.users_file = {self.file("users", line)}\n')

    def copying_broker(self):
        """Returns the setting for a walrusd whose credentials are copied to the directory seen."""
        seen = shlex.quote(str(self.work / "seen"))
        path = self.file("broker", f"""#!/bin/sh
for word; do case $word in
    --acl-file=*) [ -e {seen} ] || cp -a "$(dirname "${{word#*=}}")" {seen};;
esac; done
exec {shlex.quote(WALRUSD)} "$@"
""")
        (self.work / "broker").chmod(0o700)
        return f"binary = {path}\n"

    def assert_secrets_are_private(self):
        seen = self.work / "seen"
        values = set()
        for path in (seen, *seen.iterdir()):
            self.assertEqual(path.stat().st_mode & 0o077, 0, path)
            if path.is_file():
                values.update(re.findall(rb"^[0-9a-f]{64}$", path.read_bytes(), re.MULTILINE))
        self.assertEqual(len(values), 4, "two passwords, the admin token and the cluster secret")
        for path in filter(Path.is_file, self.out.rglob("*")):
            content = path.read_bytes()
            self.assertEqual([each for each in (*values, b"PRIVATE KEY") if each in content], [],
                             path)

    def test_a_cluster_with_tls_and_scram_gets_faults_and_its_bundle_has_no_secret(self):
        self.run_scenario(FAULTS + 'security = "tls-scram"\n' + self.copying_broker())
        self.assert_secrets_are_private()

    def test_a_benchmark_reaches_a_kept_broker_and_its_request_traces(self):
        for mode in ("scram", "mtls"):
            with self.subTest(mode):
                output = self.run_scenario(
                    f'{BENCHMARK}security = "{mode}"\n{self.copying_broker()}')
                self.assertIn(f'"{mode}"', (self.out / "result.json").read_text())
                self.assertIn("until stored by the leader", (self.out / "report.md").read_text(),
                              output)
                self.assert_secrets_are_private()

    def test_a_run_fails_if_a_broker_serves_an_anonymous_client(self):
        for settings, client in (
                ('security = "scram"\nbroker.client_authentication = "allowed"', "plaintext"),
                ('security = "mtls"\nbroker.client_tls_auth = "asked"', "TLS"),
                ('tls = true\nbroker.client_tls = "allowed"', "plaintext")):
            with self.subTest(settings):
                self.assertIn(f"broker 1 served a {client} client without credentials",
                              self.run_scenario(FAULTS + settings, code=22))

    def test_own_security_without_an_admin_token_uses_the_host_tokens(self):
        secret = self.file("secret", secrets.token_hex(32) + "\n")
        self.run_scenario(f"{FAULTS}{LOGIN}{self.own_users()}broker.cluster_secret_file = {secret}")

    def test_the_admin_api_is_reached_with_https_if_it_requires_that(self):
        self.run_scenario(FAULTS + 'security = "mtls"\nbroker.admin_tls_only = true')

    def test_rejected_credentials_are_reported_as_such(self):
        token, wrong = (self.file(name, secrets.token_hex(32) + "\n") for name in "ab")
        secured = f"{FAULTS}{self.own_users()}broker.admin_token_file = {token}\n"
        output = self.run_scenario(f"{secured}{LOGIN}admin_token_file = {wrong}", code=22)
        self.assertRegex(output, r"GET http://\S+/v1/cluster: HTTP 401")
        self.assertNotIn("did not form", output)
        output = self.run_scenario(secured + LOGIN.replace("ann-password", "other"), code=22)
        self.assertIn("check the username", output)

    def test_the_admin_token_of_an_existing_cluster_is_sent(self):
        token = self.file("token", secrets.token_hex(32) + "\n")
        kafka, admin = free_port(), free_port()
        broker = self.enterContext(subprocess.Popen(
            [WALRUSD, "--data-dir=data", f"--kafka-port={kafka}", f"--admin-port={admin}",
             "--client-port=0", "--raft-port=0", "--admin-token-file=token"],
            cwd=self.work, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(broker.kill)
        self.assertTrue(any("walrusd ready" in line for line in broker.stdout))
        scenario = f'{BENCHMARK}address = "127.0.0.1:{kafka}"\nadmins = "127.0.0.1:{admin}"\n'
        for setting, expected in (("", "HTTP 401"),
                                  (f"admin_token_file = {token}", "until stored by the leader")):
            self.run_scenario(scenario + setting)
            self.assertIn(expected, (self.out / "report.md").read_text())


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[4:]])
