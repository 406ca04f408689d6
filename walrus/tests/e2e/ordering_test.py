#!/usr/bin/python3
"""Requests that a client sends without waiting for answers take effect in their order."""

import socket
import struct
import threading

from lib.kafka_wire import PATIENCE_S, PRODUCE, Answer, Wire, batch, produce, request, text
from lib.one_and_three import on_one_and_three, run_tests

LIST_OFFSETS, OFFSET_COMMIT, OFFSET_FETCH, DELETE_RECORDS = 2, 8, 9, 21
LATEST, EARLIEST = -1, -2
ROUNDS = 30


def one_partition(topic: str, body: bytes) -> bytes:
    """The array of topics that most requests have, with partition 0 of one."""
    return struct.pack(">i", 1) + text(topic) + struct.pack(">ii", 1, 0) + body


def list_offsets(topic: str, time: int) -> bytes:
    return request(LIST_OFFSETS, 1,
                   struct.pack(">i", -1) + one_partition(topic, struct.pack(">q", time)))


def offset_commit(group: str, topic: str, offset: int) -> bytes:
    body = text(group) + struct.pack(">i", -1) + text("") + struct.pack(">q", -1)
    return request(OFFSET_COMMIT, 2,
                   body + one_partition(topic, struct.pack(">q", offset) + text("")))


def offset_fetch(group: str, topic: str) -> bytes:
    return request(OFFSET_FETCH, 1, text(group) + one_partition(topic, b""))


def delete_records(topic: str, offset: int) -> bytes:
    return request(DELETE_RECORDS, 0,
                   one_partition(topic, struct.pack(">q", offset)) + struct.pack(">i", 30_000))


def listed(answer: bytes) -> int:
    """The offset of ListOffsets version 1."""
    return struct.unpack(">q", answer[-8:])[0]


def committed(answer: bytes) -> int:
    """The offset of OffsetFetch version 1."""
    reader = Answer(answer)
    reader.take("i"), reader.text(), reader.take("i"), reader.take("i")
    return reader.take("q")


class TextClient:
    """A connection to the port of the text protocol."""

    def __init__(self, address: str):
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self.stream = self.socket.makefile("rb")

    def __enter__(self) -> "TextClient":
        return self

    def __exit__(self, *_: object) -> None:
        self.stream.close()
        self.socket.close()

    def ask(self, *commands: str) -> list[str]:
        """The replies to commands that are sent at once."""
        frames = [command.encode() for command in commands]
        self.socket.sendall(b"".join(struct.pack("<I", len(each)) + each for each in frames))
        return [self.stream.read(struct.unpack("<I", self.stream.read(4))[0]).decode()
                for _ in commands]


@on_one_and_three
class Ordering:
    def seconds(self, topic: str, rounds, read) -> list[int]:
        """What the second request of each pair is told; a pair is sent at once."""
        found = []
        with self.wire(topic) as client:
            for first, second in rounds:
                client.send(first + second)
                client.receive()
                found.append(read(client.receive()))
        return found

    def test_the_end_is_known_behind_a_produce(self) -> None:
        topic = self.topic()
        record = request(PRODUCE, 3, produce(topic, batch(b"x")))
        found = self.seconds(topic, [(record, list_offsets(topic, LATEST))] * ROUNDS, listed)
        self.assertEqual(found, list(range(1, ROUNDS + 1)))

    def test_the_end_is_known_behind_a_produce_without_answer(self) -> None:
        topic = self.topic()
        record = request(PRODUCE, 3, produce(topic, batch(b"x"), acks=0))
        with self.wire(topic) as client:
            found = []
            for _ in range(ROUNDS):
                client.send(record + list_offsets(topic, LATEST))
                found.append(listed(client.receive()))
        self.assertEqual(found, list(range(1, ROUNDS + 1)))

    def test_the_start_is_known_behind_a_deletion(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            for _ in range(ROUNDS):
                self.assertEqual(client.produce(topic, batch(b"x"))[0], 0)
        rounds = [(delete_records(topic, offset), list_offsets(topic, EARLIEST))
                  for offset in range(1, ROUNDS + 1)]
        self.assertEqual(self.seconds(topic, rounds, listed), list(range(1, ROUNDS + 1)))

    def test_a_commit_is_known_to_the_fetch_behind_it(self) -> None:
        topic = self.topic()
        rounds = [(offset_commit("group", topic, offset), offset_fetch("group", topic))
                  for offset in range(1, ROUNDS + 1)]
        with self.coordinator() as client:
            found = []
            for commit, fetch in rounds:
                client.send(commit + fetch)
                client.receive()
                found.append(committed(client.receive()))
        self.assertEqual(found, list(range(1, ROUNDS + 1)))

    def coordinator(self) -> Wire:
        """A connection to the node that keeps groups."""
        def find() -> str | None:
            with Wire(self.servers[0].kafka) as client:
                answer = Answer(client.ask(10, 0, text("group")))
            error, _, host = answer.take("h"), answer.take("i"), answer.text()
            return None if error else f"{host}:{answer.take('i')}"
        return Wire(self.until("a coordinator", find))

    # More than a node keeps waiting for its log or for the other nodes.
    def test_a_producer_that_outruns_the_disk_keeps_its_order(self) -> None:
        topic, count = self.topic(), 250
        frame = request(PRODUCE, 3, produce(topic, batch(b"x" * 400_000)))
        answers = []
        with self.wire(topic) as client:
            def receive() -> None:
                while len(answers) < count:
                    answer = client.receive()
                    answers.append(struct.unpack_from(">hq", answer, 4 + 2 + len(topic) + 4 + 4))
            receiver = threading.Thread(target=receive)
            receiver.start()
            for _ in range(count):
                client.send(frame)
            receiver.join()
        self.assertEqual(answers, [(0, offset) for offset in range(count)])

    def test_text_commands_see_what_those_before_them_did(self) -> None:
        with TextClient(self.servers[0].client) as client:
            for number in range(ROUNDS):
                name = f"text-{number}"
                replies = client.ask(f"REGISTER {name}", f"PUT {name} a", f"PUT {name} b",
                                     f"GET {name}", f"GET {name}", f"GET {name}", f"PUT {name} c")
                self.assertEqual(replies, ["OK", "OK", "OK", "OK a", "OK b", "EMPTY", "OK"])


if __name__ == "__main__":
    run_tests()
