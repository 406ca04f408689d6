"""Fills brokers with segments, as months of restarts and rollovers would."""

from collections.abc import Callable

from confluent_kafka import Producer

from lib.kafka_wire import Wire
from lib.waiting import PATIENCE_S, while_progressing

FULL_PARTITIONS = 200


def fill_with_segments(address: str, topic: str, is_full: Callable[[], bool],
                       configs: dict[str, str] | None = None) -> int:
    """Creates `topic` and writes one record per segment until `is_full()` returns true.

    Returns the number of acknowledged records.
    """
    with Wire(address) as client:
        created = client.create_topic(topic, FULL_PARTITIONS,
                                      {"walrus.segment.records": "1", **(configs or {})})
    assert created == (0, None), created
    producer = Producer({"bootstrap.servers": address, "batch.num.messages": 1, "linger.ms": 0,
                         "retry.backoff.ms": 10, "topic.metadata.refresh.fast.interval.ms": 10,
                         "log_level": 0})
    acknowledged: list[bool] = []

    def write_a_round() -> bool:
        if is_full():
            return True
        if len(producer) == 0:
            for partition in range(FULL_PARTITIONS):
                producer.produce(topic, b"record", partition=partition,
                                 on_delivery=lambda error, _: acknowledged.append(error is None))
        producer.flush(0.5)
        return False

    while_progressing(lambda: f"the brokers to be full, with {sum(acknowledged)} records "
                              f"acknowledged and {len(producer)} pending",
                      write_a_round, lambda: sum(acknowledged), interval_s=0)
    producer.purge()
    producer.flush(PATIENCE_S)
    return sum(acknowledged)
