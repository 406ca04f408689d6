#!/usr/bin/env python3
"""Runs Kafka's own performance tools against walrusd and Kafka, as a check that does not depend on
walrus-harness.

Both brokers run on this machine in durability class `process`, and take turns.  In each turn,
ProducerPerformance fills a new topic and ConsumerPerformance reads it back.

With --harness, the script instead runs ProducerPerformance and `walrus-harness bench` at the same
fixed rate and with the same client settings, and exits with 1 if their throughputs differ by more
than 5 %.
"""

import argparse
import base64
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import e2e_path  # noqa: F401
from discarding_broker import discarding_broker
from lib.kafka_brokers import DEFAULT_LIBS, KafkaBroker
from lib.walrusd_process import Walrusd

CLIENT = ["acks=all", "linger.ms=5", "batch.size=65536"]
Figures = dict[str, float]


class Tools:
    """Kafka's command-line tools, from a directory of jars."""

    def __init__(self, options: argparse.Namespace, work: Path) -> None:
        self.options = options
        self.work = work
        self.pids: dict[str, int] = {}  # Of the brokers, by address.
        self.java = ["java", "-cp", f"{options.libs}/*"]
        # Without a file, the tool spends most of its time on generating random letters.
        lines = (base64.b64encode(os.urandom(options.bytes))[:options.bytes] for _ in range(5000))
        (work / "payloads").write_bytes(b"\n".join(lines))

    def run(self, tool: str, address: str, *arguments: object) -> str:
        """Returns the last line that the tool printed."""
        command = [*self.java, "-XX:+UseSerialGC", "-Xmx700m", f"org.apache.kafka.tools.{tool}",
                   "--bootstrap-server", address, *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f"kafka_tools.py: {tool} failed:\n{done.stdout}{done.stderr}")
        return done.stdout.strip().rpartition("\n")[2]

    @contextmanager
    def topic(self, address: str) -> Iterator[str]:
        name = f"tools-{time.monotonic_ns()}"
        self.run("TopicCommand", address, "--create", "--topic", name, "--partitions",
                 self.options.partitions)
        yield name
        self.run("TopicCommand", address, "--delete", "--topic", name)

    def produce(self, address: str, topic: str, *arguments: object) -> Figures:
        line = self.run("ProducerPerformance", address, "--topic", topic, "--payload-file",
                        self.work / "payloads", *arguments, "--command-property", *CLIENT)
        found = re.search(r"([\d.]+) records/sec .* (\d+) ms 50th.* (\d+) ms 99th", line)
        if not found:
            sys.exit(f"kafka_tools.py: cannot read the result of ProducerPerformance: {line}")
        return {"records/s": float(found[1]), "p50 ms": float(found[2]), "p99 ms": float(found[3])}

    def produce_and_read(self, address: str) -> Figures:
        records, size = self.options.records, self.options.bytes
        with self.topic(address) as topic:
            cpu_before_s, written_before = usage(self.pids[address])
            produced = self.produce(address, topic, "--num-records", records, "--throughput", -1)
            if self.options.cold:
                os.sync()
                for path in self.work.glob(f"kafka-*/{topic}-*/*.log"):
                    with path.open() as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            fields = self.run("ConsumerPerformance", address, "--topic", topic, "--num-records",
                              records, "--group", topic).split(",")
            cpu_s, written = usage(self.pids[address])
        if int(fields[4]) < records:
            sys.exit(f"kafka_tools.py: only {fields[4]} of {records} records were read back")
        return {"produce MB/s": produced["records/s"] * size / 1e6,
                "read MB/s": float(fields[9]) * size / 1e6,
                "broker CPU s": cpu_s - cpu_before_s,
                "written/byte": (written - written_before) / (records * size)}

    def client_limit(self) -> Figures:
        with discarding_broker(self.options.walrusd) as address, self.topic(address) as topic:
            produced = self.produce(address, topic, "--num-records", self.options.records,
                                    "--throughput", -1)
        return {"produce MB/s": produced["records/s"] * self.options.bytes / 1e6}

    def at_fixed_rate(self, address: str) -> dict[str, Figures]:
        rate, seconds, warm_up_s = self.options.rate, self.options.seconds, 5
        with self.topic(address) as topic:
            theirs = self.produce(address, topic, "--throughput", rate, "--num-records",
                                  rate * (seconds + warm_up_s),
                                  "--warmup-records", rate * warm_up_s)
            bundle = self.work / topic
            properties = [word for setting in CLIENT for word in ("-X", setting)]
            subprocess.run([self.options.harness, "bench", address, "--topic", topic, "--groups=0",
                            f"--rate={rate}", f"--duration={seconds}s", f"--warmup={warm_up_s}s",
                            "--payload-file", self.work / "payloads", *properties, "--quiet",
                            "--out", bundle], check=True, stdout=subprocess.DEVNULL)
        write = json.loads((bundle / "result.json").read_text())
        write = write["rows"][0]["systems"][0]["repetitions"][0]["write"]
        ours = {"records/s": write["records"] * 1e9 / write["window_ns"],
                "p50 ms": quantile_ms(write["latency_ns"], 0.5),
                "p99 ms": quantile_ms(write["latency_ns"], 0.99)}
        return {"ProducerPerformance": theirs, "walrus-harness": ours}


def usage(pid: int) -> tuple[float, int]:
    """Returns the CPU seconds of a process, and the bytes that it has written to disk."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    written = re.findall(r"(?m)^write_bytes: (\d+)", Path(f"/proc/{pid}/io").read_text())[0]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), int(written)


def quantile_ms(histogram: dict[str, object], share: float) -> float:
    """Returns the lower end of the bucket that holds the quantile (results/schema.md)."""
    left = share * int(str(histogram["count"]))
    for bucket in str(histogram["buckets"]).split():
        index, count = map(int, bucket.split(":"))
        left -= count
        if left <= 0:
            shift = max(0, index // 128 - 1)
            return ((index - 128 * shift) << shift) / 1e6
    return 0


def print_table(rows: dict[str, Figures]) -> None:
    width = max(map(len, rows))
    print(" " * width + "".join(f"{column:>14}" for column in next(iter(rows.values()))))
    for name, figures in rows.items():
        print(f"{name:{width}}" + "".join(f"{value:14,.2f}" for value in figures.values()))


def compare_brokers(tools: Tools, brokers: dict[str, str]) -> dict[str, Figures]:
    turns: dict[str, list[Figures]] = {name: [] for name in brokers}
    if tools.options.client_limit:
        turns["client limit"] = []
    for number in range(tools.options.warm_up_rounds):
        for name, address in brokers.items():
            print(f"warm-up round {number + 1}, {name}", file=sys.stderr)
            tools.produce_and_read(address)
    for number in range(tools.options.rounds):
        for name in sorted(turns, reverse=number % 2 == 1):
            turns[name].append(tools.produce_and_read(brokers[name]) if name in brokers
                               else tools.client_limit())
            figures = ", ".join(f"{key} {value:.4g}" for key, value in turns[name][-1].items())
            print(f"round {number + 1}, {name}: {figures}", file=sys.stderr)
    return {f"{name} (median)": {key: statistics.median(one[key] for one in own) for key in own[0]}
            for name, own in turns.items()}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("walrusd", help="path of the Walrus broker")
    parser.add_argument("--libs", type=Path, default=DEFAULT_LIBS,
                        help="jars of Kafka 4.2 or newer (default: those of setup.sh --with-kafka)")
    for name, default, meaning in (("partitions", 16, "partitions of each topic"),
                                   ("records", 3_000_000, "records in each turn"),
                                   ("bytes", 1000, "size of a record"),
                                   ("rounds", 3, "turns of each broker"),
                                   ("warm-up-rounds", 3, "unmeasured turns before those"),
                                   ("rate", 20_000, "records per second, with --harness"),
                                   ("seconds", 30, "length of a measurement, with --harness")):
        parser.add_argument(f"--{name}", type=int, default=default,
                            help=f"{meaning} (default: {default})")
    parser.add_argument("--cold", action="store_true",
                        help="read from the disk: drop Kafka's files from the page cache, and give "
                             "walrusd only 128 MiB of cache for reading ahead")
    parser.add_argument("--client-limit", action="store_true",
                        help="also produce to a listener that discards the records")
    parser.add_argument("--harness", help="path of walrus-harness, to check it against the tools")
    parser.add_argument("-o", "--output", choices=("text", "json"), default="text")
    options = parser.parse_args()
    if not any(options.libs.glob("kafka-tools-*.jar")):
        parser.error(f"Kafka is not in {options.libs}; run scripts/setup.sh --with-kafka")
    return options


def main() -> int:
    options = parse_options()
    agree = True
    with tempfile.TemporaryDirectory() as work:
        tools = Tools(options, Path(work))
        walrusd = Walrusd(options.walrusd, "--durability", "process",
                          *(["--read-cache-bytes=128MiB"] if options.cold else []))
        assert walrusd.process is not None
        tools.pids[walrusd.kafka] = walrusd.process.pid
        with closing(walrusd), closing(KafkaBroker(options.libs, tools.work)) as kafka:
            brokers = {"walrusd": walrusd.kafka, "kafka": f"127.0.0.1:{kafka.port}"}
            tools.pids[brokers["kafka"]] = kafka.process.pid
            rows = {} if options.harness else compare_brokers(tools, brokers)
            for name, address in brokers.items() if options.harness else ():
                results = tools.at_fixed_rate(address)
                rates = [figures["records/s"] for figures in results.values()]
                agree = agree and max(rates) <= 1.05 * min(rates)
                rows.update({f"{name}, {tool}": figures for tool, figures in results.items()})
    if options.output == "json":
        print(json.dumps(rows, indent=1))
    else:
        print_table(rows)
    return 0 if agree else 1


if __name__ == "__main__":
    sys.exit(main())
