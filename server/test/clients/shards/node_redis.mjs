// node-redis while slots move; see ../shards.mjs.
import assert from "node:assert/strict";
import { createCluster } from "redis";

const client = createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${process.argv[2]}` }] });
await client.on("error", (error) => assert.fail(error)).connect();
let isRunning = true;
process.stdin.on("end", () => (isRunning = false)).resume();

for (let start = 0; isRunning; start += 2) {
  for (const key of [0, 1, 2, 3].map((tag) => `count{${tag}}`)) {
    assert.equal(await client.incr(key), start + 1);
    assert.equal(await client.eval("return redis.call('INCR', KEYS[1])", { keys: [key] }), start + 2);
    assert.deepEqual(await client.mGet([key, `${key}absent`]), [String(start + 2), null]);
  }
  console.log(start);
}
process.exit();
