"""Starts and stops walrusd for tests.  A sanitizer report from the server fails the test."""

import os
import re
import shutil
import signal
import subprocess
import tarfile
import tempfile
import threading
import time
import unittest
import urllib.request
from pathlib import Path

from lib.ports import free_port
from lib.text_client import TextClient
from lib.waiting import PATIENCE_S as PATIENCE_S
from lib.waiting import until

ANY_PORTS = ("--client-port=0", "--kafka-port=0", "--admin-port=0")
START_LIMIT_S = 4 * PATIENCE_S
SANITIZER_REPORT = re.compile(r"(?:ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+: runtime error: ")


def assert_no_sanitizer_report(stderr: str) -> None:
    if found := SANITIZER_REPORT.search(stderr):
        line_start = stderr.rfind("\n", 0, found.start()) + 1
        raise AssertionError(f"walrusd printed a sanitizer report:\n{stderr[line_start:]}")


def has_ubsan() -> bool:
    return b"__ubsan_handle" in Path(os.environ["WALRUSD"]).read_bytes()


def skip_under_ubsan() -> None:
    """Skips a test that exhausts file descriptors.  UBSan then reports errors that are false."""
    if has_ubsan():
        raise unittest.SkipTest("UBSan needs free file descriptors")


def clean_environment(**more: str) -> dict[str, str]:
    """Returns this process's environment without Walrus settings except loops, plus `more`."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith("WALRUS_") or name == "WALRUS_LOOPS"}
    return {**kept, **more}


def run_walrusd(*flags: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Runs a walrusd that is expected to exit by itself."""
    done = subprocess.run([os.environ["WALRUSD"], *flags], capture_output=True, text=True,
                          timeout=PATIENCE_S, env=clean_environment(**environment))
    assert_no_sanitizer_report(done.stderr)
    return done


def extract_data(archive: Path, directory: Path) -> None:
    """Extracts an archived data directory as if it had been written since this host's last boot.

    After another boot, the broker would assume that a power cut took unsynced records.
    """
    with tarfile.open(archive) as opened:
        opened.extractall(directory)
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_text()
    for note in directory.glob("data/**/replicas/running"):
        recorded_boot_id, _, rest = note.read_text().partition("\n")
        if recorded_boot_id:
            note.write_text(boot_id + rest)


class Walrusd:
    """A server on free ports.  `client`, `kafka` and `admin` are the addresses of its listeners."""

    def __init__(self, program: str, *flags: str, found: Path | None = None,
                 data_dir: Path | str | None = None, log_file: Path | None = None,
                 environment: dict[str, str] | None = None, wait: bool = True):
        """Starts the server and, if `wait` is true, waits until it is ready.

        The data and the standard error go into the temporary `self.directory`, unless `data_dir`
        or `log_file` is given.  `found` is an archive to extract there; it contains `data`.
        """
        self.program, self.flags, self.environment = program, flags, environment
        self.directory = Path(tempfile.mkdtemp(prefix="walrusd-e2e-"))
        self.data_dir = data_dir or self.directory / "data"
        self.log_file = log_file or self.directory / "log"
        if found:
            extract_data(found, self.directory)
        self.process: subprocess.Popen[str] | None = None
        self.kafka = self.client = self.admin = ""
        try:
            self.start(wait)
        except BaseException:
            self.close()
            raise

    def start(self, wait: bool = True) -> None:
        """Starts the server on its existing data.  A restart keeps the Kafka port."""
        # The port is reserved, so that no other socket takes it while the server is down.
        port = self.kafka.rpartition(":")[2] or str(free_port())
        command = [self.program, "--data-dir", str(self.data_dir)]
        command += ["--client-port", "0", "--kafka-port", port, "--admin-port", "0", *self.flags]
        with open(self.log_file, "ab") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True,
                                            env=self.environment)
        if wait:
            self.wait_until_ready()

    def wait_until_ready(self) -> None:
        """Reads the listeners' addresses from the ready line.  Fails if the server exits first.

        A server that is not ready after START_LIMIT_S is killed, so that the test shows its log.
        """
        assert self.process and self.process.stdout
        deadline = time.monotonic() + START_LIMIT_S
        watchdog = threading.Timer(START_LIMIT_S, self.process.kill)
        watchdog.start()
        try:
            ready = next((line for line in self.process.stdout
                          if line.startswith("walrusd ready")), None)
        finally:
            watchdog.cancel()
        if ready is None:
            is_late = time.monotonic() >= deadline
            limit = f" because it was not ready after {START_LIMIT_S} s" if is_late else ""
            raise AssertionError(f"walrusd ended with {self.wait()}{limit}:\n{self.log()}")
        addresses = dict(re.findall(r"(\w+)=(\S+)", ready))
        self.client, self.kafka, self.admin = (
            addresses.get(name, "") for name in ("client", "kafka", "admin"))

    def send_signal(self, number: int) -> None:
        assert self.process
        self.process.send_signal(number)
        if number == signal.SIGSTOP and self.process.returncode is None:
            # The other threads keep running until one thread has taken the signal.
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def wait(self) -> int:
        """Waits until the server exits and returns its exit code."""
        assert self.process and self.process.stdout
        process, self.process = self.process, None
        with process:
            try:
                code = process.wait(PATIENCE_S)
            finally:
                process.kill()
        assert_no_sanitizer_report(self.log())
        return code

    def end(self, how: int = signal.SIGTERM) -> int:
        """Stops the server and returns its exit code, or 0 if it was stopped before."""
        if self.process is None:
            return 0
        self.send_signal(how)
        return self.wait()

    def kill(self) -> None:
        self.end(signal.SIGKILL)

    def close(self) -> None:
        """Kills the server and removes its temporary directory."""
        try:
            self.kill()
        finally:
            shutil.rmtree(self.directory)

    def log(self) -> str:
        """Returns the standard error of all runs so far."""
        return self.log_file.read_text(errors="replace")

    def wait_for_log(self, *parts: str) -> None:
        """Waits for a log line that contains all of `parts`."""
        until(lambda: f"{parts} in the log:\n{self.log()[-2000:]}", lambda: any(
            all(part in line for part in parts) for line in self.log().splitlines()))

    def port(self, listener: str) -> int:
        """Returns the port of the listener "client", "kafka" or "admin"."""
        return int(getattr(self, listener).rpartition(":")[2])

    def text_client(self) -> TextClient:
        return TextClient(f"127.0.0.1:{self.port('client')}")

    def admin_headers(self) -> dict[str, str]:
        """Returns the header with the host token, if the server is secured."""
        for path in Path(self.data_dir).glob("host-token-*"):
            token, _, port, _ = path.read_text().split()
            if port == self.admin.rpartition(":")[2]:
                return {"Authorization": f"Bearer {token}"}
        return {}

    def get(self, path: str) -> str:
        """Returns the response of an admin endpoint.  Raises HTTPError for an error status."""
        request = urllib.request.Request(f"http://{self.admin}{path}", headers=self.admin_headers())
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
            return str(response.read().decode())

    def cli_environment(self) -> dict[str, str]:
        """Returns an environment in which walrus-cli connects to this server."""
        return clean_environment(WALRUS_ADDR=self.client, WALRUS_KAFKA=self.kafka,
                                 WALRUS_ADMIN=self.admin, WALRUS_DATA_DIR=str(self.data_dir))

    def resident_bytes(self) -> int:
        assert self.process
        statm = Path(f"/proc/{self.process.pid}/statm").read_text().split()
        return int(statm[1]) * os.sysconf("SC_PAGESIZE")
