"""Kafka's own programs, as they come: its tools, and Connect."""

import json
import subprocess
import time
import urllib.error
import urllib.request

from nodes import Nodes, free_port, until

JAVA = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.level=WARN",
        "--enable-native-access=ALL-UNNAMED", "-cp", "classes:../kafka/libs/*:libs/*")


def run(nodes: Nodes, *command: str) -> str:
    """What it has printed, which is in the log, too."""
    with open(nodes.directory / "clients.log", "a+") as log:
        print("$", *command, file=log, flush=True)
        begin = log.tell()
        subprocess.run(command, stdout=log, stderr=log, check=True, timeout=240)
        log.seek(begin)
        return log.read()


def tool(nodes: Nodes, words: str, flag: str = "--bootstrap-server") -> str:
    name, *rest = words.split()
    return run(nodes, *JAVA, f"org.apache.kafka.tools.{name}", flag, nodes.bootstrap, *rest)


def committed(nodes: Nodes, topic: str) -> list[int]:
    """Reads up to the end of the topic, however long a failover delays the first record."""
    said = run(nodes, "kcat", "-CEeq", "-b", nodes.bootstrap, "-t", topic,
               "-Xisolation.level=read_committed")
    return [int(line) for line in said.splitlines() if line.isdigit()]


def tools(nodes: Nodes) -> None:
    def says(expected: str, words: str) -> None:
        assert expected in tool(nodes, words), f"{words}: does not say {expected}"

    says('"acked":500', "VerifiableProducer --topic verified --max-messages 500")
    plan = nodes.directory / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [
        {"topic": "verified", "partition": 0, "replicas": [1] if nodes.count == 1 else [3, 2]}]}))
    move = f"reassign.ReassignPartitionsCommand --reassignment-json-file {plan}"
    says("Successfully started", move + " --execute")
    for protocol in ("classic", "consumer"):
        says('"offset":500}],"success":true', "VerifiableConsumer --topic verified "
             f"--max-messages 500 --group-id {protocol} --group-protocol {protocol}")
    says("verified", "consumer.group.ConsumerGroupCommand --describe --group consumer")
    tool(nodes, "TransactionalMessageCopier --input-topic verified --input-partition 0 "
         "--output-topic copied --transactional-id copier --consumer-group copier "
         "--transaction-size 20 --enable-random-aborts", "--broker-list")
    assert committed(nodes, "copied") == list(range(500)), "the copy differs"
    says("copier", "TransactionsCommand list")
    says("CompleteCommit", "TransactionsCommand describe --transactional-id copier")
    says("None", "TransactionsCommand describe-producers --topic copied --partition 0")
    until("the move", lambda: "is completed" in tool(nodes, move + " --verify"), 60)
    tool(nodes, "LeaderElectionCommand --election-type preferred --all-topic-partitions")


def start_worker(nodes: Nodes, port: int, group: str) -> subprocess.Popen[bytes]:
    settings = {"bootstrap.servers": nodes.bootstrap, "group.id": group,
                "listeners": f"http://127.0.0.1:{port}", "exactly.once.source.support": "enabled",
                "plugin.discovery": "service_load", "offset.flush.interval.ms": "1000",
                "consumer.isolation.level": "read_committed"}
    for part in ("key", "value"):
        settings[f"{part}.converter"] = "org.apache.kafka.connect.storage.StringConverter"
    for part in ("config", "offset", "status"):
        settings[f"{part}.storage.topic"] = f"{group}-{part}"
        settings[f"{part}.storage.replication.factor"] = "-1"
    file = nodes.directory / f"worker{port}.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    with open(file.with_suffix(".log"), "w") as log:
        return subprocess.Popen([*JAVA, "org.apache.kafka.connect.cli.ConnectDistributed", file],
                                stdout=log, stderr=log)


def configure(port: int, kind: str, **settings: str) -> bool:
    return put_connector(port, kind, {"connector.class": f"FileStream{kind}", **settings})


def put_connector(port: int, name: str, settings: dict[str, str]) -> bool:
    request = urllib.request.Request(
        f"http://127.0.0.1:{port}/connectors/{name}/config", method="PUT",
        data=json.dumps(settings).encode(),
        headers={"Content-Type": "application/json"})
    try:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    except urllib.error.URLError:
        return False
    return True


def connect(nodes: Nodes) -> None:
    source, sink = nodes.directory / "source.txt", nodes.directory / "sink.txt"
    sink.touch()
    ports = [free_port(), free_port()]
    workers = [start_worker(nodes, port, "connect") for port in ports]
    try:
        with open(source, "w") as lines:
            until("the source", lambda: configure(ports[0], "Source", file=str(source), topic="l"))
            until("the sink", lambda: configure(ports[1], "Sink", file=str(sink), topics="l"))
            for number in range(3000):
                print(number, file=lines, flush=True)
                time.sleep(0.01)
        until("all lines", lambda: set(sink.read_text().split()) == set(map(str, range(3000))))
        assert committed(nodes, "l") == list(range(3000)), "not each line once"
    finally:
        for worker in workers:
            worker.kill()
            worker.wait()
