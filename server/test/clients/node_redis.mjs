// Tests node-redis: pipelines, transactions, locks and SCAN. Argument: the port.
import assert from "node:assert/strict";
import { createClient } from "redis";

const client = createClient({ socket: { port: Number(process.argv[2]), reconnectStrategy: false } });
client.on("error", (error) => {
  throw error;
});
await client.connect();

// Commands issued in the same event loop tick are pipelined.
const replies = await Promise.all([client.set("node:a", "1"), client.incr("node:a"), client.rPush("node:l", ["x", "y"]), client.lRange("node:l", 0, -1)]);
assert.deepEqual(replies, ["OK", 2, 2, ["x", "y"]]);

await client.watch("node:a");
assert.deepEqual(await client.multi().incr("node:a").get("node:a").exec(), [3, "3"]);

assert.equal(await client.set("node:lock", "mine", { condition: "NX", expiration: { type: "PX", value: 30_000 } }), "OK");
assert.equal(await client.set("node:lock", "yours", { condition: "NX" }), null);
assert.equal(await client.sendCommand(["DELIFEQ", "node:lock", "mine"]), 1);

const found = [];
for await (const keys of client.scanIterator({ MATCH: "node:*" })) found.push(...keys);
assert.deepEqual(found.sort(), ["node:a", "node:l"]);
process.exit(0);
