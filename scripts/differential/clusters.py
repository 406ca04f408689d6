"""Starts and restarts a Kafka cluster and a Walrus cluster with equivalent settings."""

import abc
import signal
import subprocess
from pathlib import Path

from lib import cluster
from lib.ports import free_port

CONTROLLER_ID = 100
# Each setting is Kafka's name, Walrus's name and the value.
SETTINGS = [
    ("auto.create.topics.enable", "auto-create-topics", "false"),
    ("group.initial.rebalance.delay.ms", "group-initial-rebalance-delay-ms", "0"),
    ("group.min.session.timeout.ms", "group-min-session-timeout-ms", "1000"),
    ("log.retention.check.interval.ms", "retention-check-interval-ms", "500"),
    ("offsets.retention.check.interval.ms", "offsets-retention-check-interval-ms", "86400000"),
]
SHORT_EXPIRY = [
    ("offsets.retention.check.interval.ms", "offsets-retention-check-interval-ms", "2000"),
    ("transactional.id.expiration.ms", "transactional-id-expiration-ms", "30000"),
    ("producer.id.expiration.ms", "producer-id-expiration-ms", "30000"),
    ("offsets.retention.minutes", "offsets-retention-minutes", "1"),
]


class Cluster(abc.ABC):
    """Brokers with the ids 1 to `size`.  `ports` has the Kafka port of each."""

    def __init__(self, size: int, directory: Path) -> None:
        self.ports = {broker: free_port() for broker in range(1, size + 1)}
        self.directory = directory
        self.settings = SETTINGS
        directory.mkdir(parents=True)

    @abc.abstractmethod
    def start(self, brokers: list[int]) -> None:
        """Starts the brokers with the current settings, and waits until they are ready."""

    @abc.abstractmethod
    def stop(self, brokers: list[int], crash: bool) -> None:
        """Stops the brokers."""

    def restart(self, rolling: bool) -> None:
        """Restarts the brokers gracefully one at a time, or crashes all of them together."""
        for brokers in [[broker] for broker in self.ports] if rolling else [list(self.ports)]:
            self.stop(brokers, crash=not rolling)
            self.start(brokers)

    def set_short_expiry(self, is_short: bool) -> None:
        settings = SETTINGS + SHORT_EXPIRY if is_short else SETTINGS
        if settings != self.settings:
            self.settings = settings
            self.restart(rolling=False)


class KafkaCluster(Cluster):
    """The constructor starts only the controller, which is a separate node."""

    def __init__(self, libs: Path, size: int, directory: Path) -> None:
        super().__init__(size, directory)
        self.controller_port = free_port()
        with open(directory / "kafka.log", "wb") as log:
            self.host = subprocess.Popen(
                ["java", "-Xms512m", "-Xmx2g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                 "-cp", f"{libs}/*", Path(__file__).resolve().with_name("KafkaHost.java")],
                cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        pairs = (word.split("=") for word in self.read_line().split())
        self.error_names = {int(code): name for code, name in pairs}
        self.command("format", [CONTROLLER_ID, *self.ports])
        self.start([CONTROLLER_ID])

    def properties(self, node: int) -> str:
        is_broker = node in self.ports
        listener = "PLAINTEXT" if is_broker else "CONTROLLER"
        return Path(__file__).with_name("kafka.properties").read_text() + "\n".join([
            f"node.id={node}",
            f"process.roles={'broker' if is_broker else 'controller'}",
            f"listeners={listener}://127.0.0.1:{self.ports.get(node, self.controller_port)}",
            f"controller.quorum.voters={CONTROLLER_ID}@127.0.0.1:{self.controller_port}",
            f"log.dirs=data/{node}",
            *(f"{name}={value}" for name, _, value in self.settings)])

    def read_line(self) -> str:
        assert self.host.stdout
        if line := self.host.stdout.readline():
            return line
        raise ChildProcessError(f"Kafka exited; see {self.directory / 'kafka.log'}")

    def command(self, verb: str, nodes: list[int]) -> None:
        for node in nodes:
            (self.directory / f"{node}.properties").write_text(self.properties(node))
        print(verb, *(f"{node}.properties" for node in nodes), file=self.host.stdin, flush=True)
        self.read_line()

    def start(self, brokers: list[int]) -> None:
        self.command("start", brokers)

    def stop(self, brokers: list[int], crash: bool) -> None:
        """Always stops gracefully.  Walrus must keep after a crash what Kafka keeps this way."""
        self.command("stop", brokers)

    def close(self) -> None:
        self.host.kill()
        self.host.wait()


class WalrusCluster(Cluster):
    def __init__(self, command: list[str], size: int, directory: Path) -> None:
        super().__init__(size, directory)
        self.brokers = cluster.Cluster(command[0], data_dir=directory / "data", wait=False)
        self.flags = command[1:]

    def start(self, brokers: list[int]) -> None:
        for broker in brokers:
            self.brokers.add(broker, f"--kafka-port={self.ports[broker]}", "--monitor-check-ms=500",
                             *(f"--{name}={value}" for _, name, value in self.settings),
                             *self.flags, log_file=self.directory / f"broker{broker}.log")
        for broker in brokers:
            self.brokers[broker].wait_until_ready()

    def stop(self, brokers: list[int], crash: bool) -> None:
        for broker in brokers:
            self.brokers[broker].end(signal.SIGKILL if crash else signal.SIGTERM)

    def close(self) -> None:
        self.brokers.close()
