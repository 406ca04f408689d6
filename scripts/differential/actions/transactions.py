"""Idempotent producers, and transactions with and without KIP-890."""

import time

from differential import records
from differential.actions import groups, log
from differential.client import TRANSACTION_KEY, Client, Producer, errors_of, until
from differential.symbols import Partition
from lib.kafka_codec import Message, values_of

LONG_TIMEOUT_MS, SHORT_TIMEOUT_MS = 900_000, 3000
MARKER_TIMEOUT_S = 2
FIRST_VERSIONS_OF_KIP_890 = {"Produce": 12, "EndTxn": 5, "TxnOffsetCommit": 5}


def version_for(c: Client, producer: Producer, api: str) -> int:
    first = FIRST_VERSIONS_OF_KIP_890[api]
    return c.version(api, first) if producer.uses_kip_890 else c.version(api, 0, first - 1)


def coordinator(producer: Producer) -> int | tuple[int, str]:
    return (TRANSACTION_KEY, producer.transactional_id) if producer.transactional_id else 1


def state_of(c: Client, producer: Producer) -> str:
    response = c.query("DescribeTransactions", coordinator(producer), 0,
                       TransactionalIds=[producer.transactional_id])
    return str(response["TransactionStates"][0]["TransactionState"])


def identity(c: Client, producer: Producer, may_be_wrong: bool = True) -> Message:
    right = dict(TransactionalId=producer.transactional_id, ProducerId=producer.id,
                 ProducerEpoch=producer.epoch)
    wrong: Message = c.usually({}, {"ProducerEpoch": max(producer.epoch - 1, 0)},
                               {"ProducerEpoch": producer.epoch + 2}, {"ProducerId": 1 << 40})
    return right | wrong if may_be_wrong else right


def adopt(c: Client, producer: Producer, response: Message) -> None:
    """Takes the id and epoch of a response, and waits until the markers are written."""
    new = response.get("ProducerId", producer.id), response.get("ProducerEpoch", producer.epoch)
    if not errors_of(response) and new != (producer.id, producer.epoch):
        producer.id, producer.epoch = new
        producer.sequences.clear()
        c.symbols.producers.setdefault(producer.id, f"producer {len(c.symbols.producers)}")
    if producer.transactional_id:
        until("transaction markers", lambda: not state_of(c, producer).startswith("Prepare"))
        producer.marked |= producer.added
        # These requests also wait for the leaders.  See "High watermark" in differences.md.
        response["LogEnds"] = sum(map(c.list_offset, c.partitions))
        if time.monotonic() - c.step_start_s >= MARKER_TIMEOUT_S:
            c.trace[-1] = c.trace[-1]._replace(facts=c.trace[-1].facts | {"now: slow markers"})


def initialize(c: Client, producer: Producer, timeout_ms: int = LONG_TIMEOUT_MS,
               resumes: bool = False) -> None:
    request: Message = {"TransactionalId": producer.transactional_id}
    if resumes:  # See "Rejected requests" in differences.md.
        is_ongoing = producer.transactional_id and state_of(c, producer) == "Ongoing"
        request = identity(c, producer, may_be_wrong=not is_ongoing)
    adopt(c, producer, c.call("InitProducerId", coordinator(producer), **request,
                              TransactionTimeoutMs=timeout_ms))


def initialized(c: Client, *candidates: Producer) -> Producer:
    producer: Producer = c.pick(*candidates or c.producers[1:])
    if producer.id < 0:
        initialize(c, producer)
    return producer


def init_producer(c: Client) -> None:
    producer = c.pick(*c.producers)
    initialize(c, producer, c.usually(LONG_TIMEOUT_MS, 0, LONG_TIMEOUT_MS + 1),
               resumes=c.chance(0.5) and producer.id >= 0)


def add_partition(c: Client, producer: Producer, partition: Partition, may_be_wrong: bool) -> None:
    request = dict(identity(c, producer, may_be_wrong),
                   Topics=c.topic(partition[0], Partitions=[partition[1]]))
    producer.added.add(partition)
    c.call("AddPartitionsToTxn", coordinator(producer), c.version("AddPartitionsToTxn", 0, 3),
           **{"V3AndBelow" + name: value for name, value in request.items()})


def add_partitions(c: Client) -> None:
    add_partition(c, initialized(c, c.producers[1]), c.any_partition(), True)


def abort(c: Client, producer: Producer) -> None:
    """Aborts as a client does after an error.  See "Rejected requests" in differences.md."""
    adopt(c, producer, c.call("EndTxn", coordinator(producer), 5, Committed=False,
                              **identity(c, producer, may_be_wrong=False)))


def send(c: Client, producer: Producer, partition: Partition, batch: bytes) -> bool:
    """Returns true if the batch is acknowledged."""
    if partition in producer.rejected_in:
        c.facts.add("now: follows a rejected batch")
    identifier = (partition, batch[records.PRODUCER_FIELDS])
    if any(identifier == (place, sent[records.PRODUCER_FIELDS]) for place, sent in producer.sent):
        c.facts.add("now: duplicate")
    errors = errors_of(log.send_batch(c, partition, batch, version_for(c, producer, "Produce"),
                                      producer.transactional_id))
    if (errors or "now: duplicate" in c.facts) and producer.transactional_id:
        producer.rejected_in.add(partition)
    if errors & {"INVALID_RECORD", "MESSAGE_TOO_LARGE"} and producer.uses_kip_890:
        c.facts.add("now: invalid batch")
        abort(c, producer)
    return not errors


def write(c: Client, producer: Producer, may_be_wrong: bool = True) -> None:
    partition, batch_records = c.partition(), log.random_records(c)
    if may_be_wrong and partition in producer.rejected_in and not producer.uses_kip_890:
        if c.chance(0.9):  # See "Writes outside a transaction" in differences.md.
            initialize(c, producer)
    epoch, sequence = producer.epoch, producer.sequences.get(partition, 0)
    if producer.transactional_id and not producer.uses_kip_890 and c.chance(0.9):
        add_partition(c, producer, partition, False)
    if may_be_wrong:
        epoch, sequence = c.usually((epoch, sequence), (epoch, sequence + 5), (epoch, 0),
                                    (max(epoch - 1, 0), sequence))
    if sequence > producer.sequences.get(partition, 0):
        c.facts.add("now: gap")
        if partition in producer.marked and partition not in dict(producer.sent):
            c.facts.add("now: gap after only markers")
    batch = records.build(batch_records, records.TRANSACTIONAL if producer.transactional_id else 0,
                          producer.id, epoch, sequence)
    if send(c, producer, partition, batch) and "now: duplicate" not in c.facts:
        producer.rejected_in.discard(partition)
        producer.sequences[partition] = sequence + len(batch_records)
        producer.sent.append((partition, batch))


def produce_idempotent(c: Client) -> None:
    producer = initialized(c, c.producers[0])
    if c.chance(0.05):  # The Java client bumps its epoch like this after a failed batch.
        producer.epoch += 1
        producer.sequences.clear()
    write(c, producer)


def produce_transactional(c: Client) -> None:
    write(c, initialized(c))


def resend(c: Client) -> None:
    producer = c.pick(*c.producers)
    if producer.sent:
        partition, batch = c.pick(producer.sent[-1], c.pick(*producer.sent))
        send(c, producer, partition, batch)


def commit_in_transaction(c: Client) -> None:
    producer = initialized(c)
    if not producer.uses_kip_890 and c.chance(0.9):
        c.call("AddOffsetsToTxn", coordinator(producer), **identity(c, producer), GroupId=c.group)
    response = groups.call(c, "TxnOffsetCommit", version_for(c, producer, "TxnOffsetCommit"),
                           **identity(c, producer), **groups.commit_request(c))
    if not errors_of(response):
        c.facts.add(f"offset sent by {'new' if producer.uses_kip_890 else 'old'}")
    elif producer.uses_kip_890:
        abort(c, producer)


def end(c: Client, producer: Producer, may_be_wrong: bool = True) -> None:
    request = dict(identity(c, producer, may_be_wrong), Committed=c.chance(0.6))
    version = version_for(c, producer, "EndTxn")
    for _ in range(c.usually(1, 2)):  # A client repeats the request if the response is lost.
        adopt(c, producer, c.call("EndTxn", coordinator(producer), version, **request))


def end_transaction(c: Client) -> None:
    end(c, initialized(c))


def end_all(c: Client) -> None:
    for producer in c.producers[1:]:
        if producer.id >= 0 and state_of(c, producer) == "Ongoing":
            end(c, producer, may_be_wrong=False)


def time_out_transaction(c: Client) -> None:
    producer = c.pick(*c.producers[1:])
    initialize(c, producer, SHORT_TIMEOUT_MS)
    write(c, producer, may_be_wrong=False)
    until("the transaction timeout", lambda: state_of(c, producer) in ("CompleteAbort", "Empty"))
    c.facts.add("now: timed out")
    c.pick(write, end)(c, producer, may_be_wrong=False)
    initialize(c, producer, resumes=c.chance(0.5))
    initialize(c, producer)


def await_expiry(c: Client) -> None:
    for producer in c.producers[1:]:
        until("transactional id expiry", lambda: not state_of(c, producer), 90)
    for topic, index in c.partitions:
        until("producer id expiry", lambda: not any(values_of(c.query(
            "DescribeProducers", c.leader((topic, index)), 0,
            Topics=c.topic(topic, PartitionIndexes=[index])), "ActiveProducers")), 90)


def describe_producers(c: Client) -> None:
    topic, index = c.any_partition()
    c.call("DescribeProducers", c.leader((topic, index)),
           Topics=c.topic(topic, PartitionIndexes=[index]))


def describe_transaction(c: Client) -> None:
    producer = c.pick(*c.producers[1:])
    c.call("DescribeTransactions", coordinator(producer),
           TransactionalIds=[producer.transactional_id])


def list_transactions(c: Client) -> None:
    producer = initialized(c)
    c.call("ListTransactions", coordinator(producer), ProducerIdFilters=[producer.id],
           StateFilters=c.pick([], ["Ongoing"], ["Empty", "CompleteCommit"], ["Wrong", "Dead"]),
           TransactionalIdPattern=c.usually(None, ".*new", "new", "", "("))
