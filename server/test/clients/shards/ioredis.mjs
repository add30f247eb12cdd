// ioredis while slots move; see ../shards.mjs.
import assert from "node:assert/strict";
import { Cluster } from "ioredis";

const client = new Cluster([{ host: "127.0.0.1", port: Number(process.argv[2]) }]);
client.on("error", (error) => assert.fail(error));
let isRunning = true;
process.stdin.on("end", () => (isRunning = false)).resume();

async function count(key, start) {
  assert.equal(await client.incr(key), start + 1);
  assert.equal(await client.eval("return redis.call('INCR', KEYS[1])", 1, key), start + 2);
  assert.deepEqual(await client.multi().incr(key).incr(key).exec(), [[null, start + 3], [null, start + 4]]);
  assert.deepEqual(await client.mget(key, `${key}absent`), [String(start + 4), null]);
}

for (let start = 0; isRunning; start += 4) {
  await Promise.all([0, 1, 2, 3].map((tag) => count(`count{${tag}}`, start)));
  console.log(start);
}
client.disconnect();
