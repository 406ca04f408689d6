"""Encodes and decodes Kafka's messages according to the schemas in the kafka-clients jar.

A message is a dict with the field names of the schema.  Error codes are decoded to their names.
"""

import io
import json
import re
import select
import socket
import struct
import zipfile
from pathlib import Path
from typing import Any, NamedTuple

Message = dict[str, Any]
NO_UUID = "0" * 32
CLIENT_ID = b"differential"
NUMBERS = {name: struct.Struct(">" + code) for name, code in dict(
    bool="?", int8="b", int16="h", uint16="H", int32="i", int64="q", float64="d").items()}


class Field(NamedTuple):
    """A field in one version of a message.  `members` is set if its type is a struct."""
    name: str
    type: str
    is_array: bool = False
    is_nullable: bool = False
    is_flexible: bool = False
    tag: int | None = None
    default: Any = None
    members: Any = None


def has_version(versions: str, version: int) -> bool:
    if versions == "none":
        return False
    first, _, last = versions.replace("+", "-32767").partition("-")
    return int(first) <= version <= int(last or first)


def default_of(spec: Message, members: list[Field] | None) -> Any:
    kind, text = spec["type"], str(spec.get("default", "")).lower()
    if text == "null":
        return None
    if kind.startswith("[]"):
        return []
    if members is not None:
        return {member.name: member.default for member in members}
    if kind in NUMBERS:
        return text == "true" if kind == "bool" else int(text or "0", 0)
    return {"string": text, "uuid": NO_UUID}.get(kind, b"")


def resolve(spec: Message, schema: Message, version: int) -> Field:
    kind = spec["type"].removeprefix("[]")
    common = {shared["name"]: shared["fields"] for shared in schema.get("commonStructs", [])}
    specs = spec.get("fields", common.get(kind))
    members = specs and [resolve(member, schema, version) for member in specs
                         if has_version(member["versions"], version)]
    is_tagged = has_version(spec.get("taggedVersions", "none"), version)
    return Field(spec["name"], kind, kind != spec["type"],
                 has_version(spec.get("nullableVersions", "none"), version),
                 has_version(schema["flexibleVersions"], version),
                 int(spec["tag"]) if is_tagged else None, default_of(spec, members), members)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def read_varint(data: io.BytesIO) -> int:
    byte = data.read(1)[0]
    return byte if byte < 128 else byte & 127 | read_varint(data) << 7


def length_format(field: Field, is_array: bool) -> struct.Struct:
    return NUMBERS["int16" if field.type == "string" and not is_array else "int32"]


def write(field: Field, value: Any, is_array: bool) -> bytes:
    """Encodes a value.  Tagged fields, and fields of other versions, are left out."""
    if not is_array:
        if field.type in NUMBERS:
            return NUMBERS[field.type].pack(value)
        if field.type == "uuid":
            return bytes.fromhex(value)
        if field.members is not None:
            if value is None:
                return b"\xff"
            body = b"".join([write(member, value.get(member.name, member.default), member.is_array)
                             for member in field.members if member.tag is None])
            is_optional = field.is_nullable and not field.is_array
            return b"\1" * is_optional + body + b"\0" * field.is_flexible
    if isinstance(value, str):
        value = value.encode()
    size = -1 if value is None and field.is_nullable else len(value or "")
    head = varint(size + 1) if field.is_flexible else length_format(field, is_array).pack(size)
    if is_array:
        value = b"".join([write(field, item, False) for item in value or []])
    return head + (value or b"")


class Protocol:
    def __init__(self, jar: Path, error_names: dict[int, str]) -> None:
        self.error_names = error_names
        self.layouts: dict[tuple[str, int], Field] = {}
        with zipfile.ZipFile(jar) as archive:
            texts = [archive.read(name).decode() for name in archive.namelist()
                     if re.fullmatch(r"common/message/\w+\.json", name)]
        schemas = [json.loads(re.sub(r"(?m)^\s*//.*", "", text), strict=False) for text in texts]
        self.schemas = {schema["name"]: schema for schema in schemas}
        self.api_names = {schema["apiKey"]: schema["name"].removesuffix("Request")
                          for schema in schemas if schema["type"] == "request"}

    def layout(self, name: str, version: int) -> Field:
        if (name, version) not in self.layouts:
            self.layouts[name, version] = resolve(self.schemas[name], self.schemas[name], version)
        return self.layouts[name, version]

    def encode(self, name: str, version: int, message: Message) -> bytes:
        return write(self.layout(name, version), message, False)

    def decode(self, name: str, version: int, encoded: bytes) -> Message:
        """Raises ValueError if the bytes do not follow the schema."""
        data = io.BytesIO(encoded)
        try:
            message = self.read_struct(self.layout(name, version), data)
        except (IndexError, struct.error) as error:
            raise ValueError(f"{name} version {version} is truncated") from error
        if data.read():
            raise ValueError(f"{name} version {version} has trailing bytes")
        return message

    def read(self, field: Field, data: io.BytesIO, is_array: bool) -> Any:
        if not is_array:
            if number := NUMBERS.get(field.type):
                value = number.unpack(data.read(number.size))[0]
                return self.error_names[value] if field.name.endswith("ErrorCode") else value
            if field.type == "uuid":
                return data.read(16).hex()
            if field.members is not None:
                is_null = field.is_nullable and not field.is_array and data.read(1) == b"\xff"
                return None if is_null else self.read_struct(field, data)
        if field.is_flexible:
            size = read_varint(data) - 1
        else:
            length = length_format(field, is_array)
            size = length.unpack(data.read(length.size))[0]
        if size < 0:
            if not field.is_nullable:
                raise ValueError(f"the field {field.name} must not be null")
            return None
        if is_array:
            return [self.read(field, data, False) for _ in range(size)]
        return data.read(size).decode() if field.type == "string" else data.read(size)

    def read_struct(self, field: Field, data: io.BytesIO) -> Message:
        message = {member.name: self.read(member, data, member.is_array) if member.tag is None
                   else member.default for member in field.members}
        for _ in range(read_varint(data) if field.is_flexible else 0):
            tag, value = read_varint(data), io.BytesIO(data.read(read_varint(data)))
            for member in field.members:
                if member.tag == tag:
                    message[member.name] = self.read(member, value, member.is_array)
        return message


class Connection:
    """A connection to a broker on this host, with at most one request in flight."""

    def __init__(self, protocol: Protocol, port: int) -> None:
        self.protocol = protocol
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=40)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def send(self, api: str, version: int, request: Message) -> None:
        name = api + "Request"
        key = self.protocol.schemas[name]["apiKey"]
        frame = (struct.pack(">hhih", key, version, 0, len(CLIENT_ID)) + CLIENT_ID
                 + b"\0" * self.protocol.layout(name, version).is_flexible
                 + self.protocol.encode(name, version, request))
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def has_response(self) -> bool:
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        return bool(poll.poll(0))

    def receive(self, api: str, version: int) -> Message:
        frame = self.input.read(int.from_bytes(self.input.read(4), "big"))
        if not frame:
            raise ConnectionError(f"the broker closed the connection after {api} version {version}")
        name = api + "Response"
        has_tags = api != "ApiVersions" and self.protocol.layout(name, version).is_flexible
        return self.protocol.decode(name, version, frame[4 + has_tags:])

    def close(self) -> None:
        self.input.close()
        self.socket.close()
