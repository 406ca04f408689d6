"""A client of beanstalkd for walrus-harness.  See harness/docs/drivers.md for the protocol.

usage: beanstalkd_client.py HOST:PORT

A topic is a tube, and the receipt of a record is its job id.
"""

import base64
import json
import socket
import sys
from typing import Any

Message = dict[str, Any]


class Tube:
    """A connection to one tube.  Closing it releases the job that it has reserved."""

    def __init__(self, name: str) -> None:
        host, port = sys.argv[1].split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=5)
        self.responses = self.socket.makefile("rb")
        self.call(f"use {name}".encode(), "USING")
        self.call(f"watch {name}".encode(), "WATCHING")
        self.call(b"ignore default", "WATCHING")

    def call(self, command: bytes, *expected: str) -> list[str]:
        self.socket.sendall(command + b"\r\n")
        status, *words = self.responses.readline().decode().split() or ["disconnected"]
        if status not in expected:
            raise OSError(status)
        return words

    def handle(self, request: Message) -> Message:
        if request["op"] == "append":
            value = base64.b64decode(request["value"])
            self.call(b"put 0 0 600 %d\r\n%b" % (len(value), value), "INSERTED")
        elif request["op"] == "ack":
            self.call(f"delete {request['receipt']}".encode(), "DELETED")
        elif job := self.call(b"reserve-with-timeout 0", "RESERVED", "TIMED_OUT"):
            body = self.responses.read(int(job[1]) + 2)
            if len(body) < int(job[1]) + 2:
                raise OSError("disconnected")
            return {"receipt": job[0], "value": base64.b64encode(body[:-2]).decode()}
        return {}


tubes: dict[str, Tube] = {}
for line in sys.stdin:
    message = json.loads(line)
    reply = {"id": message["id"], "ok": True}
    try:
        if message["op"] in ("append", "receive", "ack"):
            if message["topic"] not in tubes:
                tubes[message["topic"]] = Tube(message["topic"])
            reply.update(tubes[message["topic"]].handle(message))
    except OSError as error:
        tubes.clear()
        reply.update(ok=False, error=str(error))
    print(json.dumps(reply), flush=True)
