"""A fake Kafka cluster that serves the requests of `walrus-cli backup`.

As in Kafka, each broker coordinates some of the consumer groups and lists only those.  Broker N
leads partition N - 1 of __consumer_offsets.
"""

import socketserver
import struct
import threading

from lib.kafka_codec import Message
from lib.kafka_wire import KAFKA, batch, only

NOT_COORDINATOR = 16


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
                    frame = self.rfile.read(int.from_bytes(head, "big"))
                    key, version, correlation, id_size = struct.unpack_from(">hhih", frame)
                    api = KAFKA.api_names[key]
                    request = KAFKA.decode(api + "Request", version, frame[10 + max(id_size, 0):])
                    response = cluster.respond(broker, api, request)
                    body = KAFKA.encode(api + "Response", version, response)
                    self.wfile.write(struct.pack(">ii", len(body) + 4, correlation) + body)

        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        return server

    def close(self) -> None:
        for server in self.servers.values():
            server.shutdown()
            server.server_close()

    def endpoint(self, broker: int) -> Message:
        return dict(NodeId=broker, Host="127.0.0.1", Port=self.port(broker))

    def respond(self, broker: int, api: str, request: Message) -> Message:
        if api == "ApiVersions":
            return {}
        if api == "FindCoordinator":
            return dict(self.endpoint(self.groups.get(request["Key"], 1)), ErrorMessage=None)
        if api == "ListGroups":
            error = self.list_groups_errors.get(broker, 0)
            return dict(ErrorCode=error, Groups=[
                dict(GroupId=name, ProtocolType="consumer")
                for name, at in self.groups.items() if at == broker and not error])
        if api == "OffsetFetch":
            if self.groups.get(request["GroupId"]) != broker:
                return dict(ErrorCode=NOT_COORDINATOR)
            return dict(Topics=[dict(Name="orders", Partitions=[dict(CommittedOffset=0)])])
        if api == "DescribeConfigs":
            return dict(Results=[dict(ResourceType=each["ResourceType"], ErrorMessage=None,
                                      ResourceName=each["ResourceName"])
                                 for each in request["Resources"]])
        handlers = dict(Metadata=self.metadata, ListOffsets=self.list_offsets, Fetch=self.fetch)
        return handlers[api](request)

    def metadata(self, _: Message) -> Message:
        def topic(name: str, leaders: list[int], error: int = 0) -> Message:
            return dict(ErrorCode=error, Name=name, IsInternal=name[0] == "_", Partitions=[
                dict(PartitionIndex=index, LeaderId=leader, ReplicaNodes=[1, 2], IsrNodes=[1, 2])
                for index, leader in enumerate([] if error else leaders)])

        return dict(Brokers=[self.endpoint(broker) for broker in self.servers], ClusterId="fake",
                    ControllerId=1, Topics=[topic("__consumer_offsets", self.offsets_leaders),
                                            topic("__transaction_state", [1]),
                                            topic("orders", [1], self.topic_error)])

    def end(self) -> int:
        return max(self.offsets, default=-1) + 1

    def fetch(self, request: Message) -> Message:
        """Serves the only partition of `orders`."""
        if self.later_offsets:
            self.offsets = self.later_offsets.pop(0)
        start = only(request, "FetchOffset")
        batches = b"".join(struct.pack(">q", offset) + batch(b"value")[8:]
                           for offset in self.offsets if offset >= start)
        return dict(Responses=[dict(Topic="orders", Partitions=[dict(
            HighWatermark=self.end(), LastStableOffset=self.end(), LogStartOffset=0,
            Records=batches)])])

    def list_offsets(self, request: Message) -> Message:
        return dict(Topics=[dict(Name=topic["Name"], Partitions=[
            dict(PartitionIndex=each["PartitionIndex"],
                 Offset=self.end() if each["Timestamp"] == -1 else 0)
            for each in topic["Partitions"]]) for topic in request["Topics"]])
