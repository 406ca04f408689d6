// platformatic.mjs BOOTSTRAP NAME: records of every kind, groups of both protocols, seeking,
// administration, transactions.
import assert from 'node:assert';
import { Admin, ConfigResourceTypes, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka';
import { CODECS, START, assertArrived, brokers, causes, samples, tryAll, until, untilEqual } from './features.mjs';

function made(Client, closers, options) {
  const client = new Client({ clientId: 'try', bootstrapBrokers: brokers, ...options });
  closers.push(() => Client === Consumer ? client.close(true) : client.close());
  return client;
}

const producer = (closers, options) => made(Producer, closers, { serializers: stringSerializers, ...options });

async function withTopic(topic, closers, partitions = 1, configs = []) {
  const admin = made(Admin, closers);
  await admin.createTopics({ topics: [topic], partitions, replicas: -1, configs });
  return admin;
}

// Records 0, 1, ... with a second between them, each once.
function fill(topic, closers, count, partition = 0) {
  const messages = Array.from({ length: count }, (_, i) => ({ topic, partition, value: `${i}`, timestamp: BigInt(START + i * 1000) }));
  return producer(closers, { idempotent: true }).send({ messages });
}

// `got()` throws what the stream has failed with.
async function member(topic, closers, { groupId = topic, groupProtocol = 'classic', ...options } = {}) {
  const pace = groupProtocol === 'classic' ? { heartbeatInterval: 200 } : {};
  const consumer = made(Consumer, closers, { groupId, groupProtocol, deserializers: stringDeserializers, ...pace });
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest', maxWaitTime: 100, ...options });
  const messages = [];
  let failure;
  stream.on('data', message => messages.push(message)).on('error', error => (failure = error));
  const got = () => {
    if (failure) throw failure;
    return messages;
  };
  const partitions = () => (got(), consumer.assignments?.flatMap(({ partitions }) => partitions) ?? []);
  // close() alone tries once, and a member that has not left is waited for a whole session.
  const leave = () => consumer.leaveGroup(true).then(() => consumer.close(true));
  return { consumer, stream, got, partitions, leave, offsets: () => got().map(({ offset }) => Number(offset)) };
}

async function committed(admin, groupId) {
  const [{ topics }] = await admin.listConsumerGroupOffsets({ groups: [groupId] });
  return topics.flatMap(({ partitions }) => partitions).sort((a, b) => a.partitionIndex - b.partitionIndex)
    .map(({ committedOffset }) => Number(committedOffset));
}

const groups = groupProtocol => async (topic, closers) => {
  const admin = await withTopic(topic, closers, 2);
  const listed = () => admin.listGroups({ types: [groupProtocol] });
  const join = () => member(topic, closers, { groupProtocol });
  const first = await join(), second = await join();
  await untilEqual(() => [first, second].map(one => one.partitions().length), [1, 1]);
  for (const partition of [0, 1]) await fill(topic, closers, 5, partition);
  await untilEqual(() => (first.got(), second.got(), committed(admin, topic)), [5, 5]);
  assert.ok(first.got().length >= 5 && second.got().length >= 5);
  await untilEqual(async () => (await listed()).get(topic)?.groupType?.toLowerCase(), groupProtocol);
  if (groupProtocol === 'classic')
    assert.equal((await admin.describeGroups({ groups: [topic] })).get(topic).members.size, 2);
  await second.leave();
  await untilEqual(() => first.partitions().length, 2);
  await first.leave();

  await fill(topic, closers, 1);
  const again = await join();
  await untilEqual(() => (again.got(), committed(admin, topic)), [6, 5]);
  assert.equal(again.offsets()[0], 5);
  await again.leave();
  await untilEqual(async () => (await listed()).get(topic)?.state.toLowerCase(), 'empty');

  await admin.alterConsumerGroupOffsets({ groupId: topic, topics: [{ name: topic, partitionOffsets: [{ partition: 1, offset: 2n }] }] });
  await admin.deleteConsumerGroupOffsets({ groupId: topic, topics: [{ name: topic, partitionIndexes: [0] }] });
  await untilEqual(() => committed(admin, topic), [2]);
  await admin.deleteGroups({ groups: [topic] });
  await untilEqual(async () => (await listed()).has(topic), false);
};

await tryAll({
  async records(topic, closers) {
    await withTopic(topic, closers);
    const [plainly, once] = [producer(closers), producer(closers, { idempotent: true })];
    const ways = CODECS.map(compression => [once, { compression }]);
    const sent = [];
    for (const [by, options] of [...ways, [plainly, { acks: 1 }], [plainly, { acks: -1 }]]) {
      const messages = samples(JSON.stringify(options));
      await by.send({ ...options, messages: messages.map(({ key, value, headers }) => ({ topic, key: key ?? undefined, value: value ?? undefined, headers })) });
      sent.push(...messages);
    }
    const { got } = await member(topic, closers);
    // Nobody says whether these arrive.
    await until('a record with acks=0', async () => {
      await plainly.send({ acks: 0, messages: [{ topic, value: 'unanswered' }] });
      return got().some(({ value }) => value === 'unanswered');
    });
    assertArrived(got().map(({ key, value, headers }) => ({ key: key ?? null, value: value ?? null, headers: Object.fromEntries(headers) })), sent);
  },

  classic: groups('classic'),
  consumer: groups('consumer'),

  async seeking(topic, closers) {
    await withTopic(topic, closers);
    await fill(topic, closers, 5);
    const from = (mode, options) => member(topic, closers, { groupId: `${topic}-${mode}`, mode, ...options });
    const earliest = await from('earliest');
    await untilEqual(() => earliest.offsets().slice(0, 5), [0, 1, 2, 3, 4]);
    const [offset] = (await earliest.consumer.listOffsets({ topics: [topic], timestamp: BigInt(START + 2500) })).get(topic);
    const byTime = await from('manual', { offsets: [{ topic, partition: 0, offset }] });
    await untilEqual(() => byTime.offsets().slice(0, 2), [3, 4]);
    byTime.stream.pause();
    const latest = await from('latest');
    await until('a record behind the end', async () => (await fill(topic, closers, 1), latest.got().length > 0));
    assert.ok(latest.offsets()[0] >= 5);
    assert.ok(!byTime.offsets().includes(5));
    byTime.stream.resume();
    await until('what came in the pause', () => byTime.offsets().includes(5));
  },

  async topics(topic, closers) {
    const admin = await withTopic(topic, closers, 2, [{ name: 'retention.ms', value: '3600000' }]);
    await fill(topic, closers, 5);
    const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic };
    const retention = async () =>
      (await admin.describeConfigs({ resources: [{ ...resource, configurationKeys: ['retention.ms'] }] }))[0].configs[0].value;
    await untilEqual(retention, '3600000');
    for (const [alter, value] of [['alterConfigs', '7200000'], ['incrementalAlterConfigs', '9000000']]) {
      await admin[alter]({ resources: [{ ...resource, configs: [{ name: 'retention.ms', configOperation: 0, value }] }] });
      await untilEqual(retention, value);
    }
    await admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: 0, offset: 3n }] }] });
    const at = async timestamp =>
      (await admin.listOffsets({ topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }] }))[0].partitions[0].offset;
    await untilEqual(async () => [await at(-2n), await at(-1n)], [3n, 5n]);
    await untilEqual(async () => (await admin.describeLogDirs({ topics: [{ name: topic, partitions: [0] }] })).length, brokers.length);
    await admin.createPartitions({ topics: [{ name: topic, count: 3, assignments: null }] });
    await untilEqual(async () => (await admin.metadata({ topics: [topic], forceUpdate: true })).topics.get(topic).partitionsCount, 3);
    await admin.deleteTopics({ topics: [topic] });
    await untilEqual(async () => (await admin.listTopics()).includes(topic), false);
  },

  async transactions(topic, closers) {
    const source = `${topic}-source`, admin = await withTopic(topic, closers);
    await withTopic(source, closers);
    await fill(source, closers, 3);
    const reader = await member(source, closers, { autocommit: false });
    await until('the source', () => reader.got().length >= 3);
    const writer = producer(closers, { idempotent: true, transactionalId: topic, retries: 5 });
    for (const [i, value] of ['abort', 'commit', 'abort'].entries()) {
      const transaction = await writer.beginTransaction();
      await transaction.addConsumer(reader.consumer);
      await transaction.send({ messages: [{ topic, value }] });
      await transaction.addOffset(reader.got()[i]);
      await transaction[value]();
    }
    await fill(topic, closers, 1);
    const { got } = await member(topic, closers, { isolationLevel: 1 });
    await untilEqual(() => got().slice(0, 2).map(({ value }) => value), ['commit', '0']);
    await untilEqual(() => committed(admin, source), [2]);
  },
}, error => causes(error).some(({ code, message, errors }) =>
  // It sends a record's offset to the coordinator of the time when that was read, wherever it is now.
  code === 'PLT_KFK_NETWORK' || (message.includes('TxnOffsetCommit') && errors[0].apiId === 'NOT_COORDINATOR')));
