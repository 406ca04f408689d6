"""Waiting until brokers have caught up with what a cluster has acknowledged."""

from collections.abc import Iterable

from lib.kafka_wire import Wire, error_code
from lib.partition_requests import LATEST, list_offset
from lib.waiting import until
from lib.walrusd_process import Walrusd

REQUEST_TIMED_OUT = 7
# kcat reads from offset 0 with these flags.  Unlike with `-o beginning`, kcat first requests the
# latest offset, which has the effect of await_readable().
KCAT_FROM_START = ("-o", "-1000000000")


def await_readable(address: str, topic: str, partition: int = 0) -> None:
    """Waits until the partition's leader can serve every acknowledged record.

    `address` is any broker.  Two followers can acknowledge a batch before the leader has stored it.
    Fetch does not wait for that batch, but ListOffsets for the latest offset does.
    """
    def has_latest_offset() -> bool:
        with Wire(address) as client:
            leader = client.leader(topic, partition)
        if leader is None:
            return False
        with Wire(leader) as client:
            return list_offset(client, topic, LATEST, partition)[0] == 0

    until(f"the latest offset of {topic}-{partition}", has_latest_offset)


def await_current_metadata(servers: Iterable[Walrusd]) -> None:
    """Waits until each broker has applied every metadata change that is committed.

    A broker catches up with the controller before it responds to DescribeClientQuotas.
    """
    for server in servers:
        with Wire(server.kafka) as client:
            until(f"current metadata at {server.kafka}", lambda:
                  error_code(client.ask("DescribeClientQuotas", 0)) != REQUEST_TIMED_OUT)
