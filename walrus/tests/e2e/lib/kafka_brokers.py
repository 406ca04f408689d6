"""Runs Apache Kafka on this machine, for benchmarks that compare Walrus with it."""

import socket
import subprocess
import sys
import time
from pathlib import Path

from lib.ports import free_port

ROOT = Path(__file__).resolve().parents[4]
DEFAULT_LIBS = ROOT / "build/kafka/libs"
START_TIMEOUT_S = 120


def wait_for_port(port: int, broker: "subprocess.Popen[bytes]") -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while time.monotonic() < deadline and broker.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.2)
    sys.exit(f"Kafka ended or did not open its port within {START_TIMEOUT_S} seconds")


class KafkaBroker:
    """A broker with Kafka's defaults, a 1 GiB heap and the system's socket buffers.

    The broker that joins no other one is also the controller.  With `tls`, which is a certificate
    and its key, the broker has a second listener on `tls_port`.
    """

    def __init__(self, libs: Path, work: Path, node_id: int = 1, join: "KafkaBroker | None" = None,
                 tls: tuple[Path, Path] | None = None) -> None:
        self.port, self.tls_port = free_port(), free_port()
        self.controller_port: int = join.controller_port if join else free_port()
        self.data_dir = work / f"kafka-{node_id}"
        listeners = f"PLAINTEXT://127.0.0.1:{self.port}"
        if not join:
            listeners += f",CONTROLLER://127.0.0.1:{self.controller_port}"
        keystore = self.data_dir.with_suffix(".pem")
        if tls:
            listeners += f",SSL://127.0.0.1:{self.tls_port}"
            keystore.write_text("".join(path.read_text() for path in tls))
        properties = self.data_dir.with_suffix(".properties")
        properties.write_text(f"""process.roles={"broker" if join else "broker,controller"}
node.id={node_id}
controller.quorum.voters=1@127.0.0.1:{self.controller_port}
listeners={listeners}
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT
ssl.keystore.type=PEM
ssl.keystore.location={keystore}
log.dirs={self.data_dir}
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
socket.send.buffer.bytes=-1
socket.receive.buffer.bytes=-1
log.segment.delete.delay.ms=0
log.initial.task.delay.ms=1000
""")
        java = ["java", "-cp", f"{libs}/*"]
        subprocess.run([*java, "kafka.tools.StorageTool", "format", "-c", properties, "-t",
                        "AAAAAAAAAAAAAAAAAAAAAg"], check=True, capture_output=True)
        self.process = subprocess.Popen([*java, "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "kafka.Kafka",
                                         properties], stdout=subprocess.DEVNULL)
        try:
            wait_for_port(self.port, self.process)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
