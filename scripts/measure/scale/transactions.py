"""Raw Kafka requests of transactional producers, for the scale benchmarks."""

import struct
import time

from lib.kafka_wire import Wire, request, text

INIT_PRODUCER_ID, ADD_OFFSETS_TO_TXN = 22, 25
RETRIABLE = {7, 14, 15, 16, 51}
TIMEOUT_MS = 900_000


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
