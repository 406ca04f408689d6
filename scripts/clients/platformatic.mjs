// platformatic.mjs BOOTSTRAP NAME: groups of both protocols read what was committed.
import assert from 'node:assert';
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka';

const topic = process.argv[3], client = { clientId: topic, bootstrapBrokers: process.argv[2].split(',') };
const admin = new Admin(client);
await admin.createTopics({ topics: [topic], partitions: 1, replicas: client.bootstrapBrokers.length });
const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true, transactionalId: topic });
for (const value of ['abort', 'commit']) {
  const transaction = await producer.beginTransaction();
  await transaction.send({ messages: [{ topic, value }] });
  await transaction[value]();
}
for (const groupProtocol of ['classic', 'consumer']) {
  const groupId = `${topic}-${groupProtocol}`;
  const consumer = new Consumer({ ...client, groupId, groupProtocol, deserializers: stringDeserializers });
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest', isolationLevel: 1, maxWaitTime: 100 });
  assert.equal((await new Promise(resolve => stream.once('data', resolve))).value, 'commit');
  await consumer.close(true);
  await admin.deleteGroups({ groups: [groupId] });
}
await admin.deleteTopics({ topics: [topic] });
process.exit(0);
