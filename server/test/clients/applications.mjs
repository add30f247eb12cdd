// Runs a job queue (BullMQ), a lock (redlock) and a session store (connect-redis) while the leader is killed
// repeatedly. Starts its own three-node cluster. Argument: the path of troupe-server.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import { Redis } from "ioredis";
import { createClient } from "redis";
import Redlock from "redlock";
import { Cluster, retry } from "./cluster.mjs";

const kills = 4;

/** Each job must run exactly once, in any order. */
async function testQueue(connection, isStopped) {
  const done = new Map();
  const queue = new Queue("mails", { connection });
  const work = async (job) => {
    done.set(job.data.number, (done.get(job.data.number) ?? 0) + 1);
    await sleep(2);
  };
  // If the reply that hands a job to a worker is lost, the job stalls: for a minute with BullMQ's defaults.
  const recovery = { lockDuration: 15_000, stalledInterval: 1000, maxStalledCount: kills };
  const workers = [1, 2].map(() => new Worker("mails", work, { connection, concurrency: 4, ...recovery }));
  for (const emitter of [queue, ...workers])
    emitter.on("error", () => {}); // connection errors are expected
  let jobs = 0;
  while (!isStopped()) {
    await retry(() => queue.add("mail", { number: jobs }, { jobId: `mail-${jobs}` }));
    ++jobs;
    await sleep(5);
  }
  while (done.size < jobs)
    await sleep(50);
  assert.deepEqual([...done].filter(([, times]) => times !== 1), [], "jobs that ran more than once");
  return `${jobs} jobs`;
}

/** A non-atomic read-modify-write, which would lose updates without the lock. */
async function testLock(connection, isStopped) {
  const client = new Redis(connection);
  client.on("error", () => {});
  const locks = new Redlock([client], { retryCount: -1, retryDelay: 20 });
  await retry(() => client.set("balance", 0));
  let increments = 0;
  const add = async () => {
    while (!isStopped()) {
      const lock = await locks.lock("account", 30_000);
      const balance = Number(await retry(() => client.get("balance")));
      await retry(() => client.set("balance", balance + 1));
      ++increments;
      await lock.unlock().catch(() => {}); // the unlock may have succeeded even if its reply was lost
    }
  };
  await Promise.all([add(), add(), add()]);
  assert.equal(Number(await client.get("balance")), increments);
  return `${increments} increments`;
}

/** Each session counts its visits; no update may be lost. */
async function testSessions(port, isStopped) {
  const client = createClient({ socket: { host: "127.0.0.1", port } });
  client.on("error", () => {});
  await client.connect();
  const store = new RedisStore({ client });
  let visits = 0;
  for (; !isStopped(); ++visits) {
    const visitor = `visitor-${visits % 10}`;
    const session = (await retry(() => store.get(visitor))) ?? { cookie: {}, visits: 0 };
    assert.equal(session.visits, Math.floor(visits / 10));
    await retry(() => store.set(visitor, { ...session, visits: session.visits + 1 }));
  }
  return `${visits} visits`;
}

const cluster = await Cluster.create("--topology", "sentinel");
const sentinels = [...cluster.nodes.values()].map(({ sentinel }) => ({ host: "127.0.0.1", port: sentinel }));
const connection = { sentinels, name: "mymaster", maxRetriesPerRequest: null };

let isStopped = false;
const all = Promise.all([
  testQueue(connection, () => isStopped),
  testLock(connection, () => isStopped),
  testSessions(cluster.nodes.get("beta").port, () => isStopped),
]);
for (let n = 0; n < kills; ++n) {
  await sleep(1000);
  await cluster.killLeader();
}
isStopped = true;
console.log(`${kills} leaders killed: ${(await all).join(", ")}`);
process.exit(0);
