"""Each door with each kind of principal, as another machine meets them."""

import os
import socket
import subprocess
import tempfile
from pathlib import Path

from lib import private_network
from lib.certificates import Authority
from lib.one_and_three import SMALL, Served, run_tests
from lib.walrusd_process import PATIENCE_S, Walrusd

ADDRESS = "10.0.0.7"
RULES = """allow CN=root all everything
allow CN=carol read topic:carols
allow alice read topic:alices
allow ANONYMOUS read topic:public
"""
TOPICS = ("alices", "carols", "public", "secret")


def run(*command, text=""):
    return subprocess.run(command, input=text, capture_output=True, text=True, timeout=PATIENCE_S)


class Doors(Served):
    @classmethod
    def setUpClass(cls):
        cls.files = files = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.ours, cls.theirs = Authority(files / "ours"), Authority(files / "theirs")
        certificate, key = cls.ours.issue("server", ADDRESS)
        cls.root, cls.carol = cls.ours.issue("root"), cls.ours.issue("carol")
        cls.forged = cls.theirs.issue("root")
        (files / "users").write_text("")
        (files / "rules").write_text(RULES)
        (files / "token").write_text("the-right-admin-token")
        cls.flags = (*(f"--{door}-host={ADDRESS}" for door in ("kafka", "client", "admin")),
                     "--client-tls=required", f"--client-tls-cert={certificate}",
                     f"--client-tls-key={key}", f"--client-tls-ca={cls.ours.file}",
                     "--client-login=allowed", f"--client-users={files / 'users'}",
                     f"--client-rules={files / 'rules'}", f"--admin-token-file={files / 'token'}",
                     "--admin-tls-only=true", "--first-start-wait-ms=0")
        super().setUpClass()
        cls.server = cls.servers[0]
        cls.cli("users set alice", cls.root, text="right").check_returncode()
        for topic in TOPICS:
            cls.cli(f"produce {topic}", cls.root, text="content\n" * 9).check_returncode()

    @classmethod
    def cli(cls, words, shown=None, text="", server=None, trusted=None):
        server = server or cls.server
        proof = (f"--tls-cert={shown[0]}", f"--tls-key={shown[1]}") if shown else ()
        return run(os.environ["WALRUS_CLI"], "--kafka", server.kafka, "--addr", server.client,
                   f"--admin=https://{server.admin}", f"--tls-ca={(trusted or cls.ours).file}",
                   *proof, *words.split(), text=text)

    def curl(self, path, *more, shown=None, scheme="https"):
        proof = ("--cert", shown[0], "--key", shown[1]) if shown else ()
        return run("curl", "-s", "--noproxy", "*", "--cacert", self.ours.file, *proof, *more,
                   f"{scheme}://{self.server.admin}{path}")

    def kafka(self, topic, shown=None, password=None, mechanism="SCRAM-SHA-256", server=None):
        settings = ["security.protocol=ssl", f"ssl.ca.location={self.ours.file}"]
        if shown:
            settings += [f"ssl.certificate.location={shown[0]}", f"ssl.key.location={shown[1]}"]
        if password:
            settings += ["security.protocol=sasl_ssl", f"sasl.mechanism={mechanism}",
                         "sasl.username=alice", f"sasl.password={password}"]
        return run("kcat", "-b", (server or self.server).kafka, "-C", "-c1", "-t", topic,
                   *(f"-X{setting}" for setting in settings))

    def text(self, topic, shown=None):
        return self.cli(f"get {topic}", shown)

    def http(self, topic, shown=None, token=None):
        header = ("-H", f"Authorization: Bearer {token}") if token else ()
        return self.curl(f"/v1/topics/{topic}/messages", *header, shown=shown)

    def readable(self, door, **who):
        return tuple(topic for topic in TOPICS if "content" in door(topic, **who).stdout)

    def test_a_certificate_reads_what_its_subject_was_given(self):
        for door in (self.kafka, self.text, self.http):
            self.assertEqual(self.readable(door, shown=self.root), TOPICS, door)
            self.assertEqual(self.readable(door, shown=self.carol), ("carols",), door)

    def test_a_certificate_of_another_authority_opens_nothing(self):
        for door in (self.kafka, self.text, self.http):
            refused = door("secret", shown=self.forged)
            self.assertEqual((refused.stdout, refused.returncode != 0), ("", True), door)

    def test_a_server_of_another_authority_is_not_believed(self):
        for words in ("topics list", "get secret", "cluster nodes"):
            self.assertIn("certificate", self.cli(words, self.root, trusted=self.theirs).stderr)

    def test_a_stranger_reads_what_is_public_and_nothing_by_http(self):
        self.assertEqual(self.readable(self.kafka), ("public",))
        self.assertEqual(self.readable(self.text), ("public",))
        self.assertEqual(self.readable(self.http), ())

    def test_passwords_and_the_token(self):
        for how in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
            self.assertEqual(self.readable(self.kafka, password="right", mechanism=how),
                             ("alices",))
            self.assertIn("Authentication failed", self.kafka("alices", None, "wrong", how).stderr)
        self.assertEqual(self.readable(self.http, token="the-right-admin-token"), TOPICS)
        self.assertEqual(self.readable(self.http, token="wrong"), ())

    def test_looking_at_the_cluster_is_not_changing_it(self):
        self.assertIn("not authorized", self.cli("cluster nodes", self.carol).stderr)
        self.cli("acls add allow CN=carol describe cluster", self.root).check_returncode()
        self.assertIn("walrus_topics", self.curl("/metrics", shown=self.carol).stdout)
        for asked in (("/v1/repair", "-d", ""), ("/v1/access",), ("/v1/topics/secret",),
                      ("/v1/%61ccess",), ("/v1/topics/secret%2Fmessages",), ("/v1/config",)):
            self.assertIn("not authorized", self.curl(*asked, shown=self.carol).stdout, asked)

    def test_plain_http_tells_of_health_alone(self):
        self.assertEqual(self.curl("/readyz", scheme="http").stdout, "ok\n")
        self.assertIn("admin_tls_only", self.curl("/", "-u", "walrus:the-right-admin-token",
                                                  scheme="http").stdout)

    def test_the_body_of_a_refused_request_is_no_request(self):
        body = b"GET /livez HTTP/1.1\r\n\r\n"
        with socket.create_connection(self.server.admin.split(":"), PATIENCE_S) as line:
            line.sendall(b"POST /v1/repair HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s"
                         % (len(body), body))
            self.assertEqual(line.makefile("rb").read().count(b"HTTP/1.1 "), 1)

    def test_users_come_back_from_a_backup(self):
        target = Walrusd(os.environ["WALRUSD"], *SMALL, *self.flags)
        self.addCleanup(target.close)
        backup = self.files / "backup"
        self.assertIn("with users", self.cli(f"backup {backup}", self.root).stdout)
        self.assertEqual((backup / "manifest-000001").stat().st_mode & 0o077, 0)
        self.cli(f"restore {backup}", self.root, server=target).check_returncode()
        self.assertEqual(self.readable(self.kafka, password="right", server=target), ("alices",))
        self.assertEqual(self.cli("acls list", self.root, server=target).stdout,
                         self.cli("acls list", self.root).stdout)


if __name__ == "__main__":
    private_network.enter({}, (ADDRESS,))
    run_tests()
