// kafkajs.mjs BOOTSTRAP NAME: records of every kind, groups, seeking, administration, transactions.
import assert from 'node:assert';
import { compressionsAlgorithms } from '@platformatic/kafka';
import kafkajs from 'kafkajs';
import { CODECS, START, assertArrived, brokers, causes, samples, tryAll, until, untilEqual } from './features.mjs';

const { CompressionCodecs, ConfigResourceTypes, Kafka, Partitioners, logLevel } = kafkajs;
let consumersDisconnected = 0;
const logCreator = () => ({ log }) => {
  if (log.message.startsWith('Crash: KafkaJSConnection')) ++consumersDisconnected;
  console.error(JSON.stringify(log));
};
const kafka = new Kafka({ brokers, logLevel: logLevel.WARN, logCreator });

// kafkajs brings gzip alone, and takes the others from its user.
for (const [type, name] of [...CODECS.entries()].slice(2)) {
  const { compressSync, decompressSync } = compressionsAlgorithms[name];
  CompressionCodecs[type] = () => ({
    compress: async encoder => compressSync(encoder.buffer),
    decompress: async bytes => decompressSync(bytes),
  });
}

async function connected(client, closers) {
  closers.push(() => client.disconnect());
  await client.connect();
  return client;
}

const producer = (closers, options) =>
  connected(kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options }), closers);

async function withTopic(topic, closers, numPartitions = 1, configEntries = []) {
  const admin = await connected(kafka.admin(), closers);
  await admin.createTopics({ topics: [{ topic, numPartitions, configEntries }] });
  return admin;
}

// Records 0, 1, ... with a second between them, each once.
async function fill(topic, closers, count, partition = 0) {
  const messages = Array.from({ length: count }, (_, i) => ({ partition, value: `${i}`, timestamp: START + i * 1000 }));
  await (await producer(closers, { idempotent: true })).send({ topic, messages });
}

async function member(topic, closers, groupId = topic) {
  const consumer = await connected(kafka.consumer({ groupId, maxWaitTimeInMs: 100, heartbeatInterval: 200 }), closers);
  const state = { consumer, got: [], partitions: [], offsets: () => state.got.map(({ offset }) => +offset) };
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => (state.partitions = payload.memberAssignment[topic] ?? []));
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void state.got.push(message) });
  return state;
}

const committed = async (admin, topic, groupId = topic) =>
  (await admin.fetchOffsets({ groupId, topics: [topic] }))[0].partitions
    .sort((a, b) => a.partition - b.partition).map(({ offset }) => +offset);

const plain = ({ key, value, headers }) => ({
  key: key?.toString() ?? null,
  value: value?.toString() ?? null,
  headers: Object.fromEntries(Object.entries(headers).map(([name, bytes]) => [name, bytes.toString()])),
});

await tryAll({
  async records(topic, closers) {
    await withTopic(topic, closers);
    const [plainly, once] = [await producer(closers), await producer(closers, { idempotent: true })];
    const ways = [...CODECS.keys()].map(compression => [once, { compression }]);
    const sent = [];
    for (const [by, options] of [...ways, [plainly, { acks: 1 }], [plainly, { acks: -1 }]]) {
      const messages = samples(JSON.stringify(options));
      await by.send({ topic, messages, ...options });
      sent.push(...messages);
    }
    const { got } = await member(topic, closers);
    // Nobody says whether these arrive.
    await until('a record with acks=0', async () => {
      await plainly.send({ topic, acks: 0, messages: [{ value: 'unanswered' }] });
      return got.some(({ value }) => value?.toString() === 'unanswered');
    });
    assertArrived(got.map(plain), sent);
  },

  async groups(topic, closers) {
    const admin = await withTopic(topic, closers, 2);
    const first = await member(topic, closers), second = await member(topic, closers);
    await untilEqual(() => [...first.partitions, ...second.partitions].sort(), [0, 1]);
    for (const partition of [0, 1]) await fill(topic, closers, 5, partition);
    await untilEqual(() => committed(admin, topic), [5, 5]);
    assert.ok(first.got.length >= 5 && second.got.length >= 5);
    const [described] = (await admin.describeGroups([topic])).groups;
    assert.equal(described.members.length, 2);
    await until('the group in the list', async () => (await admin.listGroups()).groups.some(({ groupId }) => groupId === topic));
    await second.consumer.disconnect();
    await untilEqual(() => first.partitions.length, 2);
    await first.consumer.disconnect();

    await fill(topic, closers, 1);
    const again = await member(topic, closers);
    await untilEqual(() => committed(admin, topic), [6, 5]);
    assert.equal(again.offsets()[0], 5);
    await again.consumer.disconnect();
    await untilEqual(async () => (await admin.describeGroups([topic])).groups[0].state, 'Empty');
    await admin.deleteGroups([topic]);
    await untilEqual(() => committed(admin, topic), [-1, -1]);
  },

  async seeking(topic, closers) {
    const admin = await withTopic(topic, closers);
    await fill(topic, closers, 5);
    const [{ offset: byTime }] = await admin.fetchTopicOffsetsByTimestamp(topic, START + 2500);
    assert.equal(byTime, '3');
    const reader = await member(topic, closers);
    await until('the end', () => reader.offsets().includes(4));
    for (const [offset, expected] of [['-2', 0], [byTime, 3]]) {
      reader.got.length = 0;
      reader.consumer.seek({ topic, partition: 0, offset });
      await until('the end', () => reader.offsets().includes(4));
      assert.equal(reader.offsets()[0], expected);
    }
    reader.got.length = 0;
    reader.consumer.pause([{ topic }]);
    reader.consumer.seek({ topic, partition: 0, offset: (await admin.fetchTopicOffsets(topic))[0].high });
    assert.deepEqual(reader.consumer.paused(), [{ topic, partitions: [0] }]);
    reader.consumer.resume([{ topic }]);
    await until('a record behind the end', async () => (await fill(topic, closers, 1), reader.got.length > 0));
    assert.ok(reader.offsets()[0] >= 5);
  },

  async offsets(topic, closers) {
    const admin = await withTopic(topic, closers), groupId = topic;
    await fill(topic, closers, 5);
    for (const [move, expected] of [
      [() => admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '2' }] }), 2],
      [() => admin.resetOffsets({ groupId, topic, earliest: true }), 0],
    ]) {
      // kafkajs moves offsets with an internal consumer.  If that consumer loses its connection
      // during the commit, it forgets the offset, and the call still succeeds.
      for (let before; before !== consumersDisconnected; await move()) before = consumersDisconnected;
      const reader = await member(topic, closers);
      await untilEqual(() => committed(admin, topic), [5]);
      assert.equal(reader.offsets()[0], expected);
      await reader.consumer.disconnect();
      await untilEqual(async () => (await admin.describeGroups([groupId])).groups[0].state, 'Empty');
    }
    await admin.resetOffsets({ groupId, topic, earliest: false });
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic], resolveOffsets: true });
    assert.equal(partitions[0].offset, '5');
  },

  async topics(topic, closers) {
    const admin = await withTopic(topic, closers, 2, [{ name: 'retention.ms', value: '3600000' }]);
    const resource = { type: ConfigResourceTypes.TOPIC, name: topic };
    const retention = async () => (await admin.describeConfigs({ resources: [{ ...resource, configNames: ['retention.ms'] }] }))
      .resources[0].configEntries[0].configValue;
    await untilEqual(retention, '3600000');
    await admin.alterConfigs({ resources: [{ ...resource, configEntries: [{ name: 'retention.ms', value: '7200000' }] }] });
    await untilEqual(retention, '7200000');
    await fill(topic, closers, 5);
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '3' }] });
    await untilEqual(async () => (await admin.fetchTopicOffsets(topic)).find(({ partition }) => partition === 0),
      { partition: 0, offset: '5', high: '5', low: '3' });
    await admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] });
    await untilEqual(async () => (await admin.fetchTopicMetadata()).topics.find(({ name }) => name === topic).partitions.length, 3);
    await untilEqual(async () => (await admin.describeCluster()).brokers.length, brokers.length);
    await admin.deleteTopics({ topics: [topic] });
    await untilEqual(async () => (await admin.listTopics()).includes(topic), false);
  },

  async transactions(topic, closers) {
    const admin = await withTopic(topic, closers), groupId = `${topic}-source`;
    const writer = await producer(closers, { transactionalId: topic, idempotent: true });
    for (const [value, offset] of [['abort', '9'], ['commit', '7'], ['abort', '9']]) {
      const transaction = await writer.transaction();
      await transaction.send({ topic, messages: [{ value }] });
      await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions: [{ partition: 0, offset }] }] });
      await transaction[value]();
    }
    await fill(topic, closers, 1);
    const { got } = await member(topic, closers);
    await untilEqual(() => got.slice(0, 2).map(({ value }) => value.toString()), ['commit', '0']);
    await untilEqual(() => committed(admin, topic, groupId), [7]);
  },
}, error => causes(error).some(({ name }) => name.startsWith('KafkaJSConnection')));
