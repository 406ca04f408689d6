#!/usr/bin/env python3
"""Requests that a client sends without waiting for answers take effect in their order."""

import threading

from lib.kafka_wire import Wire, batch, only, produce, request
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import (EARLIEST, LATEST, deletion, list_offsets, offset_commit,
                                    offset_fetch)

ROUNDS = 30


def listing(topic: str, timestamp: int = LATEST) -> bytes:
    return request("ListOffsets", 1, **list_offsets(topic, timestamp))


def listed(client: Wire) -> int:
    return only(client.response("ListOffsets", 1), "Offset")


@on_one_and_three
class Ordering:
    def seconds(self, topic: str, rounds) -> list[int]:
        """What the second request of each pair is told; a pair is sent at once."""
        found = []
        with self.wire(topic) as client:
            for first, second in rounds:
                client.send(first + second)
                client.receive()
                found.append(listed(client))
        return found

    def test_the_end_is_known_behind_a_produce(self) -> None:
        topic = self.topic()
        record = request("Produce", 3, **produce(topic, batch(b"x")))
        found = self.seconds(topic, [(record, listing(topic))] * ROUNDS)
        self.assertEqual(found, list(range(1, ROUNDS + 1)))

    def test_the_end_is_known_behind_a_produce_without_answer(self) -> None:
        topic = self.topic()
        record = request("Produce", 3, **produce(topic, batch(b"x"), acks=0))
        with self.wire(topic) as client:
            found = []
            for _ in range(ROUNDS):
                client.send(record + listing(topic))
                found.append(listed(client))
        self.assertEqual(found, list(range(1, ROUNDS + 1)))

    def test_the_start_is_known_behind_a_deletion(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for _ in range(ROUNDS):
                self.assertEqual(client.produce(topic, batch(b"x"))[0], 0)
        rounds = [(request("DeleteRecords", 0, **deletion(topic, offset)), listing(topic, EARLIEST))
                  for offset in range(1, ROUNDS + 1)]
        self.assertEqual(self.seconds(topic, rounds), list(range(1, ROUNDS + 1)))

    def test_a_commit_is_known_to_the_fetch_behind_it(self) -> None:
        topic = self.topic()
        with self.coordinator() as client:
            found = []
            for offset in range(1, ROUNDS + 1):
                client.send(request("OffsetCommit", 2, **offset_commit("group", topic, offset)) +
                            request("OffsetFetch", 1, **offset_fetch("group", topic)))
                client.receive()
                found.append(only(client.response("OffsetFetch", 1), "CommittedOffset"))
        self.assertEqual(found, list(range(1, ROUNDS + 1)))

    def coordinator(self) -> Wire:
        """A connection to the node that keeps groups."""
        with Wire(self.servers[0].kafka) as client:
            return Wire(self.until("a coordinator", lambda: client.coordinator("group")))

    # More than a node keeps waiting for its log or for the other nodes.
    def test_a_producer_that_outruns_the_disk_keeps_its_order(self) -> None:
        topic, count = self.topic(), 250
        frame = request("Produce", 3, **produce(topic, batch(b"x" * 400_000)))
        answers = []
        with self.wire(topic) as client:
            def receive() -> None:
                while len(answers) < count:
                    answers.append(only(client.response("Produce", 3), "ErrorCode", "BaseOffset"))
            receiver = threading.Thread(target=receive)
            receiver.start()
            for _ in range(count):
                client.send(frame)
            receiver.join()
        self.assertEqual(answers, [(0, offset) for offset in range(count)])

    def test_text_commands_see_what_those_before_them_did(self) -> None:
        with self.servers[0].text_client() as client:
            for number in range(ROUNDS):
                name = f"text-{number}"
                client.send(f"REGISTER {name}", f"PUT {name} a", f"PUT {name} b",
                            f"GET {name}", f"GET {name}", f"GET {name}", f"PUT {name} c")
                replies = [client.receive().decode() for _ in range(7)]
                self.assertEqual(replies, ["OK", "OK", "OK", "OK a", "OK b", "EMPTY", "OK"])


if __name__ == "__main__":
    run_tests()
