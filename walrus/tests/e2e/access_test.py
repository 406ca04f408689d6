"""Users, rules and limits that the cluster keeps, at a listener of their own on three nodes."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

from lib.certificates import Authority
from lib.cluster import Cluster
from lib.one_and_three import CLUSTER_SECRET, SMALL, TOLERATE_PAUSES, Served, run_tests
from lib.ports import free_port
from lib.walrusd_process import PATIENCE_S


def run(*command, text=""):
    return subprocess.run(command, input=text, capture_output=True, text=True, timeout=PATIENCE_S)


class Access(Served):
    @classmethod
    def setUpClass(cls):
        cls.directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        users, rules = cls.directory / "users.txt", cls.directory / "rules.txt"
        users.write_text(run(os.environ["WALRUS_CLI"], "users", "line", "root", text="r").stdout)
        rules.write_text("allow root all everything\n")
        cls.authority = Authority(cls.directory / "ours")
        certificate, key = cls.authority.issue("server")
        cls.outside = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        cluster = Cluster(
            os.environ["WALRUSD"], *SMALL, TOLERATE_PAUSES, CLUSTER_SECRET,
            "--client-login=allowed", f"--client-users={users}", f"--client-rules={rules}",
            "--client-tls=allowed", f"--client-tls-cert={certificate}", f"--client-tls-key={key}")
        cls.servers = [cluster.add(number, f"--kafka-listeners=out=SASL_SSL://{address}")
                       for number, address in enumerate(cls.outside, start=1)]

    def cli(self, words, text="", who=("root", "r")):
        return run(os.environ["WALRUS_CLI"], "--kafka", self.bootstrap, "--addr",
                   self.servers[0].client, "--admin", self.servers[0].admin,
                   "-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=SCRAM-SHA-256",
                   "-X", f"sasl.username={who[0]}", "-X", f"sasl.password={who[1]}",
                   *words.split(), text=text)

    def do(self, words, text=""):
        done = self.cli(words, text)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def kcat(self, words, user, password, mechanism="PLAIN", protocol="sasl_ssl"):
        return run("kcat", "-b", self.outside[2], "-m", "2", f"-Xsecurity.protocol={protocol}",
                   f"-Xssl.ca.location={self.authority.file}", f"-Xsasl.mechanism={mechanism}",
                   f"-Xsasl.username={user}", f"-Xsasl.password={password}", *words.split(),
                   text="line\n")

    def test_a_user_may_what_he_was_given_through_restarts_until_it_is_taken_back(self):
        self.do("users set alice", "wonder land")
        self.do("acls add allow alice write,create topic:orders-*")
        for server in self.servers:
            server.kill()
            server.start()
        alice = ("alice", "wonder land")
        for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
            self.until(mechanism,
                       lambda: self.kcat("-P -t orders-1", *alice, mechanism).returncode == 0)
        self.assertIn("authorization failed", self.kcat("-P -t other", *alice).stderr)
        self.assertIn("Authentication failed", self.kcat("-L", "alice", "wrong").stderr)
        denied = self.cli("acls add allow alice all cluster", who=alice)
        self.assertIn("not authorized", denied.stderr)
        self.do("acls remove allow alice write topic:orders-*")
        self.until("a refusal", lambda: "authoriz" in self.kcat("-P -t orders-1", *alice).stderr)
        self.do("users delete alice")
        self.until("a refusal", lambda: "Authentication failed" in self.kcat("-L", *alice).stderr)

    def test_the_files_cannot_be_overruled(self):
        for words in ("users set root", "users delete root"):
            refused = self.cli(words, "taken over")
            self.assertNotEqual(refused.returncode, 0, words)
            self.assertIn("users_file", refused.stderr)
        rejected = self.cli("acls list", who=("root", "taken over"))
        self.assertIn("cannot authenticate as", rejected.stderr)
        self.assertNotEqual(self.kcat("-L", "root", "taken over", "SCRAM-SHA-512").returncode, 0)
        self.assertIn("acl_file", self.cli("acls remove allow root all cluster").stderr)

    def test_a_listener_tells_its_own_addresses_and_takes_its_own_protocol_only(self):
        def told():
            brokers = json.loads(self.kcat("-L -J", "root", "r").stdout or "{}").get("brokers", [])
            return [broker["name"] for broker in brokers]

        self.until("all three", lambda: told() == self.outside)
        for protocol in ("ssl", "sasl_plaintext"):
            refused = self.kcat("-L", "root", "r", "SCRAM-SHA-256", protocol)
            self.assertNotEqual(refused.returncode, 0, protocol)

    def test_rules_hold_at_the_text_door(self):
        self.assertNotEqual(self.cli("register notes").returncode, 0)
        self.do("acls add allow ANONYMOUS create topic:notes")
        self.until("the rule", lambda: self.cli("register notes").returncode == 0)

    def test_limits_are_kept_and_lifted(self):
        self.do("users limit bob --produce 1MiB --connections 3")
        self.do("users limit bob --connections 0")
        self.assertIn({"name": "bob", "mechanisms": [], "limits": {"producer_byte_rate": 1 << 20}},
                      json.loads(self.do("users list -o json")))

    def test_a_backup_logs_in_with_a_password(self):
        token = self.servers[0].data_dir / "host-token-1"
        self.do(f"backup {self.directory / 'backup'} --admin-token-file={token}")


if __name__ == "__main__":
    run_tests()
