"""A library adapter for a log with selectable defects.  Usage: test_store.py DATA [DEFECT...]"""

import glob
import json
import mmap
import os
import signal
import sys
import zlib

DEFECTS = sys.argv[2:]
os.chdir(sys.argv[1])


def sync_directory() -> None:
    if "no-directory-sync" not in DEFECTS:
        os.fsync(os.open(".", os.O_RDONLY))


def replace(name: str, content: bytes, in_place: bool) -> None:
    with open(name if in_place else "next", "xb" if "exclusive" in DEFECTS else "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file)
    if not in_place:
        os.rename("next", name)
    sync_directory()


class Log:
    """Stores each value as a line with a checksum.  Any error ends the process."""

    def __init__(self) -> None:
        if os.path.exists("epoch") and os.path.getsize("epoch") == 0:
            if "hang" in DEFECTS:
                signal.pause()
            sys.exit("<epoch> is empty")
        if "exclusive" in DEFECTS:
            replace("epoch", b"1", in_place=False)
        with open("log", "a+b") as file:
            file.seek(0)
            content = file.read().rstrip(b"\0")
        self.values: list[str] = []
        self.end = 0
        for line in content.splitlines(keepends=True):
            if "no-checksum" in DEFECTS and line.endswith(b"\n"):
                line = line.replace(b"\0", b"A")
            elif line[:8] != b"%08x" % zlib.crc32(line[8:]):
                if "no-repair" in DEFECTS:
                    sys.exit("bad checksum")
                replace("log", content[:self.end], "repair-in-place" in DEFECTS)
                break
            self.values.append(line[8:-1].decode())
            self.end += len(line)
        if "counted" in DEFECTS and len(self.values) < len(glob.glob("record-*")):
            sys.exit("records are missing")
        self.file = os.open("log", os.O_RDWR)
        self.mapping = None
        if "mapped" in DEFECTS:
            os.ftruncate(self.file, 1 << 18)
            self.mapping = mmap.mmap(self.file, 0)
        sync_directory()

    def append(self, value: str) -> None:
        line = value.encode() + b"\n"
        line = b"%08x" % zlib.crc32(line) + line
        if self.mapping:
            self.mapping[self.end:self.end + len(line)] = line
        elif os.pwrite(self.file, line, self.end) < len(line) and "unchecked" not in DEFECTS:
            sys.exit("short write")
        try:
            if self.mapping:
                self.mapping.flush(0, 4096 if "short-msync" in DEFECTS else self.end + len(line))
            elif "no-sync" not in DEFECTS:
                os.fdatasync(self.file)
        except OSError:
            if "unchecked" not in DEFECTS:
                raise
        self.end += len(line)
        self.values.append(value)
        if "counted" in DEFECTS:
            replace(f"record-{len(self.values)}", b"", in_place=True)
        if len(self.values) == 7 and "epoch-in-place" in DEFECTS:
            replace("epoch", b"1", in_place=True)


def stall_once(counter_path: str) -> None:
    """Hangs at the eighth start with an empty directory, as on a busy host."""
    if not os.path.exists("log"):
        with open(counter_path, "ab", buffering=0) as counter:
            counter.write(b".")
            if counter.tell() == 8:
                signal.pause()


if "stall-once" in DEFECTS:
    stall_once(DEFECTS[-1])
log = Log()
for request in map(json.loads, sys.stdin):
    reply = {"id": request["id"], "ok": True}
    if request["op"] == "append":
        log.append(request["value"])
    elif request["op"] == "read":
        offsets = range(request["offset"], len(log.values))[:request["limit"]]
        reply["records"] = [{"offset": offset, "value": log.values[offset]} for offset in offsets]
    print(json.dumps(reply), flush=True)
