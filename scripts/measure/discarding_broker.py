"""A Kafka listener that acknowledges produced batches without even copying them from the socket.

No broker can do less, so a producer's rate against this listener is the limit of that client on
this machine.  A walrusd behind the listener serves all other requests.
"""

import socket
import socketserver
import struct
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

import e2e_path  # noqa: F401
from lib.walrusd_process import Walrusd

PRODUCE = 0
FIRST_FLEXIBLE_VERSION = 9
FIRST_TOPIC_ID_VERSION = 13
# The error code and three offsets of a partition, then no record errors, message or tagged fields.
SUCCESS = struct.pack(">hqqq", 0, 0, -1, 0) + b"\1\0\0"


class Input:
    """Reads from a socket.  Every method raises EOFError at the end of the connection."""

    def __init__(self, source: socket.socket) -> None:
        self.source, self.buffer, self.unused = source, b"", bytearray(1 << 20)

    def read(self, size: int) -> bytes:
        while len(self.buffer) < size:
            received = self.source.recv(size + 128)
            if not received:
                raise EOFError
            self.buffer += received
        taken, self.buffer = self.buffer[:size], self.buffer[size:]
        return taken

    def skip(self, size: int) -> None:
        size -= len(self.read(min(size, len(self.buffer))))
        while size > 0:
            skipped = self.source.recv_into(self.unused, min(size, len(self.unused)),
                                            socket.MSG_TRUNC | socket.MSG_WAITALL)
            if skipped == 0:
                raise EOFError
            size -= skipped

    def length(self, echo: bytearray | None = None) -> int:
        """Reads the length of a compact array or string, and appends its bytes to `echo`."""
        encoded = self.read(1)
        while encoded[-1] & 0x80:
            encoded += self.read(1)
        if echo is not None:
            echo += encoded
        return max(0, sum((byte & 0x7F) << 7 * at for at, byte in enumerate(encoded)) - 1)


def discard_batches(request: Input, version: int) -> bytes:
    """Reads a Produce request from its correlation id on, and returns the response.

    The Java producer sends no tagged fields, so each list of them is one byte.
    """
    response = bytearray(request.read(4))
    request.skip(max(0, *struct.unpack(">h", request.read(2))))  # The client id.
    response += request.read(1)
    request.skip(request.length() + 6)  # The transactional id, acks and the timeout.
    for _ in range(request.length(response)):
        topic_bytes = 16 if version >= FIRST_TOPIC_ID_VERSION else request.length(response)
        response += request.read(topic_bytes)
        for _ in range(request.length(response)):
            response += request.read(4) + SUCCESS
            request.skip(request.length() + 1)
        response += request.read(1)
    return bytes(response + bytes(4) + request.read(1))


def serve(client: socket.socket, broker_port: int) -> None:
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with socket.create_connection(("127.0.0.1", broker_port)) as broker:
        requests, responses = Input(client), Input(broker)
        while True:
            head = requests.read(8)
            size, key, version = struct.unpack(">ihh", head)
            if key == PRODUCE:
                if version < FIRST_FLEXIBLE_VERSION:
                    raise ValueError(f"version {version} of Produce is not supported")
                response = discard_batches(requests, version)
            else:
                broker.sendall(head + requests.read(size - 4))
                response = responses.read(*struct.unpack(">i", responses.read(4)))
            client.sendall(struct.pack(">i", len(response)) + response)


@contextmanager
def discarding_broker(walrusd: str) -> Iterator[str]:
    """Runs the listener, and yields its address."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(EOFError, ConnectionError):
                serve(self.request, broker.port("kafka"))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        port = server.server_address[1]
        with closing(Walrusd(walrusd, f"--kafka-advertise-port={port}")) as broker:
            threading.Thread(target=server.serve_forever).start()
            try:
                yield f"127.0.0.1:{port}"
            finally:
                server.shutdown()
