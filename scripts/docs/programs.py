"""Runs walrusd and walrus-cli for the generated references, isolated from the user's settings."""

import os
import socket
import struct
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2] / "walrus" / "tests" / "e2e"))
from lib.cluster import Cluster  # noqa: E402

TIMEOUT_S = 60
CREATE_TOPICS, DESCRIBE_CONFIGS = 19, 32
TOPIC_RESOURCE = 2


class DocsError(Exception):
    """A reference cannot be generated.  The message says why."""


class TopicConfig(NamedTuple):
    name: str
    default: str
    type_code: int  # As in Kafka's DescribeConfigs response.
    documentation: str


def kafka_string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


class Response:
    """Reads the fields of a Kafka response in order."""

    def __init__(self, data: bytes) -> None:
        self.data = data

    def skip(self, size: int) -> bytes:
        skipped, self.data = self.data[:size], self.data[size:]
        return skipped

    def integer(self, size: int) -> int:
        return int.from_bytes(self.skip(size), "big", signed=True)

    def string(self) -> str:
        return self.skip(max(self.integer(2), 0)).decode()


class Broker(NamedTuple):
    kafka: str
    admin: str

    def metrics(self) -> str:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{self.admin}/metrics", timeout=TIMEOUT_S) as response:
            return str(response.read().decode())

    def request(self, api: int, version: int, body: bytes) -> Response:
        host, _, port = self.kafka.rpartition(":")
        frame = struct.pack(">hhi", api, version, 1) + kafka_string("docs") + body
        with socket.create_connection((host, int(port)), TIMEOUT_S) as connection:
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            with connection.makefile("rb") as stream:
                response = Response(stream.read(int.from_bytes(stream.read(4), "big")))
        response.skip(12)  # The correlation id, the throttle time and the number of results.
        return response

    def create_topic(self, topic: str, configs: dict[str, str]) -> tuple[int, str]:
        """Returns the error code and the message, which is a warning if the code is 0."""
        body = struct.pack(">i", 1) + kafka_string(topic)
        body += struct.pack(">ihii", 1, 1, 0, len(configs))
        body += b"".join(kafka_string(key) + kafka_string(value) for key, value in configs.items())
        body += struct.pack(">i?", TIMEOUT_S * 1000, False)
        response = self.request(CREATE_TOPICS, 2, body)
        response.string()
        return response.integer(2), response.string()

    def topic_configs(self, topic: str, *names: str) -> list[TopicConfig]:
        """Describes the named configs, or all listed ones."""
        body = struct.pack(">ib", 1, TOPIC_RESOURCE) + kafka_string(topic)
        body += struct.pack(">i", len(names) or -1) + b"".join(map(kafka_string, names))
        response = self.request(DESCRIBE_CONFIGS, 3, body + struct.pack(">??", False, True))
        error, message = response.integer(2), response.string()
        if error:
            raise DocsError(f"DescribeConfigs of {topic} failed with error {error}: {message}")
        response.skip(1)  # The resource type.
        response.string()
        configs = []
        for _ in range(response.integer(4)):
            name, value = response.string(), response.string()
            response.skip(7)  # Read-only, source, sensitive and an empty list of synonyms.
            configs.append(TopicConfig(name, value, response.integer(1), response.string()))
        return configs


class Programs:
    """Runs the two programs, and owns the brokers that it starts."""

    def __init__(self) -> None:
        for variable in ("WALRUSD", "WALRUS_CLI"):
            if not os.access(os.environ.get(variable, ""), os.X_OK):
                raise DocsError(f"{variable} must be the path of a built program")
        self.walrusd = Path(os.environ["WALRUSD"]).absolute()
        self.cli = Path(os.environ["WALRUS_CLI"]).absolute()
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith("WALRUS")}
        self.cluster = Cluster(str(self.walrusd), "--config=/dev/null",
                               environment=self.environment)

    def __enter__(self) -> "Programs":
        return self

    def __exit__(self, *_: object) -> None:
        self.cluster.close()

    def output(self, program: Path, *arguments: str, stdin: str = "") -> str:
        # The usage line has the name by which a program is called.
        done = subprocess.run([program.name, *arguments], executable=program, input=stdin,
                              env=self.environment, capture_output=True, text=True,
                              timeout=2 * TIMEOUT_S)
        if done.returncode != 0:
            raise DocsError(f"{program.name} {' '.join(arguments)} failed: {done.stderr}")
        return done.stdout

    def start_cluster(self) -> Broker:
        """Starts two brokers, because some metrics describe peers, and returns the first."""
        try:
            first, _ = self.cluster.form(2)
        except AssertionError as error:
            raise DocsError(f"a broker did not start: {error}") from error
        return Broker(first.kafka, first.admin)
