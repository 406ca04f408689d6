// What the programs of kafkajs and @platformatic/kafka share: records, waiting, and the runner.
import assert from 'node:assert';
import { setTimeout } from 'node:timers/promises';
import util from 'node:util';

export const brokers = process.argv[2].split(',');
export const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'];
export const START = Date.now() - 60_000;

// Each has a header `name`.  The last is as large as Kafka takes by default, or nearly.
export const samples = label => [
  { key: 'key', value: 'value '.repeat(100), headers: { more: 'é' } },
  { key: 'no value', value: null },
  { key: null, value: 'no key' },
  { key: 'large', value: 'x'.repeat(1_000_000) },
].map((sample, i) => ({ ...sample, headers: { ...sample.headers, name: `${label} ${i}` } }));

// A producer that is not idempotent may send a record again when a node dies.
export function assertArrived(got, sent) {
  const once = new Map(got.map(record => [record.headers.name, record]));
  for (const record of sent) assert.deepStrictEqual(once.get(record.headers.name), record);
}

export async function until(what, condition) {
  for (const end = Date.now() + 60_000; !(await condition()); await setTimeout(50))
    assert.ok(Date.now() < end, `${what}: waited in vain`);
}

// For what one node has taken and the others learn a moment later.
export async function untilEqual(ask, expected) {
  let last;
  const same = async () => {
    last = await ask();
    return util.isDeepStrictEqual(last, expected);
  };
  await until('an answer', same).catch(error => {
    if (!(error instanceof assert.AssertionError)) throw error;
    assert.deepStrictEqual(last, expected);
  });
}

// The error itself, and all that it wraps.
export const causes = error => error ? [error, ...[error.cause, ...error.errors ?? []].flatMap(causes)] : [];

// Each feature gets a name for its topics and groups, and a list for what must be closed.  One
// whose client hands up a lost connection begins anew; any other error ends the program.
export async function tryAll(features, isLostConnection) {
  for (const [name, feature] of Object.entries(features)) {
    for (let attempt = 0; ; ++attempt) {
      const closers = [];
      try {
        await feature(`${process.argv[3]}-${name}-${attempt}`, closers);
        break;
      } catch (error) {
        const said = [...new Set(causes(error).map(({ message }) => message))].join(' <- ');
        if (attempt === 2 || !isLostConnection(error)) {
          console.error(`${name}: ${said}\n${error.stack}`);
          process.exit(1);
        }
        console.error(`${name}: ${said}: begun anew`);
        await setTimeout(2000);
      } finally {
        await Promise.allSettled(closers.map(close => close()));
      }
    }
  }
  process.exit(0);
}
