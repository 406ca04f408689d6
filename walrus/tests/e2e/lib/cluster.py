"""Starts brokers on the loopback address, and forms a cluster of them."""

import contextlib
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any

from lib.ports import free_port
from lib.walrusd_process import Walrusd


class Cluster:
    """Indexing finds a broker by its id, and iterating yields the running brokers.

    Every broker gets `flags`, and `options` are the keyword arguments of Walrusd.  close() kills
    the brokers, unless `add_cleanup` is given to register that with a test case instead.
    """

    def __init__(self, program: str, *flags: str,
                 add_cleanup: Callable[[Callable[[], None]], object] | None = None,
                 **options: Any) -> None:
        self.program, self.flags, self.options = program, flags, options
        self.brokers: dict[int, Walrusd] = {}
        self.peer_ports: dict[int, int] = defaultdict(free_port)
        self.cleanups = contextlib.ExitStack()
        self.add_cleanup = add_cleanup or self.cleanups.callback

    def __getitem__(self, node_id: int) -> Walrusd:
        return self.brokers[node_id]

    def __iter__(self) -> Iterator[Walrusd]:
        return iter([broker for broker in self.brokers.values() if broker.process])

    def launch(self, node_id: int, *flags: str, first: int = 1, **options: Any) -> Walrusd:
        """Starts a process.  Broker `first` creates the cluster, and the others join it."""
        entry = "--bootstrap" if node_id == first else f"--join=127.0.0.1:{self.peer_ports[first]}"
        return Walrusd(self.program, f"--node-id={node_id}", entry,
                       f"--raft-port={self.peer_ports[node_id]}", *self.flags, *flags,
                       **self.options | options)

    def add(self, node_id: int, *flags: str, **options: Any) -> Walrusd:
        """Starts a broker.  A broker that had this id before passes on its peer port."""
        broker = self.brokers[node_id] = self.launch(node_id, *flags, **options)
        self.add_cleanup(broker.close)
        return broker

    def form(self, count: int) -> list[Walrusd]:
        """Starts the brokers 1 to `count` one after another."""
        return [self.add(node_id) for node_id in range(1, count + 1)]

    def close(self) -> None:
        self.cleanups.close()
