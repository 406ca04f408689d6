#!/usr/bin/env python3
"""Checks the TLS handshake that `bench -F` makes with the Java client's properties.

  java_tls_test.py HARNESS
"""

import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv[1]).resolve()
TIMEOUT_S = 120
DEFAULTS = ["security.protocol=SSL", "ssl.truststore.location=root.pem",
            "ssl.keystore.location=client.p12", "ssl.keystore.password=store-secret"]
EXPORT = ("openssl pkcs12 -export -in client.pem -inkey client.key -certfile middle.pem "
          "-name client -passout pass:store-secret")


class JavaTls(unittest.TestCase):
    work: Path

    @classmethod
    def tool(cls, command: str) -> None:
        subprocess.run(command.split(), cwd=cls.work, check=True, capture_output=True)

    @classmethod
    def setUpClass(cls) -> None:
        cls.work = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for name, issuer in [("root", ""), ("middle", "root"), ("client", "middle"),
                             ("brokers", "root"), ("server", "brokers")]:
            cls.tool("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
                     f"-subj /CN={name} -addext subjectAltName=IP:127.0.0.1 -keyout {name}.key "
                     f"-out {name}.pem" + (issuer and f" -CA {issuer}.pem -CAkey {issuer}.key"))
        (cls.work / "chain.pem").write_text(cls.read("server.key", "server.pem", "brokers.pem"))
        cls.tool(f"{EXPORT} -out client.p12")

    @classmethod
    def read(cls, *names: str) -> str:
        return "".join((cls.work / name).read_text() for name in names)

    def command(self, listener: socket.socket, properties: tuple[str, ...]) -> list[str]:
        (self.work / "client.properties").write_text("\n".join([*DEFAULTS, *properties]))
        return [str(HARNESS), "bench", f"127.0.0.1:{listener.getsockname()[1]}", "-F",
                "client.properties", "--quiet", "--out", tempfile.mkdtemp(dir=self.work) + "/out"]

    def handshake(self, *properties: str) -> str:
        """Returns the version and the cipher suite that a server with mTLS negotiates."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.work / "chain.pem")
        context.load_verify_locations(self.work / "root.pem")
        context.verify_mode = ssl.CERT_REQUIRED
        with (socket.create_server(("127.0.0.1", 0)) as listener,
              subprocess.Popen(self.command(listener, properties), cwd=self.work,
                               stdout=subprocess.DEVNULL) as harness):
            try:
                listener.settimeout(TIMEOUT_S)
                while not (plain := listener.accept()[0]).recv(1, socket.MSG_PEEK):
                    plain.close()  # The harness only checked that the port is open.
                with context.wrap_socket(plain, server_side=True) as connection:
                    return f"{connection.version()} {connection.cipher()}"
            finally:
                harness.kill()

    def rejection(self, *properties: str) -> str:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            done = subprocess.run(self.command(listener, properties), cwd=self.work, text=True,
                                  capture_output=True, check=False, timeout=TIMEOUT_S)
        self.assertEqual(done.returncode, 2, done.stderr)
        return done.stderr

    def test_versions_and_cipher_suites_take_effect(self) -> None:
        for line, expected in [
            ("ssl.protocol=TLSv1.2", "TLSv1.2"),
            ("ssl.enabled.protocols=TLSv1.2, TLSv1.1", "TLSv1.2"),
            ("ssl.cipher.suites=TLS_AES_128_GCM_SHA256", "TLS_AES_128_GCM_SHA256"),
            ("ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDSA-AES128-GCM"),
        ]:
            self.assertIn(expected, self.handshake(line))

    def test_pkcs12_may_have_legacy_ciphers_or_no_mac(self) -> None:
        for option in ("-legacy", "-nomac"):
            self.tool(f"{EXPORT} {option} -out old.p12")
            self.tool(f"openssl pkcs12 -export {option} -nokeys -in root.pem -out trust.p12 "
                      "-passout pass:changeit")
            self.handshake("ssl.keystore.location=old.p12", "ssl.truststore.location=trust.p12",
                           "ssl.truststore.password=changeit")
        self.assertIn("password is wrong", self.rejection("ssl.keystore.password=other"))

    @unittest.skipUnless(shutil.which("keytool"), "keytool is not installed")
    def test_a_jks_key_may_have_its_own_password(self) -> None:
        self.tool("keytool -importkeystore -srckeystore client.p12 -srcstorepass store-secret "
                  "-srcalias client -destkeystore client.jks -deststoretype JKS "
                  "-deststorepass store-secret -destkeypass key-secret")
        store = "ssl.keystore.location=client.jks"
        self.handshake(store, "ssl.key.password=key-secret")
        self.assertIn("ssl.key.password", self.rejection(store))
        self.assertIn("password is wrong", self.rejection(store, "ssl.keystore.password=other"))

    def test_a_chain_in_the_properties_file_is_sent_completely(self) -> None:
        key = self.read("client.key").replace("\n", " ")
        chain = self.read("client.pem", "middle.pem").replace("\n", " ")
        self.handshake("ssl.keystore.location=", f"ssl.keystore.key={key}",
                       f"ssl.keystore.certificate.chain={chain}")

    def test_a_trusted_intermediate_ca_vouches_only_for_its_own_certificates(self) -> None:
        self.handshake("ssl.truststore.location=brokers.pem")
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            self.handshake("ssl.truststore.location=middle.pem")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
