"""Starts brokers for the scripts without a scenario, and measures CPU time, memory and stalls."""

import argparse
import contextlib
import os
import select
import shutil
import signal
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "walrus/tests/e2e"), str(ROOT / "scripts/measure")]

from lib.kafka_wire import API_VERSIONS, Wire  # noqa: E402
from lib.ports import free_port  # noqa: E402
from lib.walrusd_process import Walrusd  # noqa: E402

HARNESS = Path(os.environ.get("WALRUS_HARNESS", ROOT / "build/gate/harness/walrus-harness"))
DEFAULT_WALRUSD = HARNESS.resolve().parent.parent / "walrus/node/walrusd"


class Broker(Walrusd):
    """A walrusd on free ports, with its data in a temporary directory."""

    def __init__(self, program: str, node_id: int, *flags: str, join: "Broker | None" = None):
        self.node_id, self.peer_port = node_id, free_port()
        entry = f"--join=127.0.0.1:{join.peer_port}" if join else "--bootstrap"
        super().__init__(program, f"--node-id={node_id}", f"--raft-port={self.peer_port}", entry,
                         *flags)

    def proc(self, name: str) -> str:
        assert self.process, f"broker {self.node_id} is not running"
        return Path(f"/proc/{self.process.pid}/{name}").read_text()

    def cpu_s(self) -> float:
        """Returns the CPU time of all threads since the broker started."""
        fields = self.proc("stat").rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def loop_cpu_s(self) -> float:
        """Returns the CPU time of the event loop, which is the main thread."""
        return int(self.proc("schedstat").split()[0]) / 1e9

    def memory_mib(self, field: str = "RssAnon") -> float:
        """Returns a memory field of /proc/PID/status.  VmHWM is the peak of resident memory."""
        lines = self.proc("status").splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:")) / 1024

    def metric(self, name: str) -> float:
        """Returns the sum of a metric over its labels.  `name` lacks the prefix "walrus_"."""
        starts = (f"walrus_{name} ", f"walrus_{name}{{")
        lines = self.get("/metrics").splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(starts))


@contextlib.contextmanager
def cluster(program: str, count: int, *flags: str) -> Iterator[list[Broker]]:
    """Runs a cluster.  Brokers that the caller adds to the list are also removed at the end."""
    if not shutil.which(program):
        sys.exit(f"cannot run {program}; build the target walrusd, or pass --walrusd")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # Removes the data, as Ctrl-C does.
    brokers: list[Broker] = []
    try:
        for node_id in range(1, count + 1):
            brokers.append(Broker(program, node_id, *flags, join=brokers[0] if brokers else None))
        yield brokers
    finally:
        for broker in brokers:
            broker.close()


class StallWatch:
    """Measures the longest stall of a broker's event loop while the context is entered.

    A stall is the CPU time that the loop uses before it answers a trivial request.  Counting CPU
    time keeps a busy machine from inflating the result.
    """

    def __init__(self, broker: Broker):
        self.broker = broker
        self.longest_ms = 0.0
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self) -> "StallWatch":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopped.set()
        self.thread.join()

    def run(self) -> None:
        # Another process asks, because a thread of this one would wait for the interpreter lock,
        # and the broker's CPU time meanwhile would count as a stall.
        stop_read, stop_write = os.pipe()
        result_read, result_write = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                os.write(result_write, str(self.probe(stop_read)).encode())
            finally:
                os._exit(0)
        os.close(result_write)
        self.stopped.wait()
        os.write(stop_write, b"x")
        self.longest_ms = float(os.read(result_read, 64) or "inf")
        os.waitpid(child, 0)
        for descriptor in (stop_read, stop_write, result_read):
            os.close(descriptor)

    def probe(self, stop: int) -> float:
        longest_s = 0.0
        with Wire(self.broker.kafka) as client:
            while not select.select([stop], [], [], 0.005)[0]:
                cpu_s, began = self.broker.loop_cpu_s(), time.monotonic()
                client.ask(API_VERSIONS, 0, b"")
                waited_s = time.monotonic() - began
                longest_s = max(longest_s, min(waited_s, self.broker.loop_cpu_s() - cpu_s))
        return longest_s * 1000


def progress(message: str) -> None:
    print(message, file=sys.stderr, flush=True)


def argument_parser(description: str | None) -> argparse.ArgumentParser:
    """Returns a parser with the options that every scale benchmark has."""
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--walrusd", default=os.environ.get("WALRUSD", str(DEFAULT_WALRUSD)),
                        help="the broker program (default: $WALRUSD, or the gate build)")
    parser.add_argument("-o", "--output", choices=("text", "json"), default="text",
                        help="the format of the results (default: text)")
    return parser
