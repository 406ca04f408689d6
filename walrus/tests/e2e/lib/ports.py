"""Ports for servers that are told theirs beforehand, and come back on them."""

import atexit
import socket


def free_port() -> int:
    """One that the system gives to no other socket while this process lives.

    A socket that is bound and does not listen holds it.  Connections are refused there, and a
    server that sets SO_REUSEADDR, as walrusd does, may listen on it all the same.
    """
    holder = socket.socket()
    holder.bind(("127.0.0.1", 0))
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    atexit.register(holder.close)
    return int(holder.getsockname()[1])
