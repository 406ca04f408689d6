"""librdkafka_test.py prepare|finish|read BOOTSTRAP TOPIC: writes or reads a log with long gaps.

prepare  writes the log, waits until all of it is compacted, and prints the keys that remain
finish   appends the key "last"
read     prints the key of each committed record, up to the key "last"
"""

import sys
import time
from collections.abc import Iterator

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

action, bootstrap, topic = sys.argv[1:]
SETTINGS = {"bootstrap.servers": bootstrap, "log_level": 0}
UPDATES = 210_000  # More than two of the largest batches that compaction writes.


def produce(producer: Producer, keys: list[str], value: str | None = "v") -> None:
    for key in keys:
        producer.produce(topic, key=key, value=value)
    assert producer.flush(120) == 0


def read(stop_at_end: bool) -> Iterator[str]:
    consumer = Consumer({**SETTINGS, "group.id": topic, "enable.partition.eof": stop_at_end,
                         "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    while True:
        message = consumer.poll()
        if not message.error():
            yield message.key().decode()
        elif message.error().code() == KafkaError._PARTITION_EOF:
            return consumer.close()


def prepare() -> None:
    admin = AdminClient(SETTINGS)
    config = {"cleanup.policy": "compact", "max.compaction.lag.ms": "3000",
              "delete.retention.ms": "1000"}
    admin.create_topics([NewTopic(topic, 1, config=config)])[topic].result()
    producer = Producer({**SETTINGS, "enable.idempotence": True, "linger.ms": 50,
                         "queue.buffering.max.messages": 2 * UPDATES})
    produce(producer, ["start"] * UPDATES + ["middle"] * UPDATES)
    aborter = Producer({**SETTINGS, "transactional.id": topic})
    aborter.init_transactions()
    aborter.begin_transaction()
    produce(aborter, ["aborted"] * 5_000)
    aborter.abort_transaction()
    produce(producer, ["kept"] + ["deleted"] * UPDATES)
    produce(producer, ["deleted"], None)
    expected = ["start", "middle", "kept"]
    while True:
        time.sleep(5)
        if [key for key, _ in zip(read(stop_at_end=True), range(4))] == expected:
            break
    print(*expected, sep="\n")


if action == "prepare":
    prepare()
elif action == "finish":
    produce(Producer({**SETTINGS, "enable.idempotence": True}), ["last"])
else:
    for found in read(stop_at_end=False):
        print(found, flush=True)
        if found == "last":
            break
