"""Listeners with their own security, and security files that are renewed without a signal."""

import os
import shutil
import signal
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.certificates import Authority
from lib.kafka_wire import Wire, error_code, metadata
from lib.one_and_three import SMALL, run_tests
from lib.ports import free_port
from lib.waiting import until
from lib.walrusd_process import ANY_PORTS, Walrusd, run_walrusd

ILLEGAL_SASL_STATE, TOPIC_AUTHORIZATION_FAILED = 34, 29


def user_line(name):
    return subprocess.check_output([os.environ["WALRUS_CLI"], "users", "line", name], text=True,
                                   input="secret\n")


def handshake(client):
    """Asks for PLAIN, and returns the error code and the mechanisms that are offered."""
    response = client.ask("SaslHandshake", 1, Mechanism="PLAIN")
    return response["ErrorCode"], response["Mechanisms"]


def authenticates(client, user):
    return handshake(client)[0] == 0 and error_code(
        client.ask("SaslAuthenticate", 0, AuthBytes=f"\0{user}\0secret")) == 0


class ListenerSecurity(unittest.TestCase):
    def setUp(self):
        self.files = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.private, self.public, self.partners, self.peers = (
            Authority(self.files / name) for name in ("private", "public", "partners", "peers"))
        (self.files / "users").write_text(user_line("alice"))
        (self.files / "acls").write_text("super alice\n")
        self.publish(self.public)
        certificate, key = self.private.issue("broker")
        protocols = {"services": "SSL", "partners": "SSL", "both": "SASL_SSL", "people": "SASL_SSL",
                     "proxied": "SASL_PLAINTEXT", "scram": "SASL_PLAINTEXT"}
        self.ports = {name: free_port() for name in protocols}
        self.flags = (
            *SMALL, *self.peers.peer_flags("peer"), "--loops=3", "--file-check-interval-ms=100",
            "--client-tls=required", f"--client-tls-cert={certificate}", f"--client-tls-key={key}",
            f"--client-tls-ca={self.private.file}", "--client-tls-auth=required",
            "--client-authentication=required", f"--users-file={self.files}/users",
            f"--acl-file={self.files}/acls", "--kafka-listeners=" + ",".join(
                f"{name}={protocols[name]}://127.0.0.1:{port}"
                for name, port in self.ports.items()),
            f"--listener-security=partners.tls_ca={self.partners.file}",
            "--listener-security=proxied.sasl_mechanisms=PLAIN,SCRAM-SHA-512,people.tls_auth=none",
            f"--listener-security=people.tls_cert={self.files}/secret/tls.pem",
            f"--listener-security=people.tls_key={self.files}/secret/tls.key")

    def start(self):
        self.server = Walrusd(os.environ["WALRUSD"], *self.flags)
        self.addCleanup(self.server.close)

    def publish(self, authority, days=2):
        """Replaces the certificate of the listener `people` by swapping a link."""
        version = tempfile.mkdtemp(dir=self.files)
        for path in authority.issue("tls", days=days):
            shutil.copy(path, version)
        (self.files / "next").symlink_to(version)
        (self.files / "next").rename(self.files / "secret")

    def connect(self, listener, trusted=None, issuer=None):
        client = Wire(f"127.0.0.1:{self.ports[listener]}")
        self.addCleanup(client.close)
        if trusted:
            context = ssl.create_default_context(cafile=trusted.file)
            if issuer:
                context.load_cert_chain(*issuer.issue("client"))
            client.stream.close()
            client.socket = context.wrap_socket(client.socket, server_hostname="127.0.0.1")
            client.stream = client.socket.makefile("rb")
        return client

    def serves(self, *arguments, user=None):
        try:
            with self.connect(*arguments) as client:
                return (not user or authenticates(client, user)) and bool(
                    client.ask("Metadata", 4, **metadata("t", may_create=False)))
        except (ssl.SSLError, ConnectionError):
            return False

    def metric(self, name):
        return next(float(line.split()[1]) for line in self.server.get("/metrics").splitlines()
                    if line.startswith(f"walrus_{name} "))

    def test_each_listener_enforces_its_protocol_certificates_and_mechanisms(self):
        self.start()
        for arguments, user, expected in ((("services", self.private, self.private), None, True),
                                          (("services", self.private), None, False),
                                          (("services", self.private, self.partners), None, False),
                                          (("partners", self.private, self.partners), None, True),
                                          (("partners", self.private, self.private), None, False),
                                          (("both", self.private, self.private), "alice", True),
                                          (("both", self.private, self.private), None, False),
                                          (("people", self.public), "alice", True),
                                          (("people", self.public), None, False),
                                          (("people", self.private), "alice", False),
                                          (("proxied",), "alice", True),
                                          (("scram",), "alice", False)):
            self.assertEqual(self.serves(*arguments, user=user), expected, (arguments, user))
        self.assertEqual(handshake(self.connect("proxied"))[1], ["SCRAM-SHA-512", "PLAIN"])
        self.assertEqual(handshake(self.connect("services", self.private, self.private))[0],
                         ILLEGAL_SASL_STATE)

    def test_a_setting_without_effect_is_rejected(self):
        for entry, message in (("nobody.tls_auth=none", "no listener with this name"),
                               ("people.tls=none", "the keys are"),
                               ("tls_auth=none", "LISTENER.KEY=VALUE"),
                               ("scram.tls_auth=required", "has no TLS"),
                               ("services.sasl_mechanisms=PLAIN", "has no SASL"),
                               ("scram.sasl_mechanisms=GSSAPI", "is not PLAIN"),
                               ("scram.sasl_mechanisms=", "at least one"),
                               ("people.sasl_mechanisms=OAUTHBEARER", "expected_issuer"),
                               ("people.tls_ca=ca.pem", "has no effect"),
                               ("both.tls_cert=a.pem", "both tls_cert and tls_key")):
            done = run_walrusd("--check-config", *self.flags, f"--listener-security={entry}")
            self.assertEqual(done.returncode, 78, entry)
            self.assertIn(message, done.stderr)

    def test_renewed_files_take_effect_and_a_broken_one_raises_an_alert(self):
        self.start()
        self.publish(self.partners)
        until("the certificate", lambda: self.serves("people", self.partners, user="alice"),
              interval_s=0.2)
        (self.files / "users").write_text(user_line("bob"))
        until("the user", lambda: self.serves("proxied", user="bob"), interval_s=0.2)
        self.assertFalse(self.serves("proxied", user="alice"))
        client = self.connect("proxied")
        self.assertTrue(authenticates(client, "bob"))
        for acls, is_broken in (("super bob\nnonsense\n", True), ("super bob\n", False)):
            (self.files / "acls").write_text(acls)
            until("the alert", lambda: self.metric("security_reload_failed") == is_broken)
            self.assertEqual("security_reload_failed" in self.server.get("/v1/node"), is_broken)
            until("the ACLs", lambda: is_broken == (
                client.topic_error(b"orders", False) == TOPIC_AUTHORIZATION_FAILED))
        expiry = self.metric("peer_certificate_expiry_timestamp_seconds")
        self.peers.issue("peer", days=3)
        until("the peer certificate",
              lambda: self.metric("peer_certificate_expiry_timestamp_seconds") > expiry)
        self.publish(self.public, days=0)  # It expires in the second in which it is issued.
        self.server.wait_for_log("previous security files stay in effect", "has expired")
        self.assertTrue(self.serves("people", self.partners, user="bob"))
        self.assertNotIn("SIGHUP:", self.server.log())

    def test_rejected_files_stay_rejected_and_hold_back_no_other(self):
        self.start()
        until("the copy", lambda: list(self.server.data_dir.glob("*/accepted-acl-file")))
        (self.files / "acls").write_text("super ali")
        self.publish(self.partners, days=0)
        (self.files / "users").write_text((user_line("alice") + user_line("bob")).strip())
        until("the user", lambda: self.serves("proxied", user="bob"), interval_s=0.2)
        self.server.send_signal(signal.SIGHUP)
        self.server.wait_for_log("SIGHUP: reloaded the users of users_file")
        self.assertTrue(self.serves("people", self.public, user="alice"))
        client = self.connect("proxied")
        self.assertTrue(authenticates(client, "alice"))
        self.assertNotEqual(client.topic_error(b"orders", False), TOPIC_AUTHORIZATION_FAILED)
        self.publish(self.partners)
        until("the certificate", lambda: self.serves("people", self.partners, user="alice"),
              interval_s=0.2)
        self.server.end()
        flags = (*self.flags, *ANY_PORTS, f"--data-dir={self.server.data_dir}")
        for done in (run_walrusd("--check-config", *flags), run_walrusd(*flags)):
            self.assertEqual(done.returncode, 78)
            self.assertIn("was cut short", done.stderr)


if __name__ == "__main__":
    run_tests()
