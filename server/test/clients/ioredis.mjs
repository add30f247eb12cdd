// Tests ioredis: pipelines, transactions, locks, blocking commands and Pub/Sub. Arguments: the ports of two nodes.
import assert from "node:assert/strict";
import { Redis } from "ioredis";

const port = Number(process.argv[2]);
const client = new Redis({ port, maxRetriesPerRequest: 1 });
const other = new Redis({ port, db: 3, connectionName: "other" });

const replies = await client.pipeline().set("io:a", "1").incr("io:a").hset("io:h", { x: "1", y: "ü" }).hgetall("io:h").exec();
assert.deepEqual(replies.map(([error, value]) => error ?? value), ["OK", 2, 2, { x: "1", y: "ü" }]);

await client.watch("io:a");
assert.deepEqual((await client.multi().incr("io:a").get("io:a").exec()).map(([, value]) => value), [3, "3"]);
await client.watch("io:a");
await client.duplicate().set("io:a", "changed");
assert.equal(await client.multi().set("io:a", "lost").exec(), null);
assert.equal(await client.get("io:a"), "changed");

assert.equal(await client.set("io:lock", "mine", "PX", 30_000, "NX"), "OK");
assert.equal(await client.set("io:lock", "yours", "PX", 30_000, "NX"), null);
assert.equal(await client.call("DELIFEQ", "io:lock", "yours"), 0);
assert.equal(await client.call("DELIFEQ", "io:lock", "mine"), 1);

assert.equal(await other.get("io:a"), null, "databases are isolated");

const worker = new Redis({ port: Number(process.argv[3]) });
const job = worker.blmove("io:jobs", "io:running", "LEFT", "RIGHT", 0);
const members = worker.duplicate().bzpopmin("io:ranked", 10);
await client.rpush("io:jobs", "one", "two");
await client.zadd("io:ranked", 2, "b", 1, "a");
assert.equal(await job, "one");
assert.deepEqual(await members, ["io:ranked", "a", "1"]);
assert.deepEqual(await client.lrange("io:running", 0, -1), ["one"]);

const subscriber = new Redis({ port: Number(process.argv[3]) });
const received = [];
const allReceived = new Promise((done) => {
  subscriber.on("message", (channel, message) => received.push([channel, message]));
  subscriber.on("pmessage", (pattern, channel, message) => received.push([pattern, channel, message]) && message === "last" && done());
});
assert.equal(await subscriber.subscribe("io:news"), 1);
assert.equal(await subscriber.psubscribe("io:*"), 2);
await client.publish("io:news", "first");
await client.multi().publish("io:other", "last").exec();
await allReceived;
assert.deepEqual(received, [["io:news", "first"], ["io:*", "io:news", "first"], ["io:*", "io:other", "last"]]);
process.exit(0);
