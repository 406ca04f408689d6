"""Moves a partition between the data directories of one broker."""

from pathlib import Path

from lib.kafka_wire import Wire
from lib.partition_requests import move_replica
from lib.waiting import until
from lib.walrusd_process import Walrusd


def move_partition(server: Walrusd, topic: str, directory: Path) -> None:
    """Moves partition 0 to the broker's `directory`, and waits until the move has ended."""
    with Wire(server.kafka) as client:
        # The broker rejects the request until it has learnt of a new topic.
        until(f"the move of {topic}", lambda: move_replica(client, topic, str(directory)) == 0)
    until("the end of the move", lambda: "\nwalrus_data_dir_moves 0\n" in server.get("/metrics"))
