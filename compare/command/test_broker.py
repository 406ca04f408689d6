"""A Kafka broker that breaks one promise, for broker_verdicts_test.py.

usage: test_broker.py DEFECT PORT BROKER_PORT WALRUSD [ARGUMENT...]

It is a proxy that changes the requests to a walrusd.  It offers only request versions without
tagged fields for the requests that it changes.
"""

import contextlib
import socket
import socketserver
import struct
import subprocess
import sys

DEFECT, PORT, BROKER_PORT = sys.argv[1:4]
PRODUCE, OFFSET_COMMIT, API_VERSIONS = 0, 8, 18
MAX_VERSION = 7
# Positions in a record batch.
CRC, ATTRIBUTES, FIRST_TIME, MAX_TIME, SEQUENCE, COUNT, RECORDS = 17, 21, 27, 35, 53, 57, 61


def crc32c(data: bytearray) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def number(data: bytearray, at: int, size: int) -> int:
    return int.from_bytes(data[at:at + size], "big", signed=True)


def add(data: bytearray, at: int, size: int, amount: int) -> None:
    data[at:at + size] = (number(data, at, size) + amount).to_bytes(size, "big", signed=True)


def after_strings(data: bytearray, at: int, count: int = 1) -> int:
    for _ in range(count):
        at += 2 + max(0, number(data, at, 2))
    return at


def receive(peer: socket.socket) -> bytearray:
    size, = struct.unpack(">i", peer.recv(4, socket.MSG_WAITALL))
    return bytearray(peer.recv(size, socket.MSG_WAITALL))


def send(peer: socket.socket, message: bytearray) -> None:
    peer.sendall(struct.pack(">i", len(message)) + message)


class Connection(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        handlers = {PRODUCE: self.produce, OFFSET_COMMIT: self.commit, API_VERSIONS: self.versions}
        with (contextlib.suppress(OSError, struct.error),
              socket.create_connection(("127.0.0.1", int(BROKER_PORT))) as self.broker):
            while request := receive(self.request):
                send(self.request, handlers.get(number(request, 0, 2), self.forward)(request))

    def forward(self, request: bytearray) -> bytearray:
        send(self.broker, request)
        return receive(self.broker)

    def versions(self, request: bytearray) -> bytearray:
        response = self.forward(request)
        for at in range(7, 7 * response[6], 7):
            if number(response, at, 2) in (PRODUCE, OFFSET_COMMIT):
                struct.pack_into(">h", response, at + 4, MAX_VERSION)
        return response

    def commit(self, request: bytearray) -> bytearray:
        generation = after_strings(request, 8, 2)
        topic = after_strings(request, generation + 4, 2) + 4
        first_offset = after_strings(request, topic) + 8
        add(request, first_offset, 8, {"lowers-commits": -1, "raises-commits": 1}.get(DEFECT, 0))
        return self.forward(request)

    def produce(self, request: bytearray) -> bytearray:
        topics = after_strings(request, 8, 2) + 6
        partition = after_strings(request, topics + 4) + 4
        is_output = request[:partition - 4].endswith(b"1")
        head, batch = request[:partition + 8], request[partition + 8:]
        if DEFECT == "changes-keys":
            batch[RECORDS:] = batch[RECORDS:].replace(b"bench-", b"other-")
        elif DEFECT == "renames-headers":
            batch[RECORDS:] = batch[RECORDS:].replace(b"walrus", b"WALRUS")
        elif DEFECT == "shifts-timestamps":
            add(batch, FIRST_TIME, 8, 1)
            add(batch, MAX_TIME, 8, 1)
        elif DEFECT == "swaps-partitions":
            head[partition + 3] ^= 1
        elif DEFECT == "drops-output" and is_output:
            return request[4:8] + request[topics:partition + 4] + bytes(30)  # No error, offset 0.
        elif DEFECT == "repeats-output" and is_output:
            add(batch, SEQUENCE, 4, number(batch, SEQUENCE, 4))
            self.store(head, batch)
            add(batch, SEQUENCE, 4, number(batch, COUNT, 4))
        else:
            return self.forward(request)
        return self.store(head, batch)

    def store(self, head: bytearray, batch: bytearray) -> bytearray:
        struct.pack_into(">I", batch, CRC, crc32c(batch[ATTRIBUTES:]))
        return self.forward(head + batch)


class Proxy(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    request_queue_size = 128


if __name__ == "__main__":
    proxy = Proxy(("127.0.0.1", int(PORT)), Connection)
    subprocess.Popen([*sys.argv[4:], "--kafka-port", BROKER_PORT, "--kafka-advertise-port", PORT])
    proxy.serve_forever()
