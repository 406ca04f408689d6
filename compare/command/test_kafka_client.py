"""A client program with transactions, for command_driver_test.py."""

import base64
import json
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

CONFIG = {"bootstrap.servers": sys.argv[1]}
clients = {}


def append(request):
    outcomes = []
    clients["producer"].produce(request["topic"], base64.b64decode(request["value"]),
                                on_delivery=lambda *outcome: outcomes.append(outcome))
    clients["producer"].flush()
    if outcomes[0][0]:
        raise KafkaException(outcomes[0][0])
    return {"offset": outcomes[0][1].offset()}


def read(request):
    consumer = clients.get("consumer") or clients.setdefault("consumer", Consumer(
        {**CONFIG, "group.id": "unused", "enable.partition.eof": True, "fetch.wait.max.ms": 10}))
    consumer.assign([TopicPartition(request["topic"], 0, request["offset"])])
    records = []
    while len(records) < request["limit"] and not (message := consumer.poll()).error():
        records.append({"offset": message.offset(),
                        "value": base64.b64encode(message.value()).decode()})
    return {"records": records}


def handle(request):
    operation = request["op"]
    if operation == "create":
        admin = AdminClient(CONFIG)
        admin.create_topics([NewTopic(request["topic"], 1, 1)])[request["topic"]].result()
    if operation == "init":
        clients["producer"] = Producer({**CONFIG, "transactional.id": request["transactional_id"]})
        clients["producer"].init_transactions()
    if operation in ("begin", "commit", "abort"):
        getattr(clients["producer"], operation + "_transaction")()
    return {"append": append, "read": read}.get(operation, lambda _: {})(request)


for line in sys.stdin:
    asked = json.loads(line)
    try:
        reply = {"ok": True, **handle(asked)}
    except KafkaException as error:
        reply = {"ok": False, "error": str(error)}
    print(json.dumps({"id": asked["id"], **reply}), flush=True)
