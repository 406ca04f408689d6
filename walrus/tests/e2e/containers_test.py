#!/usr/bin/env python3
"""The Compose cluster of scripts/deploy, started as a container engine would: with the arguments
and environment that the file says, io_uring refused, and each container begun again when it ends.

In a network of its own each node has a loopback address instead of a container's.
"""

import ctypes
import json
import os
import shutil
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

from lib import private_network
from lib.one_and_three import SMALL
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import assert_no_sanitizer_report

DEPLOY = Path(__file__).resolve().parents[3] / "scripts" / "deploy"
SECRET_VOLUME = tempfile.TemporaryDirectory()


def refuse_io_uring() -> None:
    """As the default profiles of Docker and containerd do: seccomp answers EPERM."""
    def instruction(code: int, if_true: int, if_false: int, value: int) -> bytes:
        return struct.pack("HBBI", code, if_true, if_false, value)

    calls = (425, 426, 427)  # io_uring_setup, _enter, _register.
    program = instruction(0x20, 0, 0, 0)
    for left, call in zip(range(len(calls), 0, -1), calls):
        program += instruction(0x15, left, 0, call)
    program += instruction(0x06, 0, 0, 0x7FFF0000) + instruction(0x06, 0, 0, 0x00050001)
    code = ctypes.create_string_buffer(program)
    filters = struct.pack("HxxxxxxP", len(program) // 8, ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(38, 1, 0, 0, 0) != 0 or libc.prctl(22, 2, filters, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "seccomp")


class Container:
    """Its disk outlives it."""

    def __init__(self, name: str, address: str, arguments: list[str], environment: dict[str, str]):
        self.name, self.address, self.arguments = name, address, arguments
        self.disk = Path(tempfile.mkdtemp(prefix=f"{name}-"))
        self.environment = {key: str(value).replace("0.0.0.0", address)
                            for key, value in environment.items()}
        self.process: subprocess.Popen | None = None
        self.start()

    def start(self) -> None:
        programs = {str(Path(os.environ[name]).parent) for name in ("WALRUSD", "WALRUS_CLI")}
        environment = {**self.environment, "HOSTNAME": self.name,
                       "WALRUS_DATA_DIR": str(self.disk / "data"),
                       "PATH": ":".join([*programs, os.environ["PATH"]])}
        with open(self.disk / "log", "ab") as log:
            self.process = subprocess.Popen([*self.arguments, *SMALL], env=environment,
                                            stdout=log, stderr=log, preexec_fn=refuse_io_uring)

    def tend(self) -> None:
        if self.process.poll() is not None:
            self.start()

    def end(self) -> None:
        self.process.kill()
        self.process.wait()
        assert_no_sanitizer_report(self.log())

    def log(self) -> str:
        return (self.disk / "log").read_text(errors="replace")


class Deployed:
    """Tests of a cluster of three; `pods` are their names, arguments and environments."""

    pods: list[tuple[str, list[str], dict[str, str]]] = []
    first_address = 0
    kafka_port = 9092  # For applications in other containers.

    def setUp(self) -> None:
        self.containers = [Container(name, f"127.0.0.{self.first_address + number}", *more)
                           for number, (name, *more) in enumerate(self.pods)]
        for container in self.containers:
            self.addCleanup(shutil.rmtree, container.disk)
            self.addCleanup(container.end)

    def cli(self, at: Container, *arguments: str, **more) -> subprocess.CompletedProcess:
        return subprocess.run([os.environ["WALRUS_CLI"], "--admin", f"{at.address}:9090", "--kafka",
                               f"{at.address}:{self.kafka_port}", *arguments],
                              capture_output=True, text=True, timeout=PATIENCE_S, **more)

    def until(self, what: str, condition):
        def check_or_restart():
            if not (answer := condition()):
                for container in self.containers:
                    container.tend()
            return answer

        def with_logs() -> str:
            return "\n".join([what, *(container.log()[-2000:] for container in self.containers)])

        return until(with_logs, check_or_restart, 2 * PATIENCE_S)

    def nodes(self, at: Container) -> dict[int, str]:
        done = self.cli(at, "-o", "json", "cluster", "nodes")
        return {node["node_id"]: node["state"] for node in json.loads(done.stdout or "[]")}

    def test_it_begins_by_itself_and_survives_the_loss_of_any_disk(self) -> None:
        first, second, third = self.containers
        live = {1: "live", 2: "live", 3: "live"}
        for container in self.containers:
            self.until("three nodes", lambda at=container: self.nodes(at) == live)
            self.until("it is ready", lambda at=container: self.cli(at, "health").returncode == 0)
            self.assertNotIn("environment variable", container.log())
        self.assertEqual(self.cli(third, "topics", "create", "kept", "-r", "3").returncode, 0)
        records = "".join(f"{number}\n" for number in range(500))
        self.assertEqual(self.cli(first, "produce", "kept", input=records).returncode, 0)

        # The one that has begun the cluster, too, must not begin another.
        for lost, old, new, other in ((second, 2, 4, first), (first, 1, 5, third)):
            self.until("it may be stopped", lambda n=old, at=other: self.cli(
                at, "cluster", "may-stop", str(n)).returncode == 0)
            lost.end()
            shutil.rmtree(lost.disk / "data")
            self.until("a new node", lambda n=new, at=other: self.nodes(at).get(n) == "live")
            self.assertIn(f"joining it as broker {new}", lost.log())
            self.until("the lost one is removed",
                       lambda n=old, at=other: self.nodes(at).get(n) == "removed")
            # Scripts that were written for earlier releases still remove it themselves.
            self.until("a repeated removal succeeds", lambda n=old, at=other: self.cli(
                at, "--yes", "cluster", "remove", str(n)).returncode == 0)
        read = self.until("all is read", lambda: self.cli(third, "consume", "kept", "-e").stdout)
        self.assertEqual(read, records)


def from_compose() -> list[tuple[str, list[str], dict[str, str]]]:
    file = yaml.safe_load((DEPLOY / "container" / "compose-cluster.yaml").read_text())
    setup = file["services"].pop("cluster-secret")
    subprocess.run([*setup["entrypoint"], *setup["command"]], cwd=SECRET_VOLUME.name, check=True)
    return [(name, ["walrusd", *service["command"]],
             {key: str(value).replace("/etc/walrus/cluster", SECRET_VOLUME.name)
              for key, value in service["environment"].items()})
            for name, service in file["services"].items()]


class Compose(Deployed, unittest.TestCase):
    pods, first_address, kafka_port = from_compose(), 20, 19092


def hosts() -> dict[str, str]:
    """Returns the address of each name by which the containers reach each other."""
    return {name: f"127.0.0.{Compose.first_address + number}"
            for number, (name, *_) in enumerate(Compose.pods)}


if __name__ == "__main__":
    private_network.enter(hosts())
    unittest.main(verbosity=2)
