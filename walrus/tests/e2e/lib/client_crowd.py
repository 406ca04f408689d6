"""Many Kafka connections that one thread drives, so that they all press on the broker at once."""

import selectors
import socket
import struct
import time
from collections.abc import Callable

from lib.kafka_codec import values_of
from lib.kafka_wire import KAFKA, error_code, fetch, request
from lib.waiting import PATIENCE_S


def fetch_all(topic: str, partitions: int) -> bytes:
    """Returns a Fetch request, version 4, with the default sizes of Kafka's consumers."""
    return request("Fetch", 4, **fetch(topic, 0, partitions=range(partitions), MaxWaitMs=500))


def fetched_bytes(encoded: bytes) -> int:
    """Returns the bytes of records in a response to fetch_all().  Fails on any error code."""
    response = KAFKA.response("Fetch", 4, encoded)
    errors = set(values_of(response, "ErrorCode")) - {0}
    assert not errors, f"a fetch failed with the errors {errors}"
    return sum(map(len, values_of(response, "Records")))


def produce_error(encoded: bytes) -> int:
    """Returns the error code in a Produce response, version 3, for one partition."""
    return error_code(KAFKA.response("Produce", 3, encoded))


class Crowd:
    """Connections that each have one request in flight."""

    def __init__(self, address: str, count: int, segment_bytes: int = 0):
        """A `segment_bytes` such as 1400 gives the kernel's buffers the size of a real network."""
        host, _, port = address.rpartition(":")
        self.sockets = [socket.socket() for _ in range(count)]
        for each in self.sockets:
            if segment_bytes:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, segment_bytes)
            each.connect((host, int(port)))
            each.setblocking(False)

    def __enter__(self) -> "Crowd":
        return self

    def __exit__(self, *_: object) -> None:
        for each in self.sockets:
            each.close()

    def send(self, frame: bytes) -> None:
        """Sends the frame on all connections, as fast as the broker reads."""
        unsent = {each: memoryview(frame) for each in self.sockets}

        def send_some(each: socket.socket) -> bool:
            unsent[each] = unsent[each][each.send(unsent[each][:256 << 10]):]
            return not unsent[each]

        self.drive(selectors.EVENT_WRITE, send_some)

    def receive(self, check: Callable[[bytes], int]) -> list[int]:
        """Reads a response from each connection, and returns what `check` says about each."""
        received = {each: bytearray() for each in self.sockets}
        results: list[int] = []

        def receive_some(each: socket.socket) -> bool:
            piece = each.recv(1 << 20)
            assert piece, "the broker closed a connection"
            data = received[each]
            data += piece
            if len(data) < 4 or len(data) < 4 + struct.unpack_from(">i", data)[0]:
                return False
            results.append(check(bytes(received.pop(each)[8:])))
            return True

        self.drive(selectors.EVENT_READ, receive_some)
        return results

    def drive(self, event: int, step: Callable[[socket.socket], bool]) -> None:
        """Calls `step` for each connection that is ready, until it has returned True for all."""
        deadline = time.monotonic() + 5 * PATIENCE_S
        with selectors.DefaultSelector() as selector:
            for each in self.sockets:
                selector.register(each, event, each)
            while selector.get_map():
                assert time.monotonic() < deadline, f"{len(selector.get_map())} clients are stuck"
                for key, _ in selector.select(1):
                    if step(key.data):
                        selector.unregister(key.data)
