// kafkajs.mjs BOOTSTRAP NAME: a group reads what was committed, and once more after a reset.
import assert from 'node:assert';
import { Kafka } from 'kafkajs';

const kafka = new Kafka({ brokers: process.argv[2].split(',') });
const topic = process.argv[3], groupId = topic;
const admin = kafka.admin(), producer = kafka.producer({ transactionalId: topic, idempotent: true });
await Promise.all([admin.connect(), producer.connect()]);
await admin.createTopics({ topics: [{ topic }] });
for (const value of ['abort', 'commit']) {
  const transaction = await producer.transaction();
  await transaction.send({ topic, messages: [{ value }] });
  await transaction[value]();
}
for (let round = 0; round < 2; ++round) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic, fromBeginning: true });
  const { message } = await new Promise(eachMessage => consumer.run({ eachMessage }));
  assert.equal(message.value.toString(), 'commit');
  await consumer.disconnect();
  assert.ok((await admin.fetchOffsets({ groupId }))[0].partitions[0].offset > message.offset);
  await admin.resetOffsets({ groupId, topic, earliest: true });
}
process.exit(0);
