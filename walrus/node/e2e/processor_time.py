#!/usr/bin/env python3
"""Processor time of servers for each GB that kcat produces, beside that of sending the bytes twice.

    processor_time.py WALRUSD [OLDER_WALRUSD]

Records of 800 B in batches of 1 MB, class disk; medians of rounds in which all take turns.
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
from pathlib import Path

from kafka_wire import Wire
from one_and_three import free_port
from walrusd_process import Walrusd

MB = 400
ROUNDS = 7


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


def send_twice() -> float:
    def drain(line: socket.socket) -> None:
        room = bytearray(1 << 20)
        with line:
            while line.recv_into(room):
                pass

    with socket.create_server(("127.0.0.1", 0)) as door, ExitStack() as stack:
        lines = [stack.enter_context(socket.create_connection(door.getsockname())) for _ in "12"]
        for _ in lines:
            threading.Thread(target=drain, args=(door.accept()[0],)).start()
        batch, before = b"x" * 1_000_000, time.thread_time()
        for line in lines * MB:
            line.sendall(batch)
    return time.thread_time() - before


def main(program: str, older: str = "") -> None:
    with ExitStack() as stack:
        def start(*command: str) -> Walrusd:
            server = Walrusd(*command)
            stack.callback(server.close)
            return server

        records = stack.enter_context(tempfile.NamedTemporaryFile()).name
        Path(records).write_bytes((b"x" * 800 + b"\n") * (MB * 1250))
        port = free_port()
        one, three = [start(program)], [start(program, f"--raft-port={port}")]
        three += [start(program, f"--node-id={n}", f"--raft-port={free_port()}",
                        f"--join=127.0.0.1:{port}") for n in (2, 3)]
        trials: dict[str, Callable[[], float]] = {
            "one node": lambda: produce(one, records),
            "leader of three": lambda: produce(three, records), "sending twice": send_twice}
        if older:
            lone = [start(older)]
            trials["one older node"] = lambda: produce(lone, records)
        rounds = [[trial() * 1000 / MB for trial in trials.values()] for _ in range(ROUNDS)]
    for name, costs in zip(trials, zip(*rounds)):
        print(f"{name:16} {statistics.median(costs):.2f} s/GB [{min(costs):.2f}-{max(costs):.2f}]")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(*sys.argv[1:])
