"""Raw Kafka requests of transactional producers, for the scale benchmarks."""

import struct
import time

from brokers import Broker
from lib.kafka_wire import PRODUCE, Wire, produce, request, text
from lib.record_batches import record, seal

INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, ADD_OFFSETS_TO_TXN, END_TXN = 22, 24, 25, 26
RETRIABLE = {7, 14, 15, 16, 51}
TIMEOUT_MS = 900_000
TRANSACTIONAL = 0x10  # A bit of a batch's attributes.


def ask_all(clients: list[Wire], api: int, bodies: list[bytes]) -> list[bytes]:
    """Sends the requests over all connections at once, and repeats those with retriable errors.

    The error code of the API's responses must follow the throttle time.
    """
    responses = [b""] * len(bodies)
    left, deadline = list(range(len(bodies))), time.monotonic() + 120
    while True:
        shares = [left[first::len(clients)] for first in range(len(clients))]
        for client, share in zip(clients, shares):
            client.send(b"".join(request(api, 1, bodies[index]) for index in share))
        for client, share in zip(clients, shares):
            for index in share:
                responses[index] = client.receive() or b""
        errors = {index: struct.unpack_from(">h", responses[index], 4)[0] for index in left}
        left = [index for index, error in errors.items() if error != 0]
        if not left:
            return responses
        codes = {errors[index] for index in left}
        if codes - RETRIABLE or time.monotonic() > deadline:
            raise RuntimeError(f"{len(left)} requests with api key {api} failed with {codes}")
        time.sleep(0.05)


def init_ids(clients: list[Wire], names: list[str]) -> list[bytes]:
    """Initializes the transactional ids.  Returns the producer id and epoch of each, encoded."""
    bodies = [text(name) + struct.pack(">i", TIMEOUT_MS) for name in names]
    return [response[6:16] for response in ask_all(clients, INIT_PRODUCER_ID, bodies)]


def open_transactions(clients: list[Wire], names: list[str]) -> None:
    """Initializes the transactional ids, and leaves each with an open transaction."""
    bodies = [text(name) + producer + text("group")
              for name, producer in zip(names, init_ids(clients, names))]
    ask_all(clients, ADD_OFFSETS_TO_TXN, bodies)


class TransactionalProducer:
    """Writes to partition 0 of a topic, through a broker that leads it and is the controller."""

    def __init__(self, broker: Broker, name: str, topic: str):
        self.client, self.name, self.topic, self.sequence = Wire(broker.kafka), name, topic, 0
        self.producer = init_ids([self.client], [name])[0]

    def commit_one_record(self) -> None:
        identity = text(self.name) + self.producer
        added = self.client.ask(ADD_PARTITIONS_TO_TXN, 0, identity + struct.pack(">i", 1) +
                                text(self.topic) + struct.pack(">ii", 1, 0))
        assert added and added.endswith(b"\0\0"), f"AddPartitionsToTxn failed: {added!r}"
        producer_id, epoch = struct.unpack(">qh", self.producer)
        now_ms = int(time.time() * 1000)
        records = seal(record(0, 0, b"x"), 1, now_ms, now_ms, (producer_id, epoch, self.sequence),
                       TRANSACTIONAL)
        stored = self.client.ask(PRODUCE, 3, text(self.name) + produce(self.topic, records)[2:])
        error = struct.unpack_from(">h", stored or b"", 14 + len(self.topic))[0]
        assert error == 0, f"Produce failed with error {error}"
        self.sequence += 1
        ask_all([self.client], END_TXN, [identity + b"\1"])
