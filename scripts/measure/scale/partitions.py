"""Creates many partitions and writes to all of them, with raw Kafka requests."""

import struct
import time
from collections import defaultdict

from brokers import Broker
from lib.kafka_wire import METADATA, PRODUCE, Answer, Wire, batch, text

Partition = tuple[str, int]

RECORD = batch(b"x" * 100)
PARTITIONS_PER_TOPIC = 1000


def create_partitions(broker: Broker, count: int, configs: dict[str, str] | None = None,
                      prefix: str = "t") -> list[Partition]:
    """Creates topics of at most 1,000 partitions, with the default replication factor."""
    partitions: list[Partition] = []
    with Wire(broker.kafka) as client:
        for first in range(0, count, PARTITIONS_PER_TOPIC):
            topic = f"{prefix}{first // PARTITIONS_PER_TOPIC}"
            size = min(PARTITIONS_PER_TOPIC, count - first)
            error, message = client.create_topic(topic, size, configs)
            assert error == 0, f"cannot create {topic}: error {error}: {message}"
            partitions += [(topic, index) for index in range(size)]
    return partitions


def leaders(broker: Broker, topics: list[str]) -> tuple[int, dict[Partition, int]]:
    """Returns the controller and the leader of each partition, as the broker reports them."""
    with Wire(broker.kafka) as client:
        body = struct.pack(">i", len(topics)) + b"".join(map(text, topics)) + b"\0"
        answer = Answer(client.ask(METADATA, 4, body) or b"")
    answer.take("i")
    answer.list(lambda: (answer.take("i"), answer.text(), answer.take("i"), answer.text()))
    answer.text()
    controller = answer.take("i")
    found: dict[Partition, int] = {}
    for _ in range(answer.take("i")):
        _, topic, _ = answer.take("h"), answer.text() or "", answer.take("b")
        for _ in range(answer.take("i")):
            _, index, leader, replicas = struct.unpack_from(">hiii", answer.data, answer.at)
            answer.at += 14 + 4 * replicas
            in_sync = answer.take("i")
            answer.at += 4 * in_sync
            found[topic, index] = leader
    return controller, found


def produce(client: Wire, partitions: list[Partition], records: bytes) -> set[Partition]:
    """Sends one request with a batch for each partition, and returns those that stored it."""
    by_topic: dict[str, list[bytes]] = defaultdict(list)
    for topic, index in partitions:
        by_topic[topic].append(struct.pack(">ii", index, len(records)) + records)
    body = struct.pack(">hhii", -1, -1, 30_000, len(by_topic)) + b"".join(
        text(topic) + struct.pack(">i", len(parts)) + b"".join(parts)
        for topic, parts in by_topic.items())
    response = client.ask(PRODUCE, 3, body)
    if response is None:
        return set()
    answer, stored = Answer(response), set()
    for _ in range(answer.take("i")):
        topic, size = answer.text() or "", 22 * answer.take("i")
        for index, error, _, _ in struct.iter_unpack(">ihqq", response[answer.at:answer.at + size]):
            if error == 0:
                stored.add((topic, index))
        answer.at += size
    return stored


def write_all(brokers: list[Broker], partitions: list[Partition], records: bytes = RECORD,
              timeout_s: float = 120) -> None:
    """Stores a batch in each partition, with one request per leader and retries."""
    left, deadline = set(partitions), time.monotonic() + timeout_s
    running = [broker for broker in brokers if broker.process]
    while True:
        led = (dict.fromkeys(left, running[0].node_id) if len(brokers) == 1
               else leaders(running[0], sorted({topic for topic, _ in left}))[1])
        for broker in running:
            if own := [partition for partition in left if led.get(partition) == broker.node_id]:
                with Wire(broker.kafka) as client:
                    left -= produce(client, own, records)
        if not left:
            return
        if time.monotonic() > deadline:
            raise TimeoutError(f"{len(left)} partitions took no write within {timeout_s} s")
        time.sleep(0.05)
