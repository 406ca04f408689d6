"""The client's side of OAUTHBEARER."""

from lib.kafka_codec import Message
from lib.kafka_wire import Wire, metadata


def send_token(client: Wire, token: str) -> Message | None:
    """Returns the response, or None if the broker closes the connection."""
    try:
        client.ask("SaslHandshake", 1, Mechanism="OAUTHBEARER")
        return client.ask("SaslAuthenticate", 1, AuthBytes=f"n,,\1auth=Bearer {token}\1\1")
    except ConnectionError:
        return None


def authenticate(client: Wire, token: str) -> int | None:
    """Returns the session's lifetime in milliseconds, or None if the token is rejected."""
    response = send_token(client, token)
    if response is None or response["ErrorCode"] or b"status" in response["AuthBytes"]:
        return None
    return int(response["SessionLifetimeMs"])


def is_served(client: Wire) -> bool:
    try:
        return bool(client.ask("Metadata", 4, **metadata("t", False)))
    except ConnectionError:
        return False
