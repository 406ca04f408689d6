#!/usr/bin/env python3
"""Names, passwords and rules, on one node and on three: who is served, who may do what, and how it
is turned on."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.catching_up import KCAT_FROM_START
from lib.certificates import Authority
from lib.one_and_three import on_one_and_three, run_tests
from lib.walrusd_process import PATIENCE_S

CLI = os.environ["WALRUS_CLI"]
SKIPPED = 77


def line(name: str, password: str, mechanism: str = "SCRAM-SHA-256") -> str:
    made = subprocess.run([CLI, "users", "line", name, "--mechanism", mechanism], input=password + "\n",
                          capture_output=True, text=True, check=True, timeout=PATIENCE_S)
    return made.stdout


@on_one_and_three
class ClientLogin:
    """The servers share one file of settings and one of users, and read both again on SIGHUP."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = Path(tempfile.mkdtemp(prefix="walrus-login-"))
        cls.settings = cls.directory / "walrus.toml"
        cls.users = cls.directory / "users.txt"
        cls.rules = cls.directory / "rules.txt"
        cls.authority = Authority(cls.directory / "ours")
        cls.certificate, cls.key = cls.authority.issue("server")
        cls.users.write_text("# those who may come\n" + line("alice", "wonder land") +
                             line("bob", "b", "SCRAM-SHA-512"))
        cls.write_settings("required")
        cls.flags = (f"--config={cls.settings}",)
        super().setUpClass()

    @classmethod
    def tearDownClass(cls) -> None:
        super().tearDownClass()
        shutil.rmtree(cls.directory)

    @classmethod
    def write_settings(cls, login: str, rules: str = "") -> None:
        cls.settings.write_text(f'client_rules = "{rules}"\n'
                                f'client_login = "{login}"\nclient_users = "{cls.users}"\n'
                                f'client_tls = "allowed"\nclient_tls_cert = "{cls.certificate}"\n'
                                f'client_tls_key = "{cls.key}"\nclient_tls_ca = "{cls.authority.file}"\n')

    def kcat(self, *arguments: str, user: tuple[str, str] | None = None,
             mechanism: str = "SCRAM-SHA-256", tls: bool = False, shows: bool = False,
             text: str = "") -> subprocess.CompletedProcess:
        options = [f"security.protocol={'sasl_' if user else ''}{'ssl' if tls else 'plaintext'}"]
        if user:
            options += [f"sasl.mechanism={mechanism}", f"sasl.username={user[0]}",
                        f"sasl.password={user[1]}"]
        if tls:
            options.append(f"ssl.ca.location={self.authority.file}")
        if shows:
            certificate, key = self.authority.issue("client")
            options += [f"ssl.certificate.location={certificate}", f"ssl.key.location={key}"]
        flags = [flag for option in options for flag in ("-X", option)]
        return subprocess.run(["kcat", "-b", self.bootstrap, "-m", "30", *flags, *arguments],
                              input=text, capture_output=True, text=True, timeout=PATIENCE_S)

    def await_listed(self, topic: str, **client) -> None:
        """Waits until every broker lists the topic, because kcat exits if a topic is unknown."""
        for server in self.servers:
            self.until(f"topic {topic} at {server.kafka}", lambda: f'topic "{topic}"' in self.kcat(
                "-L", "-b", server.kafka, **client).stdout)

    def assert_served(self, **client) -> None:
        text = f"line for {client}"
        done = self.kcat("-P", "-t", "logins", text=text + "\n", **client)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.await_listed("logins", **client)
        done = self.kcat("-C", "-t", "logins", "-o", "-1", "-e", "-q", **client)
        self.assertEqual(done.stdout, text + "\n", done.stderr)

    def assert_refused(self, **client) -> str:
        done = self.kcat("-L", "-m", "1", **client)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stderr

    def test_users_are_served_and_strangers_are_not(self) -> None:
        self.assert_served(user=("alice", "wonder land"))
        self.assert_served(user=("bob", "b"), mechanism="SCRAM-SHA-512", tls=True)
        self.assert_refused()
        told = "the user or the password is wrong"
        # Bob's credential is for another mechanism.  kcat can time out before the reason arrives.
        for user in (("alice", "wonderland"), ("mallory", "wonder land"), ("bob", "b")):
            self.until(f"the reason for {user}", lambda: told in self.assert_refused(user=user))
        self.assert_refused(user=("bob", "b"), mechanism="PLAIN")
        log = "".join(server.log() for server in self.servers)
        self.assertIn("sent a request before it authenticated", log)
        self.assertNotIn("wonder", log)

    def test_a_certificate_is_as_good_as_a_password(self) -> None:
        self.assert_served(tls=True, shows=True)
        self.assert_refused(tls=True)

    def test_the_text_protocol_serves_certificates_only(self) -> None:
        command = [CLI, "-a", self.servers[0].client]
        done = subprocess.run([*command, "register", "texts"], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertIn("a certificate only", done.stdout + done.stderr)
        certificate, key = self.authority.issue("reader")
        done = subprocess.run([*command, "--tls-ca", self.authority.file, "--tls-cert", certificate,
                               "--tls-key", key, "register", "texts"], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)

    def text(self, *arguments: str, shows: str = "") -> str:
        """What a client of the text protocol is told."""
        flags = []
        if shows:
            certificate, key = self.authority.issue(shows)
            flags = ["--tls-ca", self.authority.file, "--tls-cert", certificate, "--tls-key", key]
        done = subprocess.run([CLI, "-a", self.servers[0].client, *flags, *arguments],
                              capture_output=True, text=True, timeout=PATIENCE_S)
        return done.stdout + done.stderr

    def test_rules_say_what_each_may_do(self) -> None:
        alice, bob = ("alice", "wonder land"), ("bob", "b")
        self.rules.write_text("allow alice     all  topic:shared\n"
                              "allow bob       read topic:sha*\n"
                              "allow bob       read group:bobs\n"
                              "allow CN=reader read topic:shared\n")
        self.write_settings("allowed", str(self.rules))
        self.reload("loaded 4 ACLs")
        try:
            done = self.kcat("-P", "-t", "shared", text="one\n", user=alice)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.await_listed("shared", user=alice)
            sha512 = {"user": bob, "mechanism": "SCRAM-SHA-512"}
            done = self.kcat("-C", "-t", "shared", *KCAT_FROM_START, "-e", "-q", **sha512)
            self.assertEqual(done.stdout, "one\n", done.stderr)
            done = self.kcat("-P", "-t", "shared", text="two\n", **sha512)
            self.assertIn("authorization failed", done.stderr)
            done = self.kcat("-L", **sha512)
            self.assertIn('topic "shared"', done.stdout)
            done = self.kcat("-L")
            self.assertIn(" 0 topics:", done.stdout, "nobody's rules")
            self.assertIn("not allowed: no rule lets ANONYMOUS", self.text("get", "shared"))
            self.assertIn("not allowed: no rule lets CN=reader",
                          self.text("put", "shared", "three", shows="reader"))
            self.assertIn("one", self.text("get", "shared", shows="reader"))
            self.rules.write_text("allow bob write topic:shared\nallow nobody\n")
            self.reload("keeping the previous client security")
            self.rules.write_text("allow * all everything\n")
            self.reload("loaded 1 ACLs")
            self.assertIn("one", self.kcat("-C", "-t", "shared", "-e", "-q").stdout)
        finally:
            self.write_settings("required")
            self.reload("applied: ")

    def test_it_is_turned_on_without_a_stop(self) -> None:
        self.write_settings("allowed")
        self.reload("applied: client_login")
        self.assert_served()
        self.assert_served(user=("alice", "wonder land"))
        kept = self.users.read_text()
        self.users.write_text(kept + line("carol", "c") + "no line\n")
        self.reload("keeping the previous client security")
        self.assert_refused(user=("carol", "c"))
        self.users.write_text(kept + line("carol", "c"))
        self.write_settings("required")
        self.reload("applied: client_login")
        self.assert_served(user=("carol", "c"))
        self.assert_refused()


if __name__ == "__main__":
    if not all(map(shutil.which, ("kcat", "openssl"))):
        print("SKIPPED: there is no kcat or no openssl; scripts/setup.sh installs them")
        sys.exit(SKIPPED)
    run_tests()
