#!/usr/bin/env python3
"""Opens coordinator logs with an idle transactional id and with an open transaction.

released_logged_transactions_test.py --make ARCHIVE creates such an archive with the current
programs.
"""

import sys
import tempfile
import unittest
from pathlib import Path

from lib.committed import read
from lib.kafka_wire import Wire, batch, error_code, only, produce
from lib.record_batches import record, seal
from lib.waiting import until
from lib.walrusd_process import extract_data
from released_version5_test import pack
from released_version6_test import broker

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/logged-ids.txz"))
TRANSACTIONAL = 0x10  # A bit of a batch's attributes.
FIRST_LOGGED_PRODUCER = 1 << 52


def write(client: Wire, name: str) -> dict:
    """Begins a transaction with one record, and returns the fields that name its producer."""
    started = client.ask("InitProducerId", 1, TransactionalId=name, TransactionTimeoutMs=3_000)
    who = (started["ProducerId"], started["ProducerEpoch"])
    records = seal(record(0, 0, name.encode()), 1, 1_000, 1_000, (*who, 0), TRANSACTIONAL)
    response = client.ask("Produce", 12, **produce("events", records), TransactionalId=name)
    assert error_code(response) == 0
    return {"TransactionalId": name, "ProducerId": who[0], "ProducerEpoch": who[1]}


def make(archive: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        (scratch / "bucket").mkdir()
        with broker(scratch, "data") as server, Wire(server.kafka) as client:
            assert client.create_topic("events", 1, {"retention.ms": "-1"}) == (0, None)
            assert error_code(client.ask("EndTxn", 3, **write(client, "idle"), Committed=True)) == 0
            write(client, "open")
            assert client.produce("events", batch(b"plain")) == (0, 3)
            server.kill()
        pack(archive, directory, "data", "bucket")


class Released(unittest.TestCase):
    def test_the_open_transaction_times_out_and_its_id_continues(self) -> None:
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with broker(scratch, "data") as server, Wire(server.kafka) as client:
                self.check_transactions(server.kafka, client)

    def check_transactions(self, bootstrap: str, client: Wire) -> None:
        def values() -> list[bytes | None]:
            return [value for _, _, value in read(bootstrap, "events")]

        until("the abort of the open transaction", lambda: values() == [b"idle", b"plain"])
        described = client.ask("DescribeTransactions", 0, TransactionalIds=["open"])
        self.assertEqual(only(described, "TransactionState"), "CompleteAbort")
        producer = write(client, "open")
        self.assertEqual(producer["ProducerId"], only(described, "ProducerId"))
        self.assertGreater(producer["ProducerId"], FIRST_LOGGED_PRODUCER)
        self.assertEqual(error_code(client.ask("EndTxn", 3, **producer, Committed=True)), 0)
        self.assertEqual(values(), [b"idle", b"plain", b"open"])


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
