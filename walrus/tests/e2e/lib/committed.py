"""What a group has committed, also while its coordinator moves."""

import time

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition  # type: ignore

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
