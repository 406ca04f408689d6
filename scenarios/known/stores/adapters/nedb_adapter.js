// The adapter of NeDB, which appends each document to its file without a sync.
const util = require("util");
// NeDB 0.8.6 calls these functions, which Node.js has removed or deprecated.
util.isArray = Array.isArray;
util.isDate = util.types.isDate;
util.isRegExp = util.types.isRegExp;
const Datastore = require("nedb");

async function main() {
  const db = new Datastore({ filename: `${process.argv[2]}/log.db` });
  const call = (method, ...values) => util.promisify(db[method]).call(db, ...values);
  await call("loadDatabase");
  let last = (await call("find", {})).reduce((most, record) => Math.max(most, record.offset), 0);
  for await (const line of require("readline").createInterface({ input: process.stdin })) {
    const { id, op, topic, value, offset, limit } = JSON.parse(line);
    let reply = { id, ok: true };
    try {
      if (op === "append") await call("insert", { topic, value, offset: ++last });
      if (op === "read") {
        const found = await call("find", { topic, offset: { $gte: offset } });
        reply.records = found.sort((a, b) => a.offset - b.offset).slice(0, limit);
      }
    } catch (error) {
      reply = { id, ok: false, error: String(error) };
    }
    console.log(JSON.stringify(reply));
  }
}

main();
