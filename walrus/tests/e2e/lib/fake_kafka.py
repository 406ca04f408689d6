"""A fake Kafka cluster that serves the requests of `walrus-cli backup`.

As in Kafka, each broker coordinates some of the consumer groups and lists only those.  Broker N
leads partition N - 1 of __consumer_offsets.
"""

import socketserver
import struct
import threading

from lib.kafka_wire import Answer, batch, text

FETCH, LIST_OFFSETS, METADATA, OFFSET_FETCH, FIND_COORDINATOR = 1, 2, 3, 9, 10
LIST_GROUPS, API_VERSIONS, DESCRIBE_CONFIGS = 16, 18, 32
NOT_COORDINATOR = 16
NO_THROTTLE = struct.pack(">i", 0)
NULL = struct.pack(">h", -1)


def array(items: list[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


class FakeKafka:
    """Brokers 1 and 2, with the topic `orders`.  A test changes the attributes to inject faults."""

    def __init__(self, groups: dict[str, int]):
        self.groups = groups  # Maps each group to its coordinator.
        self.list_groups_errors: dict[int, int] = {}  # By broker.
        self.offsets_leaders = [1, 2]
        self.topic_error = 0
        self.offsets: list[int] = []  # The offsets of `orders` that have a record.
        self.later_offsets: list[list[int]] = []  # Each fetch first moves one entry to `offsets`.
        self.servers = {broker: self.listen(broker) for broker in (1, 2)}
        self.address = f"127.0.0.1:{self.port(1)}"

    def port(self, broker: int) -> int:
        return self.servers[broker].server_address[1]

    def listen(self, broker: int) -> socketserver.TCPServer:
        cluster = self

        class Handler(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                while head := self.rfile.read(4):
                    request = Answer(self.rfile.read(struct.unpack(">i", head)[0]))
                    api, _, correlation = request.take("h"), request.take("h"), request.take("i")
                    request.text()
                    body = cluster.respond(broker, api, request)
                    self.wfile.write(struct.pack(">ii", len(body) + 4, correlation) + body)

        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        return server

    def close(self) -> None:
        for server in self.servers.values():
            server.shutdown()
            server.server_close()

    def endpoint(self, broker: int) -> bytes:
        return struct.pack(">i", broker) + text("127.0.0.1") + struct.pack(">i", self.port(broker))

    def respond(self, broker: int, api: int, request: Answer) -> bytes:
        if api == API_VERSIONS:
            return struct.pack(">h", 0) + array([])
        if api == FIND_COORDINATOR:
            coordinator = self.groups.get(request.text() or "", 1)
            return NO_THROTTLE + struct.pack(">h", 0) + NULL + self.endpoint(coordinator)
        if api == LIST_GROUPS:
            own = [text(name) + text("consumer")
                   for name, at in self.groups.items() if at == broker]
            error = self.list_groups_errors.get(broker, 0)
            return NO_THROTTLE + struct.pack(">h", error) + array([] if error else own)
        if api == OFFSET_FETCH:
            if self.groups.get(request.text() or "") != broker:
                return NO_THROTTLE + array([]) + struct.pack(">h", NOT_COORDINATOR)
            offset = struct.pack(">iqi", 0, 0, -1) + text("") + struct.pack(">h", 0)
            return NO_THROTTLE + array([text("orders") + array([offset])]) + struct.pack(">h", 0)
        handlers = {METADATA: self.metadata, DESCRIBE_CONFIGS: self.describe_configs,
                    LIST_OFFSETS: self.list_offsets, FETCH: self.fetch}
        return NO_THROTTLE + handlers[api](request)

    def metadata(self, _: Answer) -> bytes:
        def topic(name: str, leaders: list[int], error: int = 0) -> bytes:
            replicas = array([struct.pack(">i", broker) for broker in self.servers])
            partitions = [struct.pack(">hii", 0, index, leader) + replicas + replicas + array([])
                          for index, leader in enumerate([] if error else leaders)]
            return (struct.pack(">h", error) + text(name) + struct.pack(">?", name[0] == "_") +
                    array(partitions))

        return (array([self.endpoint(broker) + NULL for broker in self.servers]) + text("fake") +
                struct.pack(">i", 1) + array([topic("__consumer_offsets", self.offsets_leaders),
                                              topic("__transaction_state", [1]),
                                              topic("orders", [1], self.topic_error)]))

    def describe_configs(self, request: Answer) -> bytes:
        def resource() -> bytes:
            kind, name, _ = request.take("b"), request.text() or "", request.take("i")
            return struct.pack(">h", 0) + NULL + struct.pack(">b", kind) + text(name) + array([])

        return array(request.list(resource))

    def end(self) -> int:
        return max(self.offsets, default=-1) + 1

    def fetch(self, request: Answer) -> bytes:
        """Serves version 5 for the only partition of `orders`."""
        if self.later_offsets:
            self.offsets = self.later_offsets.pop(0)
        for field in "iiiibi":
            request.take(field)
        request.text()
        *_, start = (request.take(field) for field in "iiq")
        batches = b"".join(struct.pack(">q", offset) + batch(b"value")[8:]
                           for offset in self.offsets if offset >= start)
        partition = struct.pack(">ihqqqii", 0, 0, self.end(), self.end(), 0, 0, len(batches))
        return array([text("orders") + array([partition + batches])])

    def list_offsets(self, request: Answer) -> bytes:
        def partition() -> bytes:
            index, timestamp = request.take("i"), request.take("q")
            return struct.pack(">ihqq", index, 0, -1, self.end() if timestamp == -1 else 0)

        request.take("i")
        request.take("b")
        return array(request.list(
            lambda: text(request.text() or "") + array(request.list(partition))))
