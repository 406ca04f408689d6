"""Byte-rate quotas report throttle_time_ms and mute the connection, on one broker and on three."""

import struct
import time

from lib.kafka_wire import FETCH, PRODUCE, Wire, batch, fetch, produce, request, text
from lib.one_and_three import on_one_and_three, run_tests

ALTER_CLIENT_QUOTAS = 49
RATE = 2_000
RECORDS = batch(b"x" * 3_000)  # One and a half seconds of the quota; the first second is free.


def produce_throttle_ms(response: bytes) -> int:
    return struct.unpack(">i", response[-4:])[0]


@on_one_and_three
class QuotaThrottling:
    def set_quota(self, client: Wire, name: str, remove: bool = False) -> None:
        """Returns when the broker of `client` has applied the change."""
        body = (struct.pack(">ii", 1, 1) + text("user") + text("ANONYMOUS") + struct.pack(">i", 1) +
                text(name) + struct.pack(">d??", RATE, remove, False))
        self.assertEqual(client.ask(ALTER_CLIENT_QUOTAS, 0, body)[8:10], b"\0\0")

    def test_a_producer_is_told_how_long_its_next_request_waits(self) -> None:
        topic = self.topic()
        large = produce(topic, batch(b"x" * 200 * RATE))
        with self.wire(topic) as client, self.wire(topic) as operator:
            self.set_quota(operator, "producer_byte_rate")
            # Waiting 200 seconds for this response would exceed the socket's timeout.
            self.assertGreater(produce_throttle_ms(client.ask(PRODUCE, 7, large)), 100_000)
            client.send(request(PRODUCE, 7, large))
            self.set_quota(operator, "producer_byte_rate", remove=True)
            # The second request was held back until the quota was removed.
            self.assertEqual(produce_throttle_ms(client.receive()), 0)

    def test_a_consumer_is_told_its_throttle_time(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            self.until("an append", lambda: client.produce(topic, RECORDS)[0] == 0)
            self.await_readable(topic)
            self.set_quota(client, "consumer_byte_rate")
            began = time.monotonic()
            response = client.ask(FETCH, 4, fetch(topic, 0))
            throttle_ms = struct.unpack_from(">i", response)[0]
            self.assertGreater(throttle_ms, 400)
            # This old version gets its response only after the throttle time.
            self.assertGreater(time.monotonic() - began, 0.4)
            self.set_quota(client, "consumer_byte_rate", remove=True)


if __name__ == "__main__":
    run_tests()
