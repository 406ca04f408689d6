#!/usr/bin/python3
"""Measures what object storage costs, against a MinIO on loopback (scripts/setup.sh --with-minio).

  produce  the p99 of produce requests without a bucket, while uploading, and while it is down
  read     a consumer of history against a parallel download, with a delay on each request
  quiet    the requests that three brokers with 10,000 quiet partitions send
  restore  the time from the start of an empty broker to its first record
"""

import argparse
import asyncio
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from confluent_kafka import Producer  # type: ignore[import]

import e2e_path  # noqa: F401
from lib.kafka_brokers import ROOT
from lib.kafka_wire import Wire
from lib.one_and_three import start_cluster
from lib.ports import free_port
from lib.waiting import until
from lib.walrusd_process import Walrusd

sys.path.append(str(ROOT / "walrus" / "tests" / "objectstore"))
from buckets import KEYS, MinioBucket  # noqa: E402

RECORD = os.urandom(4000)
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "retention.ms": "-1",
          "segment.bytes": str(64 << 20)}
OFTEN = "--retention-check-interval-ms=1000"


@contextmanager
def new_bucket(options: argparse.Namespace) -> Iterator[MinioBucket]:
    with tempfile.TemporaryDirectory(dir=options.bucket_dir) as work:
        with closing(MinioBucket(Path(work))) as bucket:
            if options.idle_bucket:
                for thread in os.listdir(f"/proc/{bucket.process.pid}/task"):
                    os.sched_setscheduler(int(thread), os.SCHED_IDLE, os.sched_param(0))
            yield bucket


def metric(server: Walrusd, name: str) -> float:
    return sum(map(float, re.findall(rf"^{name}\S* (\S+)$", server.get("/metrics"), re.M)))


def create(server: Walrusd, topic: str, partitions: int, configs: dict[str, str]) -> None:
    with Wire(server.kafka) as client:
        assert client.create_topic(topic, partitions, configs) == (0, None)


def checkpoint(options: argparse.Namespace, server: Walrusd) -> None:
    subprocess.run([options.walrus_cli, "--timeout=120s", "cluster", "checkpoint"], check=True,
                   env=server.cli_environment(), stdout=subprocess.DEVNULL)


def fill(server: Walrusd, gigabytes: float) -> None:
    """Writes the topic t, and waits until its sealed segments are in the bucket."""
    create(server, "t", 1, TIERED)
    producer = Producer({"bootstrap.servers": server.kafka, "queue.buffering.max.kbytes": 100_000})
    for count in range(1, int(gigabytes * 1e9 / len(RECORD)) + 1):
        producer.produce("t", RECORD)
        if count % 10_000 == 0:
            producer.flush()
    producer.flush()
    until("the uploads", lambda: metric(server, "walrus_object_store_upload_lag_bytes") == 0,
          timeout_s=600, interval_s=1)


def produce_p99_ms(server: Walrusd, seconds: int, configs: dict[str, str]) -> float:
    """Offers 10 MB/s, and measures from the moment at which each record was due."""
    create(server, "t", 1, configs | {"segment.bytes": str(16 << 20)})
    producer = Producer({"bootstrap.servers": server.kafka, "linger.ms": 1})
    producer.produce("t", RECORD)
    producer.flush()
    latencies, start, per_second = [], time.monotonic(), 2500
    for count in range(seconds * per_second):
        due = start + count / per_second
        while (wait := due - time.monotonic()) > 0:
            if not producer.poll(wait):
                time.sleep(0.0002)
        producer.produce("t", RECORD,
                         on_delivery=lambda *_, due=due: latencies.append(time.monotonic() - due))
    producer.flush()
    return float(statistics.quantiles(latencies, n=100)[98]) * 1000


def measure_produce(options: argparse.Namespace) -> dict[str, object]:
    rounds: dict[str, list[float]] = {"no bucket": [], "uploading": [], "bucket down": []}
    for _ in range(options.rounds):
        for case, results in rounds.items():
            with new_bucket(options) as bucket:
                flags = [] if case == "no bucket" else bucket.flags
                with closing(Walrusd(options.walrusd, OFTEN, *flags)) as server:
                    if case == "bucket down":
                        bucket.pause()
                    p99_ms = produce_p99_ms(server, options.seconds, TIERED if flags else {})
                    results.append(round(p99_ms, 2))
    return {"p99_ms": rounds, "ratio_to_no_bucket": {
        case: round(statistics.median(a / b for a, b in zip(results, rounds["no bucket"])), 2)
        for case, results in rounds.items()}}


def start_delaying_proxy(target: str, delay_s: float) -> int:
    """Returns the port of a proxy that delays each GET request."""
    async def forward(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        with closing(sink):
            while data := await source.read(1 << 20):
                if data.startswith(b"GET "):
                    await asyncio.sleep(delay_s)
                sink.write(data)
                await sink.drain()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        host, _, port = target.partition(":")
        far_reader, far_writer = await asyncio.open_connection(host, int(port), limit=1 << 20)
        await asyncio.gather(forward(reader, far_writer), forward(far_reader, writer),
                             return_exceptions=True)

    loop, port = asyncio.new_event_loop(), free_port()
    loop.run_until_complete(asyncio.start_server(serve, "127.0.0.1", port))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return port


def timed(*command: str) -> float:
    start = time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - start


def measure_read(options: argparse.Namespace) -> dict[str, object]:
    fetched = 'walrus_object_store_transferred_bytes_total{operation="get"'
    ratios, rates, amplification = [], [], []
    with new_bucket(options) as bucket:
        proxy = f"127.0.0.1:{start_delaying_proxy(bucket.address, options.delay_ms / 1000)}"
        with closing(Walrusd(options.walrusd, OFTEN, bucket.flags[0],
                             f"--object-store-endpoint=http://{proxy}")) as server:
            fill(server, 1.2)
            records = int(1e9 / len(RECORD))
            urls = [bucket.download_url(key) for key in bucket.keys("objects/")]
            for _ in range(options.rounds):
                server.end()  # A restart empties the broker's cache.
                server.start()
                download_rate = metric(server, "walrus_object_store_size_bytes") / timed(
                    "curl", "--no-progress-meter", "--fail", "--parallel", "--parallel-max", "8",
                    "--connect-to", f"{bucket.address}:{proxy}", *urls)
                rate = 1e9 / timed("kcat", "-C", "-q", "-b", server.kafka, "-t", "t", "-p", "0",
                                   "-o", "beginning", "-c", str(records), "-f", "\n", "-X",
                                   "queued.max.messages.kbytes=2000000")
                rates.append([round(rate / 1e6), round(download_rate / 1e6)])
                ratios.append(rate / download_rate)
                amplification.append(metric(server, fetched) / 1e9)
    return {"consumer_and_download_MB_per_s": rates, "ratio": round(statistics.median(ratios), 2),
            "bytes_fetched_per_byte": round(statistics.median(amplification), 2)}


def measure_quiet(options: argparse.Namespace) -> dict[str, object]:
    """Counts the requests of one default checkpoint interval."""
    with new_bucket(options) as bucket, ExitStack() as stack:
        servers = [stack.enter_context(closing(server))
                   for server in start_cluster(options.walrusd, 3, *bucket.flags)]
        producer = Producer({"bootstrap.servers": servers[0].kafka, "log_level": 0})
        for topic in range(10):
            create(servers[0], f"t{topic}", 1000, TIERED)
            for partition in range(1000):
                producer.produce(f"t{topic}", b"record", partition=partition)
        assert producer.flush(120) == 0

        def requests() -> float:
            return sum(metric(server, "walrus_object_store_requests_total") for server in servers)

        counts = [requests()]
        checkpoint(options, servers[0])
        counts.append(requests())
        time.sleep(305)
        counts.append(requests())
    return {"requests_of_the_first_checkpoint": counts[1] - counts[0],
            "requests_per_minute": round((counts[2] - counts[1]) / 305 * 60, 1)}


def measure_restore(options: argparse.Namespace) -> dict[str, object]:
    seconds: dict[str, object] = {}
    for gigabytes in options.gigabytes:
        with new_bucket(options) as bucket:
            with closing(Walrusd(options.walrusd, OFTEN, *bucket.flags)) as server:
                fill(server, gigabytes)
                checkpoint(options, server)
            start = time.monotonic()
            with closing(Walrusd(options.walrusd, *bucket.flags,
                                 "--restore-from-object-store")) as server:
                timed("kcat", "-C", "-b", server.kafka, "-t", "t", "-o", "beginning", "-c", "1")
                seconds[f"seconds_with_{gigabytes:g}_GB"] = round(time.monotonic() - start, 2)
    return seconds


def main() -> None:
    measures = {"produce": measure_produce, "read": measure_read, "quiet": measure_quiet,
                "restore": measure_restore}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("walrusd")
    parser.add_argument("walrus_cli")
    parser.add_argument("--only", nargs="+", choices=list(measures), default=list(measures))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=20, help="length of each produce run")
    parser.add_argument("--delay-ms", type=int, default=30, help="delay of each read request")
    parser.add_argument("--gigabytes", type=float, nargs="+", default=[1, 10],
                        help="sizes of the restored clusters")
    parser.add_argument("--bucket-dir", help="where MinIO keeps its data (default: the brokers' "
                        "disk)")
    parser.add_argument("--idle-bucket", action="store_true",
                        help="give MinIO only the CPU time that no other process wants")
    options = parser.parse_args()
    for tool in ("kcat", "curl"):
        if not shutil.which(tool):
            parser.error(f"{tool} is missing; scripts/setup.sh installs it")
    os.environ.update(KEYS)
    for name in options.only:
        print(json.dumps({name: measures[name](options)}), flush=True)


if __name__ == "__main__":
    main()
