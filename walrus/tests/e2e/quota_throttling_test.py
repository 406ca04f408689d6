"""Byte-rate quotas report throttle_time_ms and mute the connection, on one broker and on three."""

import time

from lib.kafka_wire import Wire, batch, error_code, fetch, produce, request
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import set_quota

RATE = 2_000
RECORDS = batch(b"x" * 3_000)  # One and a half seconds of the quota; the first second is free.


@on_one_and_three
class QuotaThrottling:
    def set_quota(self, client: Wire, name: str, remove: bool = False) -> None:
        """Returns when the broker of `client` has applied the change."""
        response = client.ask("AlterClientQuotas", 0, **set_quota("ANONYMOUS", name, RATE, remove))
        self.assertEqual(error_code(response), 0)

    def test_a_producer_is_told_how_long_its_next_request_waits(self) -> None:
        topic = self.topic()
        large = produce(topic, batch(b"x" * 200 * RATE))
        with self.wire(topic) as client, self.wire(topic) as operator:
            self.set_quota(operator, "producer_byte_rate")
            # Waiting 200 seconds for this response would exceed the socket's timeout.
            self.assertGreater(client.ask("Produce", 7, **large)["ThrottleTimeMs"], 100_000)
            client.send(request("Produce", 7, **large))
            self.set_quota(operator, "producer_byte_rate", remove=True)
            # The second request was held back until the quota was removed.
            self.assertEqual(client.response("Produce", 7)["ThrottleTimeMs"], 0)

    def test_a_consumer_is_told_its_throttle_time(self) -> None:
        topic = self.topic()
        with self.wire(topic) as client:
            self.until("an append", lambda: client.produce(topic, RECORDS)[0] == 0)
            self.await_readable(topic)
            self.set_quota(client, "consumer_byte_rate")
            began = time.monotonic()
            self.assertGreater(client.ask("Fetch", 4, **fetch(topic, 0))["ThrottleTimeMs"], 400)
            # This old version gets its response only after the throttle time.
            self.assertGreater(time.monotonic() - began, 0.4)
            self.set_quota(client, "consumer_byte_rate", remove=True)


if __name__ == "__main__":
    run_tests()
