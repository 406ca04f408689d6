"""Three processes that do the least for three copies: receive, send on, write, count to two.

They check nothing, keep no order of their own and cannot read.  All but produce requests go to a
real server, which tells clients the port of the first.
"""

import contextlib
import mmap
import multiprocessing
import os
import queue
import socket
import struct
import threading
from collections.abc import Callable
from pathlib import Path

import e2e_path  # noqa: F401
from lib.kafka_wire import PRODUCE, Answer, Wire, text

BLOCK = 4096
BUFFERS = 32  # So far the disk may be behind.
FILE_BYTES = 1 << 30


def receive(line: socket.socket, into: memoryview) -> int:
    """A frame with its length; 0: the other side has left."""
    if line.recv_into(into[:4], 4, socket.MSG_WAITALL) < 4:
        return 0
    size = int.from_bytes(into[:4], "big")
    return 4 + line.recv_into(into[4:], size, socket.MSG_WAITALL)


class Copy:
    """A file that a thread of its own writes past the page cache."""

    def __init__(self, path: Path, synced: bool):
        flags = os.O_WRONLY | os.O_CREAT | os.O_DIRECT | (os.O_DSYNC if synced else 0)
        self.file, self.synced = os.open(path, flags), synced
        os.posix_fallocate(self.file, 0, FILE_BYTES)
        self.free: queue.LifoQueue[memoryview] = queue.LifoQueue()
        self.full: queue.SimpleQueue[tuple[memoryview, int, Callable[[], object]]]
        self.full = queue.SimpleQueue()
        for _ in range(BUFFERS):
            self.free.put(memoryview(mmap.mmap(-1, 2 << 20)))
        threading.Thread(target=self.write_all, daemon=True).start()

    def store(self, buffer: memoryview, size: int, stored: Callable[[], object]) -> None:
        self.full.put((buffer, size, stored))
        if not self.synced:
            stored()

    def write_all(self) -> None:
        while True:
            buffer, size, stored = self.full.get()
            os.write(self.file, buffer[:size + -size % BLOCK])
            if self.synced:
                stored()
            self.free.put(buffer)


def follow(door: socket.socket, path: Path, synced: bool) -> None:
    copy, line = Copy(path, synced), door.accept()[0]
    line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while size := receive(line, buffer := copy.free.get()):
        copy.store(buffer, size, lambda: line.send(b"!"))


def acknowledgement(frame: memoryview) -> bytes:
    """Of a produce request of version 7 for one partition."""
    fields = Answer(bytes(frame[8:300]))
    correlation = fields.take("i")
    fields.text(), fields.text(), fields.take("h"), fields.take("i"), fields.take("i")
    body = struct.pack(">ii", correlation, 1) + text(fields.text() or "")
    body += struct.pack(">iihqqqi", 1, 0, 0, -1, -1, 0, 0)
    return struct.pack(">i", len(body)) + body


class Leader:
    def __init__(self, server: str, followers: list[tuple[str, int]], copy: Copy):
        self.server, self.copy = server, copy
        self.lines = [socket.create_connection(address) for address in followers]
        self.stored = [0] * 3
        self.sent = 0
        self.changed = threading.Condition()
        for number, line in enumerate(self.lines, 1):
            line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.listen, args=(number, line), daemon=True).start()

    def count(self, number: int, more: int) -> None:
        with self.changed:
            self.stored[number] += more
            self.changed.notify()

    def listen(self, number: int, line: socket.socket) -> None:
        with contextlib.suppress(ConnectionError):
            while answers := line.recv(100):
                self.count(number, len(answers))

    def replicate(self, buffer: memoryview, size: int) -> None:
        self.sent += 1
        self.copy.store(buffer, size, lambda: self.count(0, 1))
        for line in self.lines:
            line.sendall(buffer[:size])
        with self.changed:
            self.changed.wait_for(lambda: sorted(self.stored)[1] == self.sent)

    def serve(self, client: socket.socket) -> None:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with client, Wire(self.server) as server:
            while size := receive(client, buffer := self.copy.free.get()):
                if int.from_bytes(buffer[4:6], "big") == PRODUCE:
                    answer = acknowledgement(buffer)
                    self.replicate(buffer, size)
                else:
                    server.send(bytes(buffer[:size]))
                    body = bytes(buffer[8:12]) + (server.receive() or b"")
                    answer = struct.pack(">i", len(body)) + body
                    self.copy.free.put(buffer)
                client.sendall(answer)


def lead(door: socket.socket, server: str, followers: list[tuple[str, int]], path: Path,
         synced: bool) -> None:
    leader = Leader(server, followers, Copy(path, synced))
    while True:
        threading.Thread(target=leader.serve, args=(door.accept()[0],), daemon=True).start()


def start(door: socket.socket, server: str, directory: Path,
          synced: bool) -> list[multiprocessing.Process]:
    """For one producer at a time, and FILE_BYTES."""
    doors = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
    followers = [each.getsockname() for each in doors]
    processes = [multiprocessing.Process(target=follow, args=(each, directory / str(n), synced))
                 for n, each in enumerate(doors)]
    processes.append(multiprocessing.Process(
        target=lead, args=(door, server, followers, directory / "leader", synced)))
    for process in processes:
        process.start()
    for each in doors:
        each.close()
    return processes
