"""A client of Redis Streams for walrus-harness.  See harness/docs/drivers.md for the protocol.

usage: redis_client.py HOST:PORT
       redis_client.py SENTINELS --sentinel SERVERS [--wait]

A topic is a stream, and the entry with the id 0-N has the offset N.  With --wait, an append is
acknowledged only when a replica has it too.
"""

import base64
import json
import sys
from typing import Any

import redis  # type: ignore[import-not-found]

Message = dict[str, Any]
TIMEOUTS = {"socket_timeout": 2, "socket_connect_timeout": 2}


def endpoints(addresses: str) -> list[tuple[str, int]]:
    return [(host, int(port)) for host, port in (a.split(":") for a in addresses.split(","))]


NODES = endpoints(sys.argv[1])
SERVERS = endpoints(sys.argv[3]) if "--sentinel" in sys.argv else NODES
SENTINEL: Any = None
if "--sentinel" in sys.argv:
    SENTINEL = redis.Sentinel(NODES, **TIMEOUTS)
PRIMARY = SENTINEL.master_for("primary") if SENTINEL else redis.Redis(*NODES[0], **TIMEOUTS)


def form_cluster() -> None:
    """Makes the other servers replicas of the first one, and fails until Sentinel knows all."""
    for server in SERVERS[1:]:
        redis.Redis(*server, **TIMEOUTS).replicaof(*SERVERS[0])
    for node in NODES:
        sentinel = redis.Redis(*node, **TIMEOUTS)
        state = sentinel.sentinel_master("primary")
        links = [each.get("master-link-status") for each in sentinel.sentinel_slaves("primary")]
        if min(state["num-other-sentinels"], links.count("ok")) < len(SERVERS) - 1:
            raise RuntimeError("the Sentinels have not discovered all nodes yet")


def append(topic: str, value: bytes) -> int:
    commands = PRIMARY.pipeline(transaction=False).xadd(topic, {"v": value}, id="0-*")
    if "--wait" in sys.argv:
        commands.wait(1, 200)
    entry, *replicas = commands.execute()
    if replicas == [0]:
        raise RuntimeError("no replica has the record")
    return int(entry.split(b"-")[1])


def handle(request: Message) -> Message:
    operation, topic = request["op"], request.get("topic", "")
    if operation == "append":
        return {"offset": append(topic, base64.b64decode(request["value"]))}
    if operation == "read":
        entries = PRIMARY.xrange(topic, f"0-{request['offset']}", "+", request["limit"])
        return {"records": [{"offset": int(entry.split(b"-")[1]),
                             "value": base64.b64encode(fields[b"v"]).decode()}
                            for entry, fields in entries]}
    if operation == "leader" and SENTINEL:
        return {"node": f"n{SERVERS.index(SENTINEL.discover_master('primary')) + 1}"}
    if operation == "create" and SENTINEL:
        form_cluster()
    if operation == "delete":
        PRIMARY.delete(topic)
    return {}  # This answers "ping", and the first append creates a stream.


for line in sys.stdin:
    message = json.loads(line)
    try:
        reply: Message = {"ok": True, **handle(message)}
    except (redis.RedisError, RuntimeError) as error:
        reply = {"ok": False, "error": str(error)}
    print(json.dumps({"id": message["id"], **reply}), flush=True)
