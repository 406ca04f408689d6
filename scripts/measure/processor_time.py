#!/usr/bin/env python3
"""Processor time of servers for each GB that kcat produces, beside that of sending the bytes twice.

    processor_time.py WALRUSD [OLDER_WALRUSD]

Records of 800 B in batches of 1 MB, class disk; medians and quartiles of rounds in which all take
turns.  Sending costs more after a pause than back to back, so both are told.  The pause is shorter
than that between a leader's batches; only the time within the sends counts.
"""

import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import e2e_path  # noqa: F401
from lib.kafka_wire import Wire
from lib.one_and_three import start_cluster
from lib.walrusd_process import Walrusd

MB = 400
ROUNDS = 15
PAUSES_S = {"sending twice, back to back": 0.0, "sending twice, every 5 ms": 0.005}


def seconds_of(server: Walrusd) -> float:
    """Of all its threads, also those that have ended: clock_getcpuclockid(3)."""
    return time.clock_gettime(~getattr(server.process, "pid") << 3 | 2)


def produce(servers: list[Walrusd], records: str) -> float:
    topic = f"t{time.monotonic_ns()}"
    with Wire(servers[0].kafka) as client:
        client.create_topic(topic, 1, {})
        while not (address := client.leader(topic)):
            time.sleep(0.01)
    leader = next(server for server in servers if server.kafka == address)
    before = seconds_of(leader)
    subprocess.run(["kcat", "-P", "-b", address, "-t", topic, "-Xenable.idempotence=true",
                    "-Xlinger.ms=100", "-l", records], check=True)
    return seconds_of(leader) - before


def send_twice(pause_s: float) -> float:
    def drain(line: socket.socket) -> None:
        room = bytearray(1 << 20)
        with line:
            while line.recv_into(room):
                pass

    with socket.create_server(("127.0.0.1", 0)) as door, ExitStack() as stack:
        lines = [stack.enter_context(socket.create_connection(door.getsockname())) for _ in "12"]
        for _ in lines:
            threading.Thread(target=drain, args=(door.accept()[0],)).start()
        batch, spent = b"x" * 1_000_000, 0.0
        for _ in range(MB):
            if pause_s:
                time.sleep(pause_s)
            before = time.thread_time()
            for line in lines:
                line.sendall(batch)
            spent += time.thread_time() - before
    return spent


def tell(name: str, values: list[float], unit: str = "") -> None:
    low, median, high = statistics.quantiles(values, n=4)
    print(f"{name:58} {median:.2f} [{low:.2f}-{high:.2f}] {unit}")


def main(program: str, older: str = "") -> None:
    with ExitStack() as stack:
        def keep(*servers: Walrusd) -> list[Walrusd]:
            for server in servers:
                stack.callback(server.close)
            return list(servers)

        records = stack.enter_context(tempfile.NamedTemporaryFile()).name
        Path(records).write_bytes((b"x" * 800 + b"\n") * (MB * 1250))
        one, three = keep(Walrusd(program)), keep(*start_cluster(program, 3))
        trials: dict[str, Callable[[], float]] = {
            "one node": lambda: produce(one, records),
            "leader of three": lambda: produce(three, records),
            **{name: partial(send_twice, pause_s) for name, pause_s in PAUSES_S.items()}}
        if older:
            lone = keep(Walrusd(older))
            trials["older node"] = lambda: produce(lone, records)
        rounds = [{name: trials[name]() * 1000 / MB for name in list(trials)[::(-1) ** number]}
                  for number in range(ROUNDS)]
    for name in trials:
        tell(name, [each[name] for each in rounds], "s/GB")
    if older:
        tell("one node / older node", [each["one node"] / each["older node"] for each in rounds])
        for name in PAUSES_S:
            tell(f"leader / (older node + 1.2 x {name})",
                 [each["leader of three"] / (each["older node"] + 1.2 * each[name])
                  for each in rounds])


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(*sys.argv[1:])
