"""The client's side of OAUTHBEARER, written and parsed on the wire."""

import struct

from lib.kafka_wire import METADATA, Wire, metadata, text

SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 36


def send_token(client: Wire, token: str) -> bytes | None:
    """Returns the response, or None if the broker closes the connection."""
    client.ask(SASL_HANDSHAKE, 1, text("OAUTHBEARER"))
    message = f"n,,\1auth=Bearer {token}\1\1".encode()
    return client.ask(SASL_AUTHENTICATE, 1, struct.pack(">i", len(message)) + message)


def authenticate(client: Wire, token: str) -> int | None:
    """Returns the session's lifetime in milliseconds, or None if the token is rejected."""
    response = send_token(client, token)
    if response is None or response[:2] != b"\0\0" or b"status" in response:
        return None
    return int(struct.unpack(">q", response[-8:])[0])


def is_served(client: Wire) -> bool:
    try:
        return client.ask(METADATA, 4, metadata("t", False)) is not None
    except ConnectionError:
        return False
