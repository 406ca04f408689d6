"""A cluster of walrusd on this machine, whose nodes are killed and started again in turn."""

import contextlib
import itertools
import os
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path

KILL_EVERY_S = 15
# Below those that the system hands out, which a connection may take while their node is dead.
PORTS = itertools.count(10_000 + os.getpid() % 80 * 100)


def free_port() -> int:
    while True:
        port = next(PORTS)
        with socket.socket() as listener, contextlib.suppress(OSError):
            listener.bind(("127.0.0.1", port))
            return port


def until(what: str, condition: Callable[[], object], patience_s: int = 180) -> None:
    end = time.monotonic() + patience_s
    while not condition():
        if time.monotonic() > end:
            raise AssertionError(f"{what}: waited in vain")
        time.sleep(0.5)


class Nodes:
    def __init__(self, program: str, count: int, directory: Path) -> None:
        self.program, self.count, self.directory = program, count, directory
        self.ports = [(free_port(), free_port()) for _ in range(count)]
        self.bootstrap = ",".join(f"127.0.0.1:{port}" for port, _ in self.ports)
        self.running = [self.start(index) for index in range(count)]
        self.kills = 0
        self.ended = threading.Event()
        self.killer = threading.Thread(target=self.kill_in_turn)
        self.killer.start()

    def start(self, index: int) -> subprocess.Popen[str]:
        kafka, peers = self.ports[index]
        entry = f"--join=127.0.0.1:{self.ports[0][1]}" if index else "--bootstrap"
        with open(self.directory / f"node{index + 1}.log", "a") as log:
            node = subprocess.Popen(
                [self.program, f"--data-dir={self.directory}/data", f"--node-id={index + 1}", entry,
                 f"--kafka-port={kafka}", f"--raft-port={peers}", "--client-port=0",
                 "--admin-port=0", "--retention-check-interval-ms=2000"],
                stdout=subprocess.PIPE, stderr=log, text=True)
        assert node.stdout and "ready" in node.stdout.readline(), f"see {log.name}"
        return node

    def kill_in_turn(self) -> None:
        for index in itertools.cycle(range(self.count)):
            if self.count == 1 or self.ended.wait(KILL_EVERY_S):
                return
            self.running[index].kill()
            self.running[index].wait()
            self.kills += 1
            time.sleep(1)
            self.running[index] = self.start(index)

    def close(self) -> None:
        self.ended.set()
        self.killer.join()
        for node in self.running:
            node.kill()
            node.wait()
