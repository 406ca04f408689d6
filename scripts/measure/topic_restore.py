#!/usr/bin/env python3
"""Measures the time from `walrus-cli topics restore` until a deleted topic is readable.

    topic_restore.py WALRUSD WALRUS_CLI [--gigabytes 10] [--partitions 8]

It runs one broker and MinIO on loopback.  The temporary directory needs space for three times the
topic's size.  The topic counts as readable when every partition has returned its first, its middle
and its last record.  The script exits with 1 if that takes longer than 10 s.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import e2e_path  # noqa: F401
from lib.kafka_wire import Wire
from lib.waiting import until
from lib.walrusd_process import Walrusd
from start_time import BATCH, TOPIC, fill

sys.path.append(str(Path(__file__).resolve().parents[2] / "walrus/tests/objectstore"))
from buckets import ISOLATED, KEYS, MinioBucket, exit_without_minio  # noqa: E402

TARGET_S = 10


def main(stack: ExitStack) -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("walrusd")
    parser.add_argument("walrus_cli")
    parser.add_argument("--gigabytes", type=float, default=10, help="default: 10")
    parser.add_argument("--partitions", type=int, default=8, help="default: 8")
    options = parser.parse_args()
    exit_without_minio()
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    bucket = stack.enter_context(closing(MinioBucket(directory)))
    broker = stack.enter_context(
        closing(Walrusd(options.walrusd, *bucket.flags, environment=KEYS | ISOLATED)))

    def cli(*words: str) -> Any:
        command = [options.walrus_cli, "--yes", "--timeout=10m", "--output=json", *words]
        return json.loads(subprocess.check_output(command, env=broker.cli_environment()))

    fill(broker, options.gigabytes * 1e9 / (1 << 30), options.partitions)
    ends = [each["end_offset"] for each in cli("topics", "describe", TOPIC)[0]["partitions"]]
    cli("cluster", "checkpoint")
    cli("topics", "delete", TOPIC)
    began = time.monotonic()
    restored = cli("topics", "restore", TOPIC)
    restored_s = time.monotonic() - began
    with Wire(broker.kafka) as client:
        for partition, end in enumerate(ends):
            for offset in (0, end // 2, end - 1) if end else ():
                until(f"offset {offset} of partition {partition}",
                      lambda: BATCH[-1000:] in client.fetch(TOPIC, offset, partition=partition)[1])
    readable_s = time.monotonic() - began
    print(f"{restored['size_bytes'] / 1e9:.2f} GB in {len(ends)} partitions: restored after "
          f"{restored_s:.2f} s, readable after {readable_s:.2f} s (target: {TARGET_S} s)")
    return 0 if readable_s <= TARGET_S else 1


if __name__ == "__main__":
    with ExitStack() as cleanup:
        sys.exit(main(cleanup))
