"""A client of the text protocol."""

import socket
import struct

from lib.waiting import PATIENCE_S


class TextClient:
    def __init__(self, address: str):
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self.stream = self.socket.makefile("rb")

    def __enter__(self) -> "TextClient":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def send(self, *commands: str | bytes) -> None:
        frames = [c.encode() if isinstance(c, str) else c for c in commands]
        self.socket.sendall(b"".join(struct.pack("<I", len(f)) + f for f in frames))

    def receive(self) -> bytes | None:
        """Returns the next reply, or None if the server has closed the connection."""
        try:
            head = self.stream.read(4)
            if len(head) < 4:
                return None
            (length,) = struct.unpack("<I", head)
            body = self.stream.read(length)
        except ConnectionError:
            return None
        return body if len(body) == length else None

    def ask(self, command: str | bytes) -> str:
        self.send(command)
        reply = self.receive()
        return "(closed)" if reply is None else reply.decode()


def ask_text(address: str, command: str) -> str:
    """Sends one command on a new connection and returns the reply."""
    with TextClient(address) as client:
        return client.ask(command)
