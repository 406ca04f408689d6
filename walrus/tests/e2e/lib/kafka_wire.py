"""The least of Kafka's protocol that a test needs in order to get it wrong on purpose."""

import socket
import struct

PATIENCE_S = 60
PRODUCE, FETCH, METADATA, API_VERSIONS, CREATE_TOPICS = 0, 1, 3, 18, 19


def crc32c_table() -> list[int]:
    table = []
    for value in range(256):
        for _ in range(8):
            value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
        table.append(value)
    return table


CRC32C = crc32c_table()


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ CRC32C[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def text(value: str | bytes) -> bytes:
    data = value if isinstance(value, bytes) else value.encode()
    return struct.pack(">h", len(data)) + data


def varint(number: int) -> bytes:
    number = number << 1 ^ number >> 63
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)


def batch(value: bytes, key: bytes | None = None) -> bytes:
    """A record batch v2 of one record."""
    key_field = varint(-1) if key is None else varint(len(key)) + key
    record = b"\0" + varint(0) + varint(0) + key_field + varint(len(value)) + value + varint(0)
    record = varint(len(record)) + record
    checked = struct.pack(">hiqqqhii", 0, 0, 1_000, 1_000, -1, -1, -1, 1) + record
    body = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return struct.pack(">qi", 0, len(body)) + body


def produce(topic: str | bytes, records: bytes, acks: int = -1) -> bytes:
    return (struct.pack(">hhii", -1, acks, 30_000, 1) + text(topic) +
            struct.pack(">iii", 1, 0, len(records)) + records)


def fetch(topic: str, offset: int, max_bytes: int = 1 << 20, partition: int = 0) -> bytes:
    return (struct.pack(">iiiibi", -1, 100, 1, 50 << 20, 0, 1) + text(topic) +
            struct.pack(">iiqi", 1, partition, offset, max_bytes))


def metadata(topic: str | bytes, may_create: bool = True) -> bytes:
    return struct.pack(">i", 1) + text(topic) + struct.pack(">?", may_create)


def request(api: int, version: int, body: bytes, correlation: int = 1) -> bytes:
    frame = struct.pack(">hhi", api, version, correlation) + text("wire") + body
    return struct.pack(">i", len(frame)) + frame


class Answer:
    """Reads a response from front to back."""

    def __init__(self, data: bytes):
        self.data, self.at = data, 0

    def take(self, layout: str) -> int:
        """One number; `layout` is struct's, "h" for 16 bits."""
        (value,) = struct.unpack_from(">" + layout, self.data, self.at)
        self.at += struct.calcsize(">" + layout)
        return value

    def text(self) -> str | None:
        size = self.take("h")
        if size < 0:
            return None
        self.at += size
        return self.data[self.at - size:self.at].decode()

    def list(self, read) -> list:
        return [read() for _ in range(self.take("i"))]


class Wire:
    """A connection to a Kafka port."""

    def __init__(self, address: str):
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self.stream = self.socket.makefile("rb")

    def __enter__(self) -> "Wire":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def receive(self) -> bytes | None:
        """One response without its length and correlation; None: the server has closed."""
        try:
            head = self.stream.read(4)
            body = self.stream.read(struct.unpack(">i", head)[0]) if len(head) == 4 else b""
        except ConnectionError:
            return None
        return body[4:] if body else None

    def ask(self, api: int, version: int, body: bytes) -> bytes | None:
        self.send(request(api, version, body))
        return self.receive()

    def produce(self, topic: str | bytes, records: bytes, version: int = 3) -> tuple[int, int]:
        """The error code and the offset of Produce, in a version from 3 to 7."""
        answer = self.ask(PRODUCE, version, produce(topic, records))
        at = 4 + 2 + len(topic) + 4 + 4
        return struct.unpack_from(">hq", answer, at)

    def fetch(self, topic: str, offset: int, partition: int = 0) -> tuple[int, bytes]:
        """The error code and the records of Fetch version 4."""
        answer = self.ask(FETCH, 4, fetch(topic, offset, partition=partition))
        at = 4 + 4 + 2 + len(topic) + 4 + 4
        error, _, _, aborted, size = struct.unpack_from(">hqqii", answer, at)
        assert aborted <= 0, aborted
        return error, answer[at + 26:at + 26 + size]

    def topic_error(self, topic: bytes, may_create: bool = True) -> int:
        """The error code of a topic in Metadata version 4."""
        answer = self.ask(METADATA, 4, metadata(topic, may_create))
        at = answer.rindex(text(topic)) - 2
        return struct.unpack_from(">h", answer, at)[0]

    def create_topic(self, name: str, partitions: int = 1,
                     configs: dict[str, str] | None = None) -> tuple[int, str | None]:
        """The error code and message of CreateTopics version 2."""
        named = b"".join(text(key) + text(value) for key, value in (configs or {}).items())
        body = (struct.pack(">i", 1) + text(name) + struct.pack(">ihi", partitions, -1, 0) +
                struct.pack(">i", len(configs or {})) + named + struct.pack(">i?", 30_000, False))
        answer = Answer(self.ask(CREATE_TOPICS, 2, body))
        answer.take("i"), answer.take("i"), answer.text()
        return answer.take("h"), answer.text()

    def leader(self, topic: str, partition: int = 0) -> str | None:
        """Where Metadata version 4 says that the partition is led; None: nowhere yet."""
        answer = Answer(self.ask(METADATA, 4, metadata(topic, may_create=False)))
        answer.take("i")
        brokers = {}
        for _ in range(answer.take("i")):
            node, host, port = answer.take("i"), answer.text(), answer.take("i")
            answer.text()  # Rack.
            brokers[node] = f"{host}:{port}"
        answer.text(), answer.take("i")  # Cluster and controller.
        answer.take("i"), answer.take("h"), answer.text(), answer.take("b")  # The one topic.
        for _ in range(answer.take("i")):
            answer.take("h")
            index, leader = answer.take("i"), answer.take("i")
            answer.list(lambda: answer.take("i")), answer.list(lambda: answer.take("i"))
            if index == partition:
                return brokers.get(leader)
        return None
