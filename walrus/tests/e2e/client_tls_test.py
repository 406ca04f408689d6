#!/usr/bin/env python3
"""Clients over TLS, on one node and on three: who is served, who is not, and how it is turned on."""

import os
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lib.certificates import Authority
from lib.one_and_three import on_one_and_three, run_tests
from lib.walrusd_process import PATIENCE_S, Walrusd

SKIPPED = 77


@on_one_and_three
class ClientTls:
    """The servers share one file of settings, and read it again on SIGHUP."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = Path(tempfile.mkdtemp(prefix="walrus-tls-"))
        cls.ours = Authority(cls.directory / "ours")
        cls.theirs = Authority(cls.directory / "theirs")
        cls.settings = cls.directory / "walrus.toml"
        cls.certificate, cls.key = cls.ours.issue("server")
        cls.write_settings("allowed")
        cls.flags = (f"--config={cls.settings}",)
        super().setUpClass()

    @classmethod
    def tearDownClass(cls) -> None:
        super().tearDownClass()
        shutil.rmtree(cls.directory)

    @classmethod
    def write_settings(cls, use: str, auth: str = "asked") -> None:
        cls.settings.write_text(f'client_tls = "{use}"\nclient_tls_cert = "{cls.certificate}"\n'
                                f'client_tls_key = "{cls.key}"\nclient_tls_ca = "{cls.ours.file}"\n'
                                f'client_tls_auth = "{auth}"\n')

    def reset(self) -> None:
        self.write_settings("allowed")
        self.reload("reloaded the client security settings")

    def kcat(self, *arguments: str, trusts: Authority | None = None,
             shows: tuple[Path, Path] | None = None, text: str = "") -> subprocess.CompletedProcess:
        secure = []
        if trusts:
            secure = ["-X", "security.protocol=ssl", "-X", f"ssl.ca.location={trusts.file}"]
        if shows:
            secure += ["-X", f"ssl.certificate.location={shows[0]}",
                       "-X", f"ssl.key.location={shows[1]}"]
        return subprocess.run(["kcat", "-b", self.bootstrap, *secure, *arguments],
                              input=text, capture_output=True, text=True, timeout=PATIENCE_S)

    def assert_served(self, topic: str, **client) -> None:
        """Writes a line and finds it at the end."""
        line = f"line for {client}"
        done = self.kcat("-P", "-t", topic, text=line + "\n", **client)
        self.assertEqual(done.returncode, 0, done.stderr)
        done = self.kcat("-C", "-t", topic, "-o", "-1", "-e", "-q", **client)
        self.assertEqual(done.stdout, line + "\n", done.stderr)

    def assert_refused(self, **client) -> None:
        self.assertNotEqual(self.kcat("-L", "-m", "2", **client).returncode, 0)

    def cli(self, shows: tuple[Path, Path], *arguments: str) -> str:
        server = self.servers[0]
        done = subprocess.run(
            [os.environ["WALRUS_CLI"], f"--addr={server.client}", f"--kafka={server.kafka}",
             f"--tls-ca={self.ours.file}", f"--tls-cert={shows[0]}", f"--tls-key={shows[1]}",
             *arguments], capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def secure_text(self, server: Walrusd) -> ssl.SSLSocket:
        """A connection of the text protocol."""
        host, _, port = server.client.rpartition(":")
        context = ssl.create_default_context(cafile=str(self.ours.file))
        plain = socket.create_connection((host, int(port)), PATIENCE_S)
        return context.wrap_socket(plain, server_hostname=host)

    def ask(self, connection: socket.socket, command: str) -> str:
        connection.sendall(struct.pack("<I", len(command)) + command.encode())
        answer = connection.makefile("rb")
        (length,) = struct.unpack("<I", answer.read(4))
        return answer.read(length).decode()

    def test_records_come_and_go_beside_clients_without_tls(self) -> None:
        topic = self.topic()
        self.assert_served(topic)
        self.assert_served(topic, trusts=self.ours)
        self.assert_served(topic, trusts=self.ours, shows=self.ours.issue("alice"))
        with self.secure_text(self.servers[-1]) as text:
            self.assertIn("leader_node", self.ask(text, f"STATE {topic}"))

    def test_megabytes_arrive_whole(self) -> None:
        topic = self.topic()
        lines = [f"{number} " + "x" * 50_000 for number in range(400)]
        done = self.kcat("-P", "-t", topic, "-X", "batch.size=400000", trusts=self.ours,
                         text="\n".join(lines) + "\n")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.await_readable(topic)
        done = self.kcat("-C", "-t", topic, "-e", "-q", trusts=self.ours)
        self.assertEqual(done.stdout.splitlines(), lines)

    def test_who_has_the_wrong_authority_is_not_served(self) -> None:
        self.assert_refused(trusts=self.theirs)
        # Newer versions of librdkafka withhold a certificate whose CA the broker does not list.
        context = ssl.create_default_context(cafile=str(self.ours.file))
        context.load_cert_chain(*self.theirs.issue("mallory"))
        address = ("127.0.0.1", self.servers[0].port("kafka"))
        with socket.create_connection(address, PATIENCE_S) as plain, \
                self.assertRaisesRegex(ssl.SSLError, "unknown ca"), \
                context.wrap_socket(plain, server_hostname=address[0]) as secure:
            secure.recv(1)
        self.until("the reason in the log", lambda: any(
            "'/CN=mallory' was rejected" in server.log() for server in self.servers))

    def test_it_is_turned_on_without_a_stop(self) -> None:
        topic = self.topic()
        self.addCleanup(self.reset)
        host, _, port = self.servers[0].client.rpartition(":")
        with socket.create_connection((host, int(port)), PATIENCE_S) as early:
            self.assertIn("leader_node", self.ask(early, f"STATE {topic}"))
            self.write_settings("required", auth="required")
            self.reload("applied: client_tls")
            self.assertIn("leader_node", self.ask(early, f"STATE {topic}"), "it goes on as it was")
        with socket.create_connection((host, int(port)), PATIENCE_S) as late:
            self.assertIn("TLS only", self.ask(late, f"STATE {topic}"))
        self.assert_refused()
        self.assert_refused(trusts=self.ours)
        bob = self.ours.issue("bob")
        self.assert_served(topic, trusts=self.ours, shows=bob)
        self.assertIn("bob", self.cli(bob, "consume", topic, "-e"))
        self.cli(bob, "state", topic)

    def test_a_new_certificate_is_shown_to_new_connections(self) -> None:
        old = self.certificate.read_bytes(), self.key.read_bytes()
        newer = [path.read_bytes() for path in self.ours.issue("newer")]
        self.addCleanup(self.reset)
        self.addCleanup(self.key.write_bytes, old[1])
        self.addCleanup(self.certificate.write_bytes, old[0])
        with self.secure_text(self.servers[0]) as early:
            self.certificate.write_bytes(newer[0])
            self.reload("keeping the previous client security")  # The key is another's.
            self.assertEqual(self.shown(), "server")
            self.key.write_bytes(newer[1])
            self.reload("reloaded the client security settings")
            self.assertEqual(self.shown(), "newer")
            self.assertIn("ERR", self.ask(early, "STATE nothing"))

    def shown(self) -> str:
        with self.secure_text(self.servers[0]) as text:
            return dict(pair for (pair,) in text.getpeercert()["subject"])["commonName"]


class Settings(unittest.TestCase):
    def test_check_config_looks_at_the_files(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            certificate, key = Authority(Path(directory, "ours")).issue("server")
            other = Authority(Path(directory, "theirs")).issue("server")[1]
            for file, code, said in ((key, 0, "ok"), (other, 78, "client TLS: key "),
                                     ("/no/such.key", 78, "No such file")):
                done = subprocess.run(
                    [os.environ["WALRUSD"], "--check-config", "--client-tls=required",
                     f"--client-tls-cert={certificate}", f"--client-tls-key={file}"],
                    capture_output=True, text=True, timeout=PATIENCE_S)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(said, done.stdout + done.stderr)


if __name__ == "__main__":
    if not all(map(shutil.which, ("kcat", "openssl"))):
        print("SKIPPED: there is no kcat or no openssl; scripts/setup.sh installs them")
        sys.exit(SKIPPED)
    run_tests()
