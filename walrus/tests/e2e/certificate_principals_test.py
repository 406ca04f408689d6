"""Intermediate CAs, certificate subjects and principal mapping rules, at every listener."""

import http.client
import json
import socket
import ssl
import tempfile
from pathlib import Path

from lib.certificates import KEY, Authority
from lib.kafka_wire import Wire, batch
from lib.one_and_three import on_one_and_three, run_tests
from lib.text_client import TextClient
from lib.walrusd_process import PATIENCE_S

TOPIC_AUTHORIZATION_FAILED = 29
SUBJECT = "/CN=App/emailAddress=a@example.org"
KAFKA_SPELLING = "1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=App"
OPENSSL_SPELLING = "emailAddress=a@example.org,CN=App"


def sign(root: Authority, issuer: str, name: str, subject: str, extension: str) -> Path:
    """Creates NAME.pem, followed by its issuer, and NAME.key.  Returns the path of NAME.pem."""
    root.openssl("req", "-new", *KEY, "-subj", subject, "-addext", extension,
                 "-keyout", f"{name}.key", "-out", "csr")
    root.openssl("x509", "-req", "-in", "csr", "-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key",
                 "-copy_extensions", "copy", "-days", "2", "-out", f"{name}.pem")
    file = root.directory / f"{name}.pem"
    if issuer != "ca":
        file.write_text(file.read_text() + (root.directory / f"{issuer}.pem").read_text())
    return file


@on_one_and_three
class CertificatePrincipals:
    """Peers and clients each have their own intermediate CA under one root that is not trusted."""

    @classmethod
    def setUpClass(cls) -> None:
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.root = Authority(directory / "root")
        cls.peers, cls.clients = (
            sign(cls.root, "ca", name, f"/CN={name}", "basicConstraints=critical,CA:TRUE")
            for name in ("peers", "clients"))
        address = "subjectAltName=IP:127.0.0.1"
        cls.broker = sign(cls.root, "peers", "broker", "/CN=broker", address)
        cls.app = sign(cls.root, "clients", "app", SUBJECT, address)
        cls.settings, cls.acls = directory / "walrus.toml", directory / "acls.txt"
        cls.write_files("")
        key = cls.broker.with_suffix(".key")
        cls.flags = (f"--config={cls.settings}", f"--client-rules={cls.acls}",
                     f"--peer-tls-cert={cls.broker}", f"--peer-tls-key={key}",
                     f"--peer-tls-ca={cls.peers}", "--client-tls=allowed",
                     f"--client-tls-cert={cls.broker}", f"--client-tls-key={key}")
        super().setUpClass()

    @classmethod
    def write_files(cls, acls: str, mapping: str = "DEFAULT", client_ca: Path | None = None):
        cls.acls.write_text("allow * all everything\n" + acls)
        cls.settings.write_text(f"ssl_principal_mapping_rules = '{mapping}'\n"
                                f"client_tls_ca = '{client_ca or cls.clients}'\n")

    def configure(self, acls: str, mapping: str = "DEFAULT", client_ca: Path | None = None) -> None:
        self.write_files(acls, mapping, client_ca)
        self.reload("reloaded the client security settings")

    def secure(self, plain: socket.socket, certificate: Path) -> ssl.SSLSocket:
        context = ssl.create_default_context(cafile=self.root.file)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(certificate, certificate.with_suffix(".key"))
        return context.wrap_socket(plain, server_hostname="127.0.0.1")

    def outcomes(self, certificate: Path) -> set[str]:
        """Returns what the client gets at the three listeners of the last broker."""
        server = self.servers[-1]

        def connect(client):
            client.stream.close()
            client.socket = self.secure(client.socket, certificate)
            client.stream = client.socket.makefile("rb")
            return client

        def kafka() -> bool:
            with connect(Wire(server.kafka)) as client:
                return client.produce("absent", batch(b"x"))[0] != TOPIC_AUTHORIZATION_FAILED

        def text() -> bool:
            with connect(TextClient(server.client)) as client:
                reply = client.ask("METRICS")
            if reply == "(closed)" or "no principal mapping rule" in reply:
                raise ConnectionError(reply)
            return "not allowed" not in reply

        def admin() -> bool:
            link = http.client.HTTPConnection(server.admin, timeout=PATIENCE_S)
            link.connect()
            link.sock = self.secure(link.sock, certificate)
            try:
                link.request("GET", "/v1/access")
                status = link.getresponse().status
            finally:
                link.close()
            if status == 401:
                raise ConnectionError(status)
            return status == 200

        def outcome(attempt) -> str:
            try:
                return "allowed" if attempt() else "denied"
            except OSError:
                return "rejected"

        return {outcome(attempt) for attempt in (kafka, text, admin)}

    def warning_ids(self) -> list[str]:
        return [each["id"] for each in json.loads(self.servers[0].get("/v1/node"))["warnings"]]

    def test_an_intermediate_ca_is_trusted_without_its_siblings(self) -> None:
        self.configure("")
        self.assertEqual(self.outcomes(self.app), {"allowed"})
        self.assertEqual(self.outcomes(self.broker), {"rejected"})
        self.assertEqual(self.warning_ids(), [])

    def test_an_acl_matches_both_spellings_of_a_subject(self) -> None:
        for spelling in (KAFKA_SPELLING, OPENSSL_SPELLING):
            self.configure(f'deny "{spelling}" all everything\n')
            self.assertEqual(self.outcomes(self.app), {"denied"}, spelling)

    def test_mapping_rules_are_reloaded(self) -> None:
        self.configure("deny app all everything\n")
        self.assertEqual(self.outcomes(self.app), {"allowed"})
        self.configure("deny app all everything\n", "RULE:^.*,CN=(.*)$/$1/L,DEFAULT")
        self.assertEqual(self.outcomes(self.app), {"denied"})
        self.write_files("deny app all everything\n", "RULE:(/x/")
        self.reload("ssl_principal_mapping_rules: invalid rule")
        self.assertEqual(self.outcomes(self.app), {"denied"})
        self.configure("", "RULE:^OU=(.*)$/$1/")
        self.assertEqual(self.outcomes(self.app), {"rejected"})


if __name__ == "__main__":
    run_tests()
