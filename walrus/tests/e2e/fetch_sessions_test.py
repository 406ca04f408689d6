#!/usr/bin/env python3
"""A fetch of a session visits only the partitions that have changed."""

import os
import re
import subprocess
import unittest

from lib.kafka_wire import Wire, batch
from lib.partition_requests import delete_records
from lib.server_case import ServerCase
from lib.session_fetch import Session
from lib.waiting import until


class IdlePartitions(ServerCase):
    def setUp(self):
        super().setUp()
        self.server = self.start()
        self.client = self.enterContext(Wire(self.server.kafka))
        self.assertEqual(self.client.create_topic("t", 200)[0], 0)
        self.session = self.enterContext(Session(self.server.kafka, "t"))
        self.assertEqual(len(self.session.poll(dict.fromkeys(range(200), 0))), 200)

    def reads(self):
        return int(re.search(r"(?m)^walrus_fetches_total (\d+)", self.server.get("/metrics"))[1])

    def test_a_record_wakes_a_waiting_fetch_and_no_other_partition_is_read(self):
        reads = []
        for offset in range(10):
            before = self.reads()
            self.assertEqual(self.session.poll({0: offset}), {})
            self.session.begin({}, wait_ms=600_000)
            self.client.produce("t", batch(b"record %d" % offset))
            response = self.session.fetched()
            self.assertEqual(list(response), [0])
            self.assertIn(b"record %d" % offset, response[0].records)
            reads.append(self.reads() - before)
        self.assertLess(min(reads), 5)  # Every few seconds, one fetch checks all partitions.

    def test_changes_of_idle_partitions_are_reported(self):
        self.client.produce("t", batch(b"old"))
        self.assertIn(b"old", self.session.poll({})[0].records)
        self.assertEqual(self.session.poll({0: 1}), {})
        self.assertEqual(delete_records(self.client, "t", 1), 0)
        response = until("the trim is reported", lambda: self.session.poll({}))
        self.assertEqual(response[0].log_start_offset, 1)
        subprocess.run([os.environ["WALRUS_CLI"], "--yes", "topics", "delete", "t"], check=True,
                       env=self.server.cli_environment(), capture_output=True)
        self.assertEqual([each.error for each in self.session.poll({}).values()], [3] * 200)


if __name__ == "__main__":
    unittest.main()
