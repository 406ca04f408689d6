#!/usr/bin/env python3
"""Measures a broker's CPU time in 30 loads, and compares event loops, releases and Kafka.

The systems take turns, and the cheapest round of each counts.  Kafka first gets two more rounds
to warm up.  Costs are CPU seconds per GB before compression, or microseconds per request.  All
threads of Walrus count, until its WAL rewrite has ended.  Of Kafka, only the threads that serve
requests count, without garbage collection, JIT and the kernel's write-back.

Walrus syncs every write, except in the load one-partition, and Kafka syncs none.  The data goes to
$TMPDIR.  Use a tmpfs there to leave the disk out, so that neither system makes anything durable.
All loads on four systems took 16 minutes on a machine with 2 CPUs and 24 GiB of memory.

Examples:
    cpu_loads.py usual 'tail-*' --loops 1 8
    TMPDIR=/dev/shm cpu_loads.py --kafka --baseline OLD_WALRUSD --loops 1 8
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

from brokers import Broker, argument_parser, cluster
from lib.certificates import Authority
from lib.kafka_brokers import DEFAULT_LIBS, ROOT, KafkaBroker
from report import Row, progress, report

KAFKA_REQUEST_THREADS = "data-plane|group-coord|TxnMarker|AddPartitions|ReplicaFetcher"
KAFKA_WARM_UP_ROUNDS = 2
REWRITE_START_DELAY_S = 10
REWRITE_CHECK_S = 1.1
REWRITE_TIMEOUT_S = 300


@dataclass(frozen=True)
class Load:
    flags: str = ""  # The flags of walrus-cpu-load.
    requests: int = 1000
    partitions: int = 16
    replicas: int = 1
    has_tls: bool = False
    unit: str = "s/GB"


SMALL = "--batch-bytes 1000 --request-partitions 50 --compression lz4"
USUAL = "--batch-bytes 16000 --request-partitions 10 --compression lz4 --consumers 3"
SINGLE = "--batch-bytes 1 --request-partitions 1 --in-flight 1"
CATCH_UP = "--work catch-up --consumers 1"
LOADS = {
    "one-partition": Load("--request-partitions 1 --connections 1 --batch-bytes 800000", 400, 1),
    **{codec: Load(f"--compression {codec}") for codec in ("none", "lz4", "snappy", "zstd")},
    "gzip": Load("--compression gzip", 600),
    "none-tls": Load(has_tls=True),
    "lz4-tls": Load("--compression lz4", has_tls=True),
    "small-100": Load(SMALL, 1200, 100),
    "small-1000": Load(SMALL, 1200, 1000),
    "small-1000-zstd": Load(f"{SMALL} --compression zstd", 1200, 1000),
    "tail-1": Load("--consumers 1"),
    "tail-3": Load("--consumers 3"),
    "tail-10": Load("--consumers 10", 600),
    "tail-3-tls": Load("--consumers 3", 600, has_tls=True),
    "tail-3-small-1000": Load(f"{SMALL} --consumers 3", 600, 1000),
    "catch-up": Load(CATCH_UP, 2000),
    "catch-up-small-1000": Load(f"{SMALL} {CATCH_UP}", 3000, 1000),
    "usual": Load(USUAL, 900, 100, has_tls=True),
    "connections-1000": Load(f"{SINGLE} --connections 1000", 30_000, unit="µs"),
    **{f"trickle-{count}": Load(f"{SINGLE} --connections 1 --consumers 1 --max-lag-bytes 0", 300,
                                count, unit="µs") for count in (1, 1000)},
    "commits": Load("--work commit --connections 100 --request-partitions 10", 9000, 100,
                    unit="µs"),
    "transactions": Load("--work transact --connections 32 --batch-bytes 1000", 2400, unit="µs"),
    **{f"{name}-rf{replicas}": load for replicas in (2, 3) for name, load in (
        ("none", Load(replicas=replicas)),
        ("small-1000", Load(SMALL, 1200, 1000, replicas)),
        ("usual", Load(USUAL, 900, 100, replicas, has_tls=True)))},
}


def thread_cpu_s(pid: int, names: str = "") -> dict[str, float]:
    """Returns the CPU time of the threads whose names match, by thread id."""
    times = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        with suppress(OSError):  # The thread has just ended.
            if re.match(names, (task / "comm").read_text()):
                times[task.name] = int((task / "schedstat").read_text().split()[0]) / 1e9
    return times


class WalrusSystem:
    def __init__(self, stack: ExitStack, program: str, tls: tuple[Path, Path], *flags: str) -> None:
        self.program = program
        self.flags = (*flags, "--client-tls=allowed", f"--client-tls-cert={tls[0]}",
                      f"--client-tls-key={tls[1]}")
        self.brokers = stack.enter_context(cluster(program, 0))

    def add_broker(self) -> None:
        self.brokers.append(Broker(self.program, len(self.brokers) + 1, *self.flags,
                                   join=self.brokers[0] if self.brokers else None))

    def client_flags(self, load: Load) -> list[str]:
        is_unsynced = load is LOADS["one-partition"]
        return [f"--port={self.brokers[0].port('kafka')}", *["--durability=process"] * is_unsynced]

    def settle(self, idle_since: float) -> None:
        """Waits until the WAL rewrite has noticed the last writes and has finished."""
        time.sleep(max(0, idle_since + REWRITE_CHECK_S - time.monotonic()))
        while any(broker.metric("sort_waiting_bytes") > 0 for broker in self.brokers):
            if time.monotonic() > idle_since + REWRITE_TIMEOUT_S:
                sys.exit(f"cpu_loads.py: the WAL rewrite did not end in {REWRITE_TIMEOUT_S} s")
            time.sleep(0.2)

    def cpu_s(self) -> list[dict[str, float]]:
        return [thread_cpu_s(broker.process.pid) for broker in self.brokers if broker.process]


class KafkaSystem:
    def __init__(self, stack: ExitStack, libs: Path, work: Path, tls: tuple[Path, Path]) -> None:
        self.stack, self.libs, self.work, self.tls = stack, libs, work, tls
        self.brokers: list[KafkaBroker] = []

    def add_broker(self) -> None:
        broker = KafkaBroker(self.libs, self.work, len(self.brokers) + 1,
                             self.brokers[0] if self.brokers else None, self.tls)
        self.brokers.append(self.stack.enter_context(closing(broker)))

    def client_flags(self, load: Load) -> list[str]:
        port = self.brokers[0].tls_port if load.has_tls else self.brokers[0].port
        # Kafka takes long to create many partitions, so those topics are reused.
        reused = ["--keep-topic", f"--topic=load-{load.partitions}-{load.replicas}"]
        return [f"--port={port}", *(reused if load.partitions >= 100 else [])]

    def settle(self, idle_since: float) -> None:
        """Returns immediately, because Kafka's counted threads defer no work."""

    def cpu_s(self) -> list[dict[str, float]]:
        return [thread_cpu_s(broker.process.pid, KAFKA_REQUEST_THREADS) for broker in self.brokers]


System = WalrusSystem | KafkaSystem
Costs = list[list[float]]  # The cost of each thread of each broker.


class Turn:
    """One system's part of a round.  The constructor starts the client and lets it warm up."""

    def __init__(self, stack: ExitStack, system: System, load: Load, command: list[str]) -> None:
        self.system, self.load = system, load
        self.client = stack.enter_context(subprocess.Popen(
            [*command, f"--topic=load-{time.monotonic_ns()}", *system.client_flags(load)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        stack.callback(self.client.kill)
        self.read_line()
        self.ready_at = time.monotonic()

    def read_line(self) -> str:
        assert self.client.stdout
        return self.client.stdout.readline() or sys.exit("cpu_loads.py: the client failed")

    def measure(self) -> Costs:
        before = self.system.cpu_s()
        print(file=self.client.stdin, flush=True)
        counts = json.loads(self.read_line())
        self.system.settle(time.monotonic())
        units = (counts["uncompressed_bytes"] / 1e9 if self.load.unit == "s/GB"
                 else counts["requests"] / 1e6)
        return [[(seconds - old.get(thread, 0)) / units for thread, seconds in new.items()]
                for old, new in zip(before, self.system.cpu_s(), strict=True)]

    def finish(self) -> None:
        self.client.communicate("\n")
        if self.client.returncode != 0:
            sys.exit("cpu_loads.py: the client could not delete its topic")


def run_round(systems: dict[str, System], load: Load, command: list[str]) -> dict[str, Costs]:
    with ExitStack() as stack:
        turns = {label: Turn(stack, system, load, command) for label, system in systems.items()}
        for turn in turns.values():
            turn.system.settle(turn.ready_at)
        costs = {label: turn.measure() for label, turn in turns.items()}
        for turn in turns.values():
            turn.finish()
    return costs


def compare(options: argparse.Namespace, systems: dict[str, System], name: str,
            ca_file: Path) -> list[Row]:
    load, rows = LOADS[name], []
    command = [str(options.client), *load.flags.split(), f"--partitions={load.partitions}",
               f"--replicas={load.replicas}", *[f"--ca-file={ca_file}"] * load.has_tls,
               f"--requests={max(1, round(load.requests * options.scale))}"]
    for _ in range(KAFKA_WARM_UP_ROUNDS if options.kafka else 0):
        run_round({"Kafka": systems["Kafka"]}, load, command)
    rounds = [run_round(systems, load, command) for _ in range(options.rounds)]
    for label in systems:
        progress(f"{name}, {label}: " + ", ".join(f"{sum(each[label][0]):.2f}" for each in rounds)
                 + f" {load.unit}")
        for broker, role in enumerate([name, f"{name} follower"][:load.replicas]):
            threads = min((each[label][broker] for each in rounds), key=sum)
            rows += [Row(f"{role}, {label}: all threads", sum(threads), load.unit),
                     Row(f"{role}, {label}: busiest thread", max(threads), load.unit)]
    return rows


def parse_options() -> argparse.Namespace:
    parser = argument_parser(__doc__)
    parser.add_argument("loads", nargs="*", default=["*"], metavar="LOAD",
                        help=f"names or patterns (default: all): {', '.join(LOADS)}")
    parser.add_argument("--loops", type=int, nargs="+", default=[1],
                        help="numbers of event loops to compare (default: 1)")
    parser.add_argument("--baseline", help="another walrusd, which runs with its defaults")
    parser.add_argument("--kafka", action="store_true", help="also measure Apache Kafka")
    parser.add_argument("--libs", type=Path, default=DEFAULT_LIBS,
                        help="Kafka's jars (default: those of setup.sh --with-kafka)")
    parser.add_argument("--client", type=Path,
                        default=ROOT / "build/gate/compare/cpu/walrus-cpu-load",
                        help="the program walrus-cpu-load (default: the gate build)")
    parser.add_argument("--rounds", type=int, default=3, help="turns of each system (default: 3)")
    parser.add_argument("--scale", type=float, default=1,
                        help="multiplies the size of each load, which is at most 530 MB "
                             "(default: 1)")
    options = parser.parse_args()
    for pattern in options.loads:
        if not any(fnmatch(name, pattern) for name in LOADS):
            parser.error(f"no load matches '{pattern}'; --help lists the loads")
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    for program in (options.client, options.walrusd, options.baseline):
        if program and not Path(program).exists():
            parser.error(f"{program} does not exist; build it with: cmake --preset gate && "
                         "cmake --build --preset gate --target walrusd walrus-cpu-load")
    if options.kafka and not any(options.libs.glob("kafka_*.jar")):
        parser.error(f"Kafka is not in {options.libs}; run scripts/setup.sh --with-kafka")
    return options


def main() -> int:
    options, rows, brokers = parse_options(), [], 0
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="walrus-cpu-")))
        authority = Authority(work / "ca")
        tls = authority.issue("broker")
        systems: dict[str, System] = {
            f"--loops {count}": WalrusSystem(stack, options.walrusd, tls, f"--loops={count}")
            for count in options.loops}
        if options.baseline:
            systems["baseline"] = WalrusSystem(stack, options.baseline, tls)
        if options.kafka:
            systems["Kafka"] = KafkaSystem(stack, options.libs, work, tls)
        for name, load in LOADS.items():
            if not any(fnmatch(name, pattern) for pattern in options.loads):
                continue
            while brokers < load.replicas:
                brokers += 1
                progress(f"starting broker {brokers} of each system")
                for system in systems.values():
                    system.add_broker()
                time.sleep(REWRITE_START_DELAY_S)
            rows += compare(options, systems, name, authority.file)
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
