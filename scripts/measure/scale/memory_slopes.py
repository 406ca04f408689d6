#!/usr/bin/env python3
"""Measures how a broker's memory grows with its stored bytes, or with its segments.

  bytes     Writes batches of 64 KB to 100 partitions, and extrapolates the slope to 10 TB.
  segments  Adds segments to a partition to which 10,000 idempotent producers have written.

Each slope is the median of the slopes between all pairs of samples, so a buffer that is allocated
once does not distort it.  The read cache is disabled, because it grows with the written data.

Example:
    memory_slopes.py bytes --gigabytes 20
"""

import itertools
import statistics
import struct
import sys
import time
from collections.abc import Callable

from brokers import Broker, argument_parser, cluster
from lib.kafka_wire import Wire, crc32c
from lib.partition_requests import alter_configs
from lib.record_batches import record, seal
from partitions import create_partitions, produce, write_all
from report import Row, progress, report

INIT_PRODUCER_ID = 22
STEPS = 20


def current_batch(size: int = 100) -> bytes:
    """Returns a batch with the current time, which retention will not delete during the run."""
    now_ms = int(time.time() * 1000)
    return seal(record(0, 0, b"x" * size), 1, now_ms, now_ms)


def bytes_per_step(broker: Broker, step: Callable[[], None]) -> float:
    samples = []
    for number in range(STEPS):
        step()
        samples.append((number, broker.memory_mib()))
        progress(f"step {number + 1} of {STEPS}: {samples[-1][1]:.2f} MiB")
    return 2**20 * statistics.median(
        (b - a) / (j - i) for (i, a), (j, b) in itertools.combinations(samples, 2))


def stored_bytes(broker: Broker, gigabytes: float) -> list[Row]:
    partitions, records = create_partitions(broker, 100), current_batch(64_000)
    request_bytes = len(partitions) * len(records)
    requests = max(1, round(gigabytes * 1e9 / STEPS / request_bytes))

    def step() -> None:
        for _ in range(requests):
            write_all([broker], partitions, records)
    steps_per_10_tb = 1e13 / (requests * request_bytes)
    mebibytes = bytes_per_step(broker, step) * steps_per_10_tb / 2**20
    return [Row("memory for 10 TB", mebibytes, "MiB", 1024)]


def batch_of_new_producer(client: Wire) -> bytes:
    response = client.ask(INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, 60_000)) or b""
    _, error, producer, epoch = struct.unpack(">ihqh", response)
    assert error == 0, f"InitProducerId failed with error {error}"
    data = bytearray(current_batch())
    struct.pack_into(">qhi", data, 43, producer, epoch, 0)
    struct.pack_into(">I", data, 17, crc32c(bytes(data[21:])))
    return bytes(data)


def segments(broker: Broker, count: int) -> list[Row]:
    partitions = create_partitions(broker, 1, {"walrus.segment.records": "10000"})
    per_step = max(1, count // STEPS)
    with Wire(broker.kafka) as client:
        # The open segment keeps its limit, so this applies from the second segment on.
        assert alter_configs(client, partitions[0][0], {"walrus.segment.records": "1"}) == 0
        for _ in range(10_000):
            assert produce(client, partitions, batch_of_new_producer(client))

    def step() -> None:
        for _ in range(per_step):
            write_all([broker], partitions, current_batch())
    rows = [Row("memory for a segment", bytes_per_step(broker, step) / per_step, "bytes", 2000)]
    assert broker.metric("segment_replicas") >= STEPS * per_step - 1, "too few segments rolled"
    return rows


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("what", choices=("bytes", "segments"))
    parser.add_argument("--gigabytes", type=float, default=40, help="default: 40")
    parser.add_argument("--segments", type=int, default=10_000, help="default: 10000")
    options = parser.parse_args()
    with cluster(options.walrusd, 1, "--read-cache-bytes=0") as (broker,):
        rows = (stored_bytes(broker, options.gigabytes) if options.what == "bytes"
                else segments(broker, options.segments))
    return report(rows, options.output)


if __name__ == "__main__":
    sys.exit(main())
