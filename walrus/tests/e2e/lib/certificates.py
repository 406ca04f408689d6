"""Certificates that a test makes for itself, with `openssl`."""

import subprocess
from pathlib import Path

KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


class Authority:
    """One that signs for whoever asks, in a new directory."""

    def __init__(self, directory: Path):
        directory.mkdir()
        self.directory = directory
        self.file = directory / "ca.pem"
        self.openssl("req", "-x509", *KEY, "-subj", f"/CN={directory.name}", "-days", "2",
                     "-addext", "keyUsage=critical,keyCertSign,cRLSign",  # Python 3.13 requires it.
                     "-keyout", "ca.key", "-out", "ca.pem")

    def openssl(self, *arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=self.directory, check=True,
                       capture_output=True)

    def issue(self, name: str, address: str = "127.0.0.1", days: int = 2,
              usage: str = "") -> tuple[Path, Path]:
        """A certificate of this machine and its key."""
        self.openssl("req", "-new", *KEY, "-subj", f"/CN={name}", "-addext",
                     f"subjectAltName=IP:{address}", "-keyout", f"{name}.key", "-out", "csr",
                     *(("-addext", f"extendedKeyUsage={usage}") if usage else ()))
        self.openssl("x509", "-req", "-in", "csr", "-CA", "ca.pem", "-CAkey", "ca.key",
                     "-CAcreateserial", "-copy_extensions", "copy", "-days", str(days),
                     "-out", f"{name}.pem")
        return self.directory / f"{name}.pem", self.directory / f"{name}.key"

    def peer_flags(self, name: str, days: int = 2) -> tuple[str, str, str]:
        """Issues a certificate and returns the flags that make a broker use it with its peers."""
        certificate, key = self.issue(name, days=days)
        return (f"--peer-tls-cert={certificate}", f"--peer-tls-key={key}",
                f"--peer-tls-ca={self.file}")
