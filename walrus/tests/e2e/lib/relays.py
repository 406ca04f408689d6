"""Relays in front of a test's own broker, which delay its traffic or replace its responses."""

import contextlib
import socket
import struct
import threading
from collections.abc import Callable, Iterator

from lib.kafka_wire import KAFKA


class Relay:
    """Forwards the connections at `port` to `target_port`.  Both are on the loopback address."""

    def __init__(self, target_port: int = 0):
        self.target_port = target_port
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"
        self.has_held_bytes = False
        self.is_open = threading.Event()
        self.is_open.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self) -> "Relay":
        return self

    def __exit__(self, *_: object) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    @contextlib.contextmanager
    def held(self) -> Iterator[None]:
        """Delays all bytes until the end of the block."""
        self.is_open.clear()
        try:
            yield
        finally:
            self.is_open.set()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                threading.Thread(target=self.connect, args=(client,), daemon=True).start()

    def connect(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError):
            with socket.create_connection(("127.0.0.1", self.target_port)) as server:
                for each in (client, server):
                    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.serve(client, server)

    def serve(self, client: socket.socket, server: socket.socket) -> None:
        responses = threading.Thread(target=self.copy, args=(server, client), daemon=True)
        responses.start()
        self.copy(client, server)
        responses.join()

    def copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                self.has_held_bytes |= not self.is_open.is_set()
                self.is_open.wait()
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def read_frame(source: socket.socket) -> bytes:
    head = source.recv(4, socket.MSG_WAITALL)
    if len(head) < 4:
        raise ConnectionResetError
    return source.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)


class KafkaRelay(Relay):
    """Forwards one Kafka request at a time.

    `once[api]` runs before the next request of that API, and may return a response that replaces
    the broker's.  The APIs in `frozen` always repeat their first response to an equal request.
    """

    def __init__(self, target_port: int = 0):
        self.once: dict[str, Callable[[], bytes | None]] = {}
        self.frozen: set[str] = set()
        self.responses: dict[bytes, bytes] = {}
        super().__init__(target_port)

    def serve(self, client: socket.socket, server: socket.socket) -> None:
        while True:
            frame = read_frame(client)
            api = KAFKA.api_names.get(int.from_bytes(frame[:2], "big"), "")
            key = frame[:4] + frame[8:]
            response = self.once.pop(api, lambda: None)() or self.responses.get(key)
            if response is None:
                server.sendall(struct.pack(">i", len(frame)) + frame)
                response = read_frame(server)[4:]
            if api in self.frozen:
                self.responses[key] = response
            client.sendall(struct.pack(">i", len(response) + 4) + frame[4:8] + response)
