"""Moves a partition between the data directories of one broker."""

import struct
from pathlib import Path

from lib.kafka_wire import Wire, text
from lib.waiting import until
from lib.walrusd_process import Walrusd

ALTER_REPLICA_LOG_DIRS = 34


def move_partition(server: Walrusd, topic: str, directory: Path) -> None:
    """Moves partition 0 to the broker's `directory`, and waits until the move has ended."""
    one = struct.pack(">i", 1)
    request = one + text(str(directory)) + one + text(topic) + one + bytes(4)
    with Wire(server.kafka) as client:
        # The broker rejects the request until it has learnt of a new topic.
        until(f"the move of {topic}", lambda:
              (client.ask(ALTER_REPLICA_LOG_DIRS, 1, request) or b"").endswith(bytes(2)))
    until("the end of the move", lambda: "\nwalrus_data_dir_moves 0\n" in server.get("/metrics"))
