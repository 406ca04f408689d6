"""Produce, fetch, offsets, leader epochs, retention and compaction."""

import time

from differential import records
from differential.client import TIMEOUT_MS, TOPIC_RESOURCE, Client, errors_of, until
from differential.symbols import Partition
from lib.kafka_codec import Message, values_of

EARLIEST = -2
MAX_BYTES = 1 << 20


def random_records(c: Client) -> list[Message]:
    return [dict(Timestamp=c.timestamp(), Key=c.usually(c.pick(b"a", b"b", b"c"), b"", b"d", None),
                 Value=c.usually(c.random.randbytes(4), None, b"", b"x" * 300),
                 Headers=c.usually([], [("h", b"1"), ("h", None)]))
            for _ in range(c.pick(1, 1, 2, 3))]


def send_batch(c: Client, partition: Partition, batch: bytes, version: int | None = None,
               transactional_id: str | None = None, acks: int = -1) -> Message:
    topics = c.topic(partition[0], PartitionData=[dict(Index=partition[1], Records=batch)])
    response = c.call("Produce", c.leader(partition), version, TransactionalId=transactional_id,
                      Acks=acks, TimeoutMs=TIMEOUT_MS, TopicData=topics)
    result: Message = response["Responses"][0]["PartitionResponses"][0]
    if errors_of(result):
        c.disconnect()  # See "Ordering after an error" in differences.md.
        return result
    if len(c.ports) > 1:  # See "High watermark" in differences.md.
        until("the high watermark", lambda: c.list_offset(partition) > int(result["BaseOffset"]))
    if result["LogAppendTimeMs"] > 0:
        time.sleep(0.002)  # The next batch must get a later timestamp in both clusters.
    return result


def produce(c: Client) -> None:
    batch = records.build(random_records(c), c.pick(0, records.GZIP))
    send_batch(c, c.any_partition(), batch, acks=c.pick(-1, -1, 1))


def produce_invalid(c: Client) -> None:
    batch = records.build(random_records(c))
    future = records.build([dict(Timestamp=c.timestamp() + 10**8, Key=b"a", Value=b"")])
    invalid = c.pick(batch[:-1] + b"\x55", batch[:-1], batch * 2, b"", future, batch)
    send_batch(c, c.partition(), invalid, acks=2 if invalid == batch else -1)


def some_offset(c: Client, partition: Partition) -> int:
    return int(c.usually(c.pick(*range(c.list_offset(partition) + 2)), 0, -1, -5, 1000))


def current_epoch(c: Client, partition: Partition) -> int:
    """Picks the client's idea of the leader epoch: none, the right one, or a wrong one."""
    epochs = c.symbols.epochs.get(partition, [0])
    return int(c.usually(c.pick(-1, epochs[-1]), epochs[-1] + 100, epochs[0]))


def some_broker(c: Client, partition: Partition) -> int:
    return int(c.usually(c.leader(partition), *c.ports))


def read(c: Client, partition: Partition, offset: int, version: int = 12, isolation: int = 0,
         max_bytes: int = MAX_BYTES, epoch: int = -1) -> tuple[Message, Message]:
    """Returns a fetch request and its response, which has `Batches` and the `Consumed` records.

    A broker may end a response after any batch.  Unless `max_bytes` is given, the function
    therefore fetches up to the end of the log and adds those batches to the first response.
    """
    def fetch_at(position: int) -> tuple[Message, Message]:
        request = dict(MaxBytes=MAX_BYTES, IsolationLevel=isolation, Topics=c.topic(
            partition[0], Partitions=[dict(Partition=partition[1], FetchOffset=position,
                                           CurrentLeaderEpoch=epoch, PartitionMaxBytes=max_bytes)]))
        return request, c.query("Fetch", c.leader(partition), version, **request)

    request, response = fetch_at(offset)
    first = part = response["Responses"][0]["Partitions"][0]
    first |= dict(Batches=[], Consumed=[])
    while batches := records.parse(part.pop("Records") or b""):
        first["Batches"] += batches
        delivered = records.consumed(batches, part["AbortedTransactions"] or [])
        first["Consumed"] += [record for record in delivered if record["Offset"] >= offset]
        end = batches[-1]["BaseOffset"] + batches[-1]["LastOffsetDelta"] + 1
        if end <= offset:
            raise ValueError("a fetch returned only batches before its offset")
        offset = end
        visible_end = part["LastStableOffset" if isolation else "HighWatermark"]
        if max_bytes < MAX_BYTES or end >= visible_end:
            break
        part = fetch_at(offset)[1]["Responses"][0]["Partitions"][0]
    return request, response


def fetch(c: Client) -> None:
    partition, version = c.any_partition(), c.version("Fetch")
    max_bytes = MAX_BYTES if "compacted" in c.facts else c.pick(MAX_BYTES, 1)
    c.record("Fetch", version, *read(c, partition, some_offset(c, partition), version, c.pick(0, 1),
                                     max_bytes, current_epoch(c, partition)))


def parse_batches(response: Message) -> None:
    for topic in response["Responses"]:
        for part in topic["Partitions"]:
            part["Batches"] = records.parse(part.pop("Records") or b"")


def produce_and_fetch_many(c: Client) -> None:
    """Names several partitions in each request, including some that the broker does not lead."""
    broker, topic = c.pick(*c.ports), c.partition()[0]
    ends = {index: c.list_offset((topic, index)) for index in (0, 1, 9)}
    led = [index for index in ends if c.leader((topic, index)) == broker or index == 9]
    # See "Former leaders" in differences.md.
    batches = [dict(Index=index, Records=records.build(random_records(c)))
               for index in (led if "leader changed" in c.facts else ends)]
    c.call("Produce", broker, Acks=-1, TimeoutMs=TIMEOUT_MS,
           TopicData=c.topic(topic, PartitionData=batches))
    c.disconnect()
    c.call("ListOffsets", broker, ReplicaId=-1, Topics=c.topic(topic, Partitions=[
        dict(PartitionIndex=index, Timestamp=-1) for index in ends]))
    c.facts |= {f"now: does not lead {index}" for index in ends if index not in led}
    parts = [dict(Partition=index, FetchOffset=end, PartitionMaxBytes=MAX_BYTES)
             for index, end in ends.items()]
    parse_batches(c.call("Fetch", broker, MaxBytes=MAX_BYTES,
                         Topics=c.topic(topic, Partitions=parts)))


def fetch_in_session(c: Client) -> None:
    """Opens a fetch session at the end of a partition, and continues it after each append."""
    partition, version = c.partition(), c.version("Fetch", 7)
    session, epoch = 0, 0
    for _ in range(c.pick(2, 3, 4)):
        topics = c.topic(partition[0], Partitions=[dict(
            Partition=partition[1], FetchOffset=c.list_offset(partition),
            PartitionMaxBytes=MAX_BYTES)])
        if c.chance(0.5):
            send_batch(c, partition, records.build([dict(random_records(c)[0], Key=b"a")]))
        if not c.connections:
            return
        forgets = epoch > 0 and c.chance(0.2)
        response = c.call(
            "Fetch", c.leader(partition), version, MaxBytes=MAX_BYTES, SessionId=session,
            SessionEpoch=c.usually(epoch, epoch + 5, -1), Topics=[] if forgets else topics,
            ForgottenTopicsData=c.topic(partition[0], Partitions=[partition[1]]) * forgets)
        parse_batches(response)
        session, epoch = response["SessionId"] or session, epoch + 1
    c.query("Fetch", c.leader(partition), version, SessionId=session, SessionEpoch=-1)


def list_offsets(c: Client) -> None:
    partition = c.any_partition()
    timestamp = c.usually(c.pick(-1, EARLIEST, -3, 0, c.timestamp()), -4, -5, -6, -7, 1 << 60)
    entry = dict(PartitionIndex=partition[1], CurrentLeaderEpoch=current_epoch(c, partition),
                 Timestamp=timestamp)
    c.call("ListOffsets", some_broker(c, partition), ReplicaId=-1, IsolationLevel=c.pick(0, 1),
           Topics=c.topic(partition[0], Partitions=[entry]), TimeoutMs=TIMEOUT_MS)


def offset_for_leader_epoch(c: Client) -> None:
    partition = c.any_partition()
    epochs = c.symbols.epochs.get(partition, [0])
    period = c.pick(*range(len(epochs)))
    if period < len(epochs) - 1:
        c.facts.add("now: earlier epoch")
    entry = dict(Partition=partition[1], CurrentLeaderEpoch=current_epoch(c, partition),
                 LeaderEpoch=c.usually(epochs[period], -1, epochs[-1] + 100))
    c.call("OffsetForLeaderEpoch", some_broker(c, partition), ReplicaId=-1,
           Topics=c.topic(partition[0], Partitions=[entry]))


def delete_records(c: Client) -> None:
    partition = c.any_partition()
    entry = dict(PartitionIndex=partition[1], Offset=some_offset(c, partition))
    if not errors_of(c.call("DeleteRecords", c.leader(partition), TimeoutMs=TIMEOUT_MS,
                            Topics=c.topic(partition[0], Partitions=[entry]))):
        c.facts.add("records deleted")


def expire_records(c: Client) -> None:
    topic = c.partition()[0]
    c.configure(TOPIC_RESOURCE, topic, {"cleanup.policy": "delete", "retention.ms": 1})
    until("retention", lambda: all(c.list_offset(partition, EARLIEST) == c.list_offset(partition)
                                   for partition in c.partitions if partition[0] == topic))
    if len(c.ports) > 1:
        time.sleep(1)  # Kafka's followers learn the log start offset with their next fetch.
    c.configure(TOPIC_RESOURCE, topic, {"retention.ms": None})
    c.await_metadata()
    c.facts.add("records deleted")


def compact(c: Client) -> None:
    """Compacts all records of a topic, and then turns compaction off again."""
    topic = c.partition()[0]

    def append(partition: Partition, key: str) -> int:
        time.sleep(0.003)  # Kafka rolls a segment when a record is segment.ms newer than the first.
        record = dict(Timestamp=time.time_ns() // 1_000_000, Key=key.encode(), Value=b"")
        return int(send_batch(c, partition, records.build([record]))["BaseOffset"])

    partitions = [partition for partition in sorted(c.partitions) if partition[0] == topic]
    superseded = {partition: append(partition, "twice") for partition in partitions}
    for partition in partitions:
        append(partition, "twice")
    configs = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}
    c.configure(TOPIC_RESOURCE, topic, configs)
    c.await_metadata()
    for partition in partitions:
        append(partition, f"last {c.step}")
    for partition, offset in superseded.items():
        until("compaction", lambda: all(
            record["Offset"] != offset
            for record in next(values_of(read(c, partition, offset)[1], "Consumed"))))
    if len(c.ports) > 1:
        time.sleep(1)  # Each of Kafka's followers compacts by itself.
    c.configure(TOPIC_RESOURCE, topic, dict.fromkeys(configs))
    c.await_metadata()
    c.facts.add("compacted")
