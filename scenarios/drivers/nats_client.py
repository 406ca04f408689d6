"""A client of NATS JetStream for walrus-harness.  See harness/docs/drivers.md for the protocol.

usage: nats_client.py HOST:PORT,...

A topic is a stream with one subject of the same name, and offsets are its sequence numbers.  Debian
has no NATS library for Python, so this program speaks NATS's request and reply protocol itself.
"""

import base64
import itertools
import json
import socket
import sys
import uuid
from typing import Any, BinaryIO

Message = dict[str, Any]
NOT_FOUND = (10037, 10059)  # The codes for a missing message and for a missing stream.
NODES = itertools.cycle(sys.argv[1].split(","))
connection: tuple[socket.socket, BinaryIO, str] | None = None


def exchange(subject: str, payload: bytes) -> bytes:
    """Sends a request and returns the reply.  After an error, the next call uses the next node."""
    global connection
    if connection is None:
        host, port = next(NODES).split(":")
        link = socket.create_connection((host, int(port)), timeout=1)
        inbox = f"_INBOX.{uuid.uuid4().hex}"
        link.sendall(f'CONNECT {{"verbose":false}}\r\nSUB {inbox} 1\r\n'.encode())
        connection = (link, link.makefile("rb"), inbox)
    (link, replies, inbox), connection = connection, None
    link.sendall(f"PUB {subject} {inbox} {len(payload)}\r\n".encode() + payload + b"\r\n")
    while not (line := replies.readline()).startswith(b"MSG"):
        if not line:
            raise ConnectionError("the server closed the connection")
        if line.startswith(b"PING"):
            link.sendall(b"PONG\r\n")
    body = replies.read(int(line.split()[-1]) + 2)
    connection = (link, replies, inbox)
    return body


def call(subject: str, payload: bytes | Message = b"") -> Message:
    """Returns JetStream's reply, or an empty one if it has no such message or stream."""
    data = payload if isinstance(payload, bytes) else json.dumps(payload).encode()
    reply: Message = json.loads(exchange(subject, data))
    if "error" in reply and reply["error"].get("err_code") not in NOT_FOUND:
        raise OSError(reply["error"]["description"])
    return {} if "error" in reply else reply


def read(topic: str, offset: int, limit: int) -> list[Message]:
    records: list[Message] = []
    while len(records) < limit:
        found = call(f"$JS.API.STREAM.MSG.GET.{topic}", {"seq": offset, "next_by_subj": topic})
        if not found:
            break
        records.append({"offset": found["message"]["seq"], "value": found["message"]["data"]})
        offset = found["message"]["seq"] + 1
    return records


def handle(request: Message) -> Message:
    operation, topic = request["op"], request.get("topic", "")
    if operation == "append":
        return {"offset": call(topic, base64.b64decode(request["value"]))["seq"]}
    if operation == "read":
        return {"records": read(topic, request["offset"], request["limit"])}
    if operation == "leader":
        return {"node": call(f"$JS.API.STREAM.INFO.{topic}")["cluster"]["leader"]}
    if operation == "create":
        call(f"$JS.API.STREAM.CREATE.{topic}",
             {"name": topic, "storage": "file", "num_replicas": request["nodes"]})
    if operation == "delete":
        call(f"$JS.API.STREAM.DELETE.{topic}")
    return {}


for text in sys.stdin:
    message = json.loads(text)
    try:
        answer: Message = {"ok": True, **handle(message)}
    except (OSError, KeyError, ValueError) as error:
        answer = {"ok": False, "error": repr(error)}
    print(json.dumps({"id": message["id"], **answer}), flush=True)
