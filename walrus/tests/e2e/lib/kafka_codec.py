"""Encodes and decodes Kafka's messages according to Kafka's own schemas.

A message is a dict with the field names of the schema.  Nothing is shared with the broker's codec.
"""

import io
import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

Message = dict[str, Any]
NO_UUID = "0" * 32
CLIENT_ID = b"wire"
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


def frame(api_key: int, version: int, body: bytes) -> bytes:
    """Puts the size and a request header without tagged fields before any bytes."""
    header = struct.pack(">hhih", api_key, version, 1, len(CLIENT_ID)) + CLIENT_ID
    return struct.pack(">i", len(header) + len(body)) + header + body


def values_of(value: Any, suffix: str) -> Iterator[Any]:
    """Yields the values of all fields, at any depth, whose names end with `suffix`."""
    if isinstance(value, list):
        for item in value:
            yield from values_of(item, suffix)
    elif isinstance(value, dict):
        for name, inner in value.items():
            if name.endswith(suffix):
                yield inner
            elif isinstance(inner, list):
                yield from values_of(inner, suffix)


class Protocol:
    """If `is_strict`, a field that the version does not have is an error instead of being skipped.
    If `error_names` is given, error codes are decoded to these names."""

    def __init__(self, schemas: list[Message], error_names: dict[int, str] | None = None,
                 is_strict: bool = True) -> None:
        self.error_names, self.is_strict = error_names, is_strict
        self.layouts: dict[tuple[str, int], Field] = {}
        self.schemas = {schema["name"]: schema for schema in schemas}
        self.api_names = {schema["apiKey"]: schema["name"].removesuffix("Request")
                          for schema in schemas if schema["type"] == "request"}

    def layout(self, name: str, version: int) -> Field:
        if name not in self.schemas:
            raise KeyError(f"{name} has no schema; run walrus/tests/e2e/lib/kafka_schemas.py")
        if (name, version) not in self.layouts:
            self.layouts[name, version] = resolve(self.schemas[name], self.schemas[name], version)
        return self.layouts[name, version]

    def encode(self, name: str, version: int, message: Message) -> bytes:
        return self.write(self.layout(name, version), message, False)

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

    def request(self, api: str, version: int, message: Message) -> bytes:
        """Returns a whole frame."""
        name = api + "Request"
        body = b"\0" * self.layout(name, version).is_flexible + self.encode(name, version, message)
        return frame(self.schemas[name]["apiKey"], version, body)

    def response(self, api: str, version: int, encoded: bytes) -> Message:
        """Decodes the bytes that follow the correlation id."""
        name = api + "Response"
        has_tags = api != "ApiVersions" and self.layout(name, version).is_flexible
        return self.decode(name, version, encoded[has_tags:])

    def write(self, field: Field, value: Any, is_array: bool) -> bytes:
        """Encodes a value.  Tagged fields are left out."""
        if not is_array:
            if field.type in NUMBERS:
                return NUMBERS[field.type].pack(value)
            if field.type == "uuid":
                return bytes.fromhex(value)
            if field.members is not None:
                return b"\xff" if value is None else self.write_struct(field, value)
        if isinstance(value, str):
            value = value.encode()
        size = -1 if value is None and field.is_nullable else len(value or "")
        head = varint(size + 1) if field.is_flexible else length_format(field, is_array).pack(size)
        if is_array:
            value = b"".join([self.write(field, item, False) for item in value or []])
        return head + (value or b"")

    def write_struct(self, field: Field, value: Message) -> bytes:
        members = [member for member in field.members if member.tag is None]
        if self.is_strict and (unknown := value.keys() - {member.name for member in members}):
            raise KeyError(f"this version of {field.name} cannot be sent with {sorted(unknown)}")
        body = b"".join([self.write(member, value.get(member.name, member.default), member.is_array)
                         for member in members])
        is_optional = field.is_nullable and not field.is_array
        return b"\1" * is_optional + body + b"\0" * field.is_flexible

    def read(self, field: Field, data: io.BytesIO, is_array: bool) -> Any:
        if not is_array:
            if number := NUMBERS.get(field.type):
                value = number.unpack(data.read(number.size))[0]
                names = field.name.endswith("ErrorCode") and self.error_names
                return names[value] if names else value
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
        if len(raw := data.read(size)) < size:
            raise ValueError(f"the field {field.name} is truncated")
        return raw.decode(errors="backslashreplace") if field.type == "string" else raw

    def read_struct(self, field: Field, data: io.BytesIO) -> Message:
        message = {member.name: self.read(member, data, member.is_array) if member.tag is None
                   else member.default for member in field.members}
        for _ in range(read_varint(data) if field.is_flexible else 0):
            tag, value = read_varint(data), io.BytesIO(data.read(read_varint(data)))
            if member := next((member for member in field.members if member.tag == tag), None):
                message[member.name] = self.read(member, value, member.is_array)
            elif self.is_strict:
                raise ValueError(f"this version of {field.name} has no field with the tag {tag}")
        return message
