"""Runs walrusd and walrus-cli for the generated references, isolated from the user's settings."""

import os
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2] / "walrus" / "tests" / "e2e"))
from lib.cluster import Cluster  # noqa: E402
from lib.kafka_wire import Wire, create_topics, only  # noqa: E402
from lib.partition_requests import TOPIC_RESOURCE, resources  # noqa: E402

TIMEOUT_S = 60


class DocsError(Exception):
    """A reference cannot be generated.  The message says why."""


class TopicConfig(NamedTuple):
    name: str
    default: str
    type_code: int  # As in Kafka's DescribeConfigs response.
    documentation: str


class Broker(NamedTuple):
    kafka: str
    admin: str

    def metrics(self) -> str:
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{self.admin}/metrics", timeout=TIMEOUT_S) as response:
            return str(response.read().decode())

    def create_topic(self, topic: str, configs: dict[str, str]) -> tuple[int, str]:
        """Returns the error code and the message, which is a warning if the code is 0."""
        fields = create_topics([topic], 1, configs, ReplicationFactor=1)
        with Wire(self.kafka) as client:
            [result] = client.ask("CreateTopics", 2, **fields)["Topics"]
        return result["ErrorCode"], result["ErrorMessage"] or ""

    def topic_configs(self, topic: str, *names: str) -> list[TopicConfig]:
        """Describes the named configs, or all listed ones."""
        fields = resources(TOPIC_RESOURCE, topic, ConfigurationKeys=names or None)
        with Wire(self.kafka) as client:
            response = client.ask("DescribeConfigs", 3, **fields, IncludeDocumentation=True)
        error, message, configs = only(response, "ErrorCode", "ErrorMessage", "Configs")
        if error:
            raise DocsError(f"DescribeConfigs of {topic} failed with error {error}: {message}")
        return [TopicConfig(each["Name"], each["Value"] or "", each["ConfigType"],
                            each["Documentation"] or "") for each in configs]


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
