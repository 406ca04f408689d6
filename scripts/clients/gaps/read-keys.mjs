// read-keys.mjs kafkajs|platformatic BOOTSTRAP TOPIC: prints the key of each committed record, up
// to the key "last".
import { setTimeout } from 'node:timers/promises';
import { Consumer } from '@platformatic/kafka';
import kafkajs from 'kafkajs';

const [client, bootstrap, topic] = process.argv.slice(2);
const brokers = bootstrap.split(',');
const groupId = `${topic}-${client}`;
let next = 0n;

// A consumer that rejoins its group after a broker's death starts again at its last commit.
function print({ key, offset }) {
  if (BigInt(offset) < next) return;
  next = BigInt(offset) + 1n;
  console.log(`${key}`);
  if (`${key}` === 'last') process.exit(0);
}

if (client === 'kafkajs') {
  const consumer = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING }).consumer({ groupId });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => print(message) });
} else {
  for (let attempt = 0; ; ++attempt, await setTimeout(1000)) {
    const consumer = new Consumer({ clientId: client, bootstrapBrokers: brokers, groupId: `${groupId}-${attempt}` });
    try {
      const options = { topics: [topic], mode: 'earliest', maxWaitTime: 500, isolationLevel: 1 };
      for await (const message of await consumer.consume(options)) print(message);
    } catch (error) {
      console.error(error.message);
    }
  }
}
