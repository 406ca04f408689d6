"""The protocol between nodes as bytes, for tests that play a node (walrus/net/peers/peer_frame.h)."""

import socket
import struct

MAGIC = 0x7270_7375_726C_6177
VERSION = 6
HELLO, WELCOME, REFUSAL, MESSAGE, PING, PONG, QUESTION, ANSWER = range(1, 9)
# Reasons of a refusal.
OTHER_VERSION, OTHER_CLUSTER, UNAUTHENTICATED = 1, 2, 9
# Kinds of an answer to who wants to join (walrus/cluster/member/joining/join_message.h).
MAKE_DISK = 3


def crc32c(data: bytes) -> int:
    crc = 0xFFFF_FFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F6_3B78 if crc & 1 else 0)
    return crc ^ 0xFFFF_FFFF


def frame(kind: int, payload: bytes) -> bytes:
    body = bytes([kind, 0]) + payload
    return struct.pack("<II", 4 + len(body), crc32c(body)) + body


def preamble(version: int = VERSION) -> bytes:
    return struct.pack("<QI", MAGIC, version)


def refusal(reason: int, version: int, cluster: int = 0, node: int = 0) -> bytes:
    return frame(REFUSAL, struct.pack("<BIQQ", reason, version, cluster, node))


def join_answer(kind: int, cluster: int) -> bytes:
    return frame(ANSWER, struct.pack("<BBBQII", 1, kind, 0, cluster, 0, 0))


def receive(stream) -> tuple[int, bytes] | None:
    """Kind and payload of the next frame; None: closed."""
    head = stream.read(4)
    if len(head) < 4:
        return None
    body = stream.read(struct.unpack("<I", head)[0])
    assert struct.unpack("<I", body[:4])[0] == crc32c(body[4:])
    return body[4], body[6:]


def ask(port: int, sent: bytes, patience_s: float) -> tuple[int, bytes] | None:
    """What the node with this peer port answers."""
    with socket.create_connection(("127.0.0.1", port), patience_s) as connection:
        connection.sendall(sent)
        with connection.makefile("rb") as stream:
            return receive(stream)


def demands_secret(port: int, claimed_id: int, patience_s: float) -> bool:
    """Returns whether a broker's greeting and a request to join are both rejected for no secret."""
    hello = frame(HELLO, preamble() + struct.pack("<QQQQH", 1, claimed_id, 1, 1, 0))
    rejection = (REFUSAL, struct.pack("<BIQQ", UNAUTHENTICATED, VERSION, 0, 0))
    return all(ask(port, sent, patience_s) == rejection
               for sent in (hello, frame(QUESTION, preamble() + b"join")))
