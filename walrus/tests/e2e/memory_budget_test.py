"""At its memory budget, a broker slows down the clients that need more and serves all others."""

import json
import os
import subprocess
from typing import Any

from lib.client_crowd import Crowd, fetch_all, fetched_bytes, produce_error
from lib.kafka_wire import batch, produce, request
from lib.one_and_three import Served, run_tests
from lib.walrusd_process import PATIENCE_S

BATCH_BYTES = 900_000


class MemoryBudget(Served):
    flags = ("--memory-budget=96MiB",)

    def memory(self) -> Any:
        return json.loads(self.servers[0].get("/v1/node"))["memory"]

    def doctor_line(self) -> str:
        done = subprocess.run([os.environ["WALRUS_CLI"], "doctor"], capture_output=True, text=True,
                              env=self.servers[0].cli_environment(), timeout=PATIENCE_S)
        return next(line for line in done.stdout.splitlines() if line.split()[1] == "memory")

    def test_slow_consumers_delay_neither_producers_nor_consumers_at_the_tail(self) -> None:
        server, backlog, tail = self.servers[0], self.topic(), self.topic()
        large = batch(b"x" * BATCH_BYTES)
        self.assertRegex(self.doctor_line(), r"^ok .* budget 96 MiB \(set by memory_budget\)")
        with self.wire(backlog) as client, Crowd(server.kafka, 40, segment_bytes=1400) as readers:
            self.assertEqual(client.produce(backlog, large)[0], 0)

            readers.send(fetch_all(backlog, 1))
            held = self.until("waiting consumers", lambda: (
                kind if (kind := self.memory()["kinds"]["catch_up_fetches"])["waiting_clients"]
                else None))
            self.assertLess(held["used_bytes"], held["limit_bytes"] + 3 * BATCH_BYTES)

            with Crowd(server.kafka, 20) as producers:
                producers.send(request("Produce", 3, **produce(backlog, large)))
                self.assertEqual(producers.receive(produce_error), [0] * 20)
            with self.wire(tail) as other:
                self.assertEqual(other.produce(tail, batch(b"news"))[0], 0)
                self.assertIn(b"news", other.fetch(tail, 0)[1])
            self.assertGreater(max(readers.receive(fetched_bytes)), BATCH_BYTES)

        self.until("all memory to be released", lambda: self.memory()["used_bytes"] == 0)
        self.assertRegex(server.get("/metrics"),
                         r'\nwalrus_memory_waits_total\{kind="catch_up_fetches"\} [1-9]')
        self.assertEqual(server.end(), 0)


if __name__ == "__main__":
    run_tests()
