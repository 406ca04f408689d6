"""Buckets for tests: one in a real MinIO on loopback, and one in a directory."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import botocore.config  # type: ignore
import botocore.exceptions  # type: ignore
import botocore.session  # type: ignore

from lib.ports import free_port
from lib.waiting import until

MINIO = Path(__file__).resolve().parents[3] / "build/tools/minio"
# No test may ask the host's instance metadata service or read the user's own AWS files.
ISOLATED = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": "/dev/null",
            "AWS_SHARED_CREDENTIALS_FILE": "/dev/null"}
KEYS = {"AWS_ACCESS_KEY_ID": "walrus", "AWS_SECRET_ACCESS_KEY": "test-secret"}

for inherited in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[inherited]
os.environ.update(ISOLATED)


def exit_without_minio() -> None:
    """Exits with CTest's code for a skipped test if MinIO is not installed."""
    if not MINIO.exists():
        print("skipped: MinIO is missing; scripts/setup.sh --with-minio installs it")
        sys.exit(77)


class DirectoryBucket:
    def __init__(self, directory: Path):
        self.root = directory / "bucket"
        self.root.mkdir()
        self.flags = [f"--object-store=file://{self.root}"]

    def keys(self, prefix: str = "") -> list[str]:
        names = (os.path.relpath(os.path.join(parent, name), self.root)
                 for parent, _, files in os.walk(self.root) for name in files)
        return sorted(name for name in names if name.startswith(prefix))

    def read(self, key: str) -> bytes:
        return (self.root / key).read_bytes()

    def write(self, key: str, content: bytes) -> None:
        (self.root / key).parent.mkdir(exist_ok=True)
        (self.root / key).write_bytes(content)

    def delete(self, key: str) -> None:
        (self.root / key).unlink()

    def close(self) -> None:
        shutil.rmtree(self.root)


class MinioBucket:
    PREFIX = "clusters/a b+c=d/"  # These characters need care in a signature.

    def __init__(self, directory: Path):
        self.directory = directory / "minio"
        self.address = f"127.0.0.1:{free_port()}"
        self.flags = [f"--object-store=s3://history/{self.PREFIX}",
                      f"--object-store-endpoint=http://{self.address}"]
        self.client = botocore.session.get_session().create_client(
            "s3", "us-east-1", endpoint_url=f"http://{self.address}",
            aws_access_key_id=KEYS["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=KEYS["AWS_SECRET_ACCESS_KEY"],
            config=botocore.config.Config(retries={"max_attempts": 0}, proxies={}))
        self.start()
        self.client.create_bucket(Bucket="history")

    def start(self) -> None:
        self.process = subprocess.Popen(
            [MINIO, "server", "--quiet", self.directory, "--address", self.address],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={"HOME": str(self.directory.parent), "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                 "MINIO_CALLHOME_ENABLE": "off", "MINIO_ROOT_USER": KEYS["AWS_ACCESS_KEY_ID"],
                 "MINIO_ROOT_PASSWORD": KEYS["AWS_SECRET_ACCESS_KEY"]})
        until("MinIO to start", self.is_up, interval_s=0.1)

    def is_up(self) -> bool:
        try:
            return bool(self.client.list_buckets())
        except (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
            return False

    def pause(self) -> None:
        """Makes the server accept connections and never respond."""
        self.process.send_signal(signal.SIGSTOP)
        # The other threads keep running until one thread has taken the signal.
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def keys(self, prefix: str = "") -> list[str]:
        pages: Any = self.client.get_paginator("list_objects_v2").paginate(
            Bucket="history", Prefix=self.PREFIX + prefix)
        return [entry["Key"].removeprefix(self.PREFIX)
                for page in pages for entry in page.get("Contents", [])]

    def read(self, key: str) -> bytes:
        return bytes(self.client.get_object(Bucket="history", Key=self.PREFIX + key)["Body"].read())

    def write(self, key: str, content: bytes) -> None:
        self.client.put_object(Bucket="history", Key=self.PREFIX + key, Body=content)

    def delete(self, key: str) -> None:
        self.client.delete_object(Bucket="history", Key=self.PREFIX + key)

    def close(self) -> None:
        self.client.close()
        self.process.kill()
        self.process.wait()
