"""Reads committed records and committed offsets with librdkafka."""

import time
from typing import cast

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

from lib.walrusd_process import PATIENCE_S

MOVING = (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE,
          KafkaError.COORDINATOR_LOAD_IN_PROGRESS)


def committed_offset(bootstrap: str, group: str, topic: str) -> int:
    """Of partition 0.  librdkafka leaves it to its caller to ask the next coordinator."""
    end = time.monotonic() + PATIENCE_S
    while True:
        asker = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0})
        try:
            return int(asker.committed([TopicPartition(topic, 0)], PATIENCE_S)[0].offset)
        except KafkaException as failure:
            if failure.args[0].code() not in MOVING or time.monotonic() > end:
                raise
        finally:
            asker.close()


def consumer_of(bootstrap: str, group: str = "readers",
                isolation: str = "read_committed") -> Consumer:
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0,
                     "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True,
                     "isolation.level": isolation, "fetch.wait.max.ms": 10})


def read(bootstrap: str, topic: str,
         isolation: str = "read_committed") -> list[tuple[int, bytes | None, bytes | None]]:
    """Returns the offset, key and value of every record in partition 0."""
    consumer = consumer_of(bootstrap, isolation=isolation)
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = []
    while (message := consumer.poll(PATIENCE_S)) is not None and not message.error():
        found.append((cast(int, message.offset()), message.key(), message.value()))
    consumer.close()
    error = None if message is None else message.error()
    assert error and error.code() == KafkaError._PARTITION_EOF, error
    return found
