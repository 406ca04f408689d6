"""A small replicated log with selectable storage methods and defects, for verdict_table_test.py.

usage: test_log.py node VARIANT NAME HOST:PORT DATA
       test_log.py client HOST:PORT,... [NODES_THAT_A_READ_CAN_DO_WITHOUT]

The client of the only writer numbers the records, sends each to every node, and needs a majority.
A read merges the records of all nodes.  Most defects begin at a node's first restart.
"""

import ctypes
import json
import mmap
import os
import signal
import socket
import sys
import threading
from pathlib import Path
from typing import Any, TextIO

Message = dict[str, Any]
BLOCK_BYTES = 4096  # Each record fills one block, as O_DIRECT requires.
MAPPED_BYTES = 32 << 20
SYNC_LAG = 8  # "ack-before-sync" syncs a record when so many further records have arrived.
STALE_READS = 10


def sync_path(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def write_synced_byte(descriptor: int, offset: int) -> None:
    """Writes with RWF_DSYNC, which the module os lacks in the portable builds of Python."""
    rwf_dsync, byte = 2, ctypes.c_char(b"1")
    vector = (ctypes.c_size_t * 2)(ctypes.addressof(byte), 1)
    assert ctypes.CDLL(None).pwritev2(descriptor, vector, 1, ctypes.c_long(offset), rwf_dsync) == 1


class Storage:
    """Stores records in files named *.log.  Each start of the node uses new files."""

    def __init__(self, directory: Path, variant: str) -> None:
        self.directory, self.variant = directory, variant
        self.prefix = len(os.listdir(directory))
        self.count = 0
        flags = os.O_RDWR | os.O_CREAT | (os.O_DIRECT if variant.startswith("direct") else 0)
        self.files = [os.open(directory / f"{self.prefix}-{i}.log", flags)
                      for i in range(SYNC_LAG + 1 if variant == "ack-before-sync" else 1)]
        if variant.startswith(("mmap", "footer")):
            os.ftruncate(self.files[0], MAPPED_BYTES)
            os.fsync(self.files[0])
            self.mapping = mmap.mmap(self.files[0], MAPPED_BYTES)
        if variant != "no-directory-sync":
            sync_path(directory)

    def store(self, record: Message) -> None:
        block = mmap.mmap(-1, BLOCK_BYTES)
        block.write(json.dumps(record).encode())
        method, syncs = self.variant.split("-")[0], not self.variant.endswith("-unsynced")
        if method == "mmap":
            self.mapping.write(block)
            if syncs:
                self.mapping.flush(self.count * BLOCK_BYTES, BLOCK_BYTES)
        elif method == "footer":  # Syncs only the last block of the file, and not the record.
            os.write(self.files[0], block)
            footer = MAPPED_BYTES - BLOCK_BYTES
            if self.variant == "footer-msync":
                self.mapping[footer] = 1
                self.mapping.flush(footer, BLOCK_BYTES)
            else:
                write_synced_byte(self.files[0], footer)
        elif method in ("rename", "link", "symlink"):
            staged = self.directory / f"{self.prefix}-record-{self.count}.new"
            staged.write_bytes(block)
            if self.variant != "rename-before-sync":
                sync_path(staged)
            getattr(os, method)(staged, staged.with_suffix(".log"))
            if syncs:
                sync_path(self.directory)
        else:
            os.write(self.files[self.count % len(self.files)], block)
            if method == "syncfs":
                assert ctypes.CDLL(None).syncfs(self.files[0]) == 0
            elif syncs:
                os.fdatasync(self.files[(self.count + 1) % len(self.files)])
        self.count += 1


def recover(directory: Path) -> list[Message]:
    records = []
    for path in directory.glob("*.log"):
        with path.open("rb") as file:
            while text := file.read(BLOCK_BYTES).rstrip(b"\0"):
                records.append(json.loads(text))
    return sorted(records, key=lambda record: record["offset"])


class Node:
    def __init__(self, variant: str, name: str, data: Path) -> None:
        directory = Path.cwd() if variant.startswith("outside-data") else data
        self.trace = data / "trace" if variant == "outside-data-with-trace" else None
        directory /= "records"
        self.variant = variant
        self.defect = variant if directory.exists() else ""
        if self.defect == "dies-in-recovery" and name == "n1":
            sys.exit("cannot replay the log")
        if self.defect == "hangs-in-recovery" and name == "n1":
            signal.pause()
        if variant == "needs-its-data":  # Like a broker, it cannot rejoin with an empty disk.
            if Path("has-started").exists() and not self.defect:
                sys.exit("the node id is taken")
            Path("has-started").touch()
        if variant == "aborts-at-shutdown":
            signal.signal(signal.SIGTERM, lambda *_: os.abort())
        if variant == "ignores-sigterm":
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            signal.signal(signal.SIGINT, lambda *_: os._exit(0))
        if self.defect == "uses-attributes":
            os.setxattr(data, "user.recovered", b"1")
        if variant == "logs-boot-id":
            print("boot id", Path("/proc/sys/kernel/random/boot_id").read_text(), flush=True)
        if self.defect == "logs-fatal":
            print("FATAL: not accepting connections yet", flush=True)
        directory.mkdir(exist_ok=True)
        sync_path(directory.parent)
        self.records = recover(directory)
        self.storage = Storage(directory, variant)
        if self.defect == "deletes-recovered":  # The records are still served from memory.
            (directory / "0-0.log").unlink(missing_ok=True)
            sync_path(directory)
        if self.defect == "reopens-once" and self.storage.prefix > 1:
            sys.exit("invalid database")
        self.appends = self.reads = 0
        self.was_read = False
        self.lock = threading.Lock()

    def append(self, record: Message) -> Message:
        self.appends += 1
        if self.trace:
            with self.trace.open("a") as trace:
                trace.write("." * (len(record["value"]) // 3))
        if self.variant == "crashes" and not self.defect and self.appends == 5:
            os._exit(1)
        if (self.variant == "never-writes" or self.defect == "read-only"
                or self.defect == "mostly-rejects" and self.appends % 50 != 0
                or self.defect == "one-topic-read-only" and record["topic"].endswith("-1")):
            return {"ok": False, "error": "read-only", "rejected": True}
        if self.defect == "recovers-late" and self.appends < 200:
            return {"ok": False, "error": "no leader"}
        if self.variant == "forgets-consumed" and not self.defect and not self.was_read:
            self.records.append(record)
            return {"ok": False, "error": "timed out"}
        if self.defect == "stale" and self.appends > 1 and self.reads < STALE_READS:
            return {"ok": False, "error": "catching up"}  # The run waits for the stale reads.
        defect = self.defect if self.appends == 1 else ""
        if defect == "corrupts":
            record["value"] = record["value"][:80] + record["value"][80:].swapcase()
        for copy in range({"drops": 0, "duplicates": 2}.get(defect, 1)):
            self.records.append({**record, "offset": record["offset"] + copy})
            self.storage.store(self.records[-1])
        if defect == "stores-rejected":
            return {"ok": False, "error": "full", "rejected": True}
        return {"ok": True, "offset": record["offset"]}

    def read(self, request: Message) -> Message:
        self.reads += self.appends > 0
        if self.defect == "unreadable":
            return {"ok": False, "error": "bad index"}
        if self.defect == "stale" and self.reads < STALE_READS:
            return {"ok": True, "records": []}
        found = [record for record in self.records
                 if record["offset"] >= request["offset"] and record["topic"] == request["topic"]]
        self.was_read |= request["offset"] > 0 and self.appends > 0
        return {"ok": True, "records": found[:request["limit"]]}

    def serve(self, connection: socket.socket) -> None:
        for line in connection.makefile():
            request = json.loads(line)
            with self.lock:
                reply = self.read(request) if request["op"] == "read" else self.append(request)
            connection.sendall(json.dumps(reply).encode() + b"\n")


def endpoint(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


def run_node(variant: str, name: str, address: str, data: str) -> None:
    node = Node(variant, name, Path(data))
    listener = socket.create_server(endpoint(address))
    while True:
        threading.Thread(target=node.serve, args=listener.accept()[:1]).start()


class Client:
    def __init__(self, addresses: list[str], spare_nodes: int) -> None:
        self.spare_nodes = spare_nodes
        self.addresses = addresses
        self.streams: dict[str, TextIO] = {}

    def ask(self, address: str, request: Message) -> Message:
        try:
            stream = (self.streams.pop(address, None)
                      or socket.create_connection(endpoint(address)).makefile("rw"))
            stream.write(json.dumps(request) + "\n")
            stream.flush()
            reply: Message = json.loads(stream.readline())
        except (OSError, ValueError) as error:
            return {"ok": False, "error": str(error)}
        self.streams[address] = stream
        return reply

    def append(self, request: Message) -> Message:
        request["offset"] = 2 * request["id"]  # The gap leaves room for a duplicate.
        replies = [self.ask(address, request) for address in self.addresses]
        stored = [reply for reply in replies if reply["ok"]]
        if 2 * len(stored) > len(replies):
            return stored[0]
        if all(reply.get("rejected") for reply in replies):
            return replies[0]
        return {"ok": False, "error": "no majority"}

    def read(self, request: Message) -> Message:
        # Appends continue while the nodes are asked, so one round can have gaps.
        # The second round fills in the records up to the end that the first round saw.
        first = self.merge(request)
        second = first and self.merge(request)
        if first is None or second is None:
            return {"ok": False, "error": "a node did not serve the read"}
        offsets = sorted(offset for offset in second if offset <= max(first))
        return {"ok": True, "records": [second[offset] for offset in offsets[:request["limit"]]]}

    def merge(self, request: Message) -> dict[int, Message] | None:
        replies = [self.ask(address, request) for address in self.addresses]
        served = [reply for reply in replies if reply["ok"]]
        if len(served) < len(replies) - self.spare_nodes:
            return None
        return {record["offset"]: record for reply in served for record in reply["records"]}


def run_client(addresses: str, spare_nodes: str = "0") -> None:
    client = Client(addresses.split(","), int(spare_nodes))
    for line in sys.stdin:
        request = json.loads(line)
        handler = {"append": client.append, "read": client.read}.get(request["op"])
        reply = handler(request) if handler else {"ok": True, "node": "n1"}
        print(json.dumps({"id": request["id"], **reply}), flush=True)


if __name__ == "__main__":
    if sys.argv[1] == "node":
        run_node(*sys.argv[2:])
    else:
        run_client(*sys.argv[2:])
