"""librdkafka_test.py BOOTSTRAP: copies a topic in transactions, and aborts every third."""

import itertools
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer

COUNT = 600
SERVERS = {"bootstrap.servers": sys.argv[1]}


def reader(topic):
    consumer = Consumer({**SERVERS, "group.id": topic, "group.protocol": "consumer",
                         "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([f"^{topic}.*"])
    return consumer


def values(consumer, count):
    return [each.value() for each in consumer.consume(count, 2) if not each.error()]


plain = Producer({**SERVERS, "enable.idempotence": True})
for number in range(COUNT):
    plain.produce("rd-in", str(number))
assert plain.flush(60) == 0

source, copier = reader("rd-in"), Producer({**SERVERS, "transactional.id": "rd"})
copier.init_transactions()
for turn in itertools.count():
    if not (taken := values(source, 10)):
        continue
    copier.begin_transaction()
    try:
        for value in taken:
            copier.produce("rd-out", value)
        copier.send_offsets_to_transaction(source.position(source.assignment()),
                                           source.consumer_group_metadata())
        time.sleep(0.2)
        if turn % 3:
            copier.commit_transaction()
            if int(taken[-1]) == COUNT - 1:
                break
            continue
    except KafkaException as failure:
        assert failure.args[0].txn_requires_abort() or failure.args[0].retriable(), failure
    copier.abort_transaction()
    for place in source.committed(source.assignment()):
        place.offset = place.offset if place.offset >= 0 else OFFSET_BEGINNING
        source.seek(place)

copy, found = reader("rd-out"), []
while COUNT - 1 not in found:
    found += map(int, values(copy, COUNT))
assert found == list(range(COUNT)), found
