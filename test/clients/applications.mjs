// Runs a job queue (BullMQ), a lock (redlock) and a session store (connect-redis) while the leader is killed
// repeatedly. Starts its own three-node cluster. Argument: the path of troupe-server.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import { Redis } from "ioredis";
import { createClient } from "redis";
import Redlock from "redlock";

const kills = 4;

class Cluster {
  directory = mkdtempSync(join(tmpdir(), "troupe-applications-"));
  nodes = new Map();

  /** Resolves when clients can connect. A restarted node reuses its ports. */
  async start(name, ...options) {
    const { port = 0, sentinel = 0, peer = 0 } = this.nodes.get(name) ?? {};
    const child = spawn(process.argv[2], ["--name", name, "--port", port, "--sentinel-port", sentinel,
      "--peer-port", peer, "--data", join(this.directory, name), ...options],
      { stdio: ["ignore", "ignore", "pipe"] });
    const server = { process: child };
    this.nodes.set(name, server);
    for await (const line of createInterface(child.stderr)) {
      server.peer = Number(/listening for peers on port (\d+)/.exec(line)?.[1] ?? server.peer);
      server.sentinel = Number(/sentinel.* port (\d+)/i.exec(line)?.[1] ?? server.sentinel);
      server.port = Number(/listening for clients on port (\d+)/.exec(line)?.[1] ?? server.port);
      if (server.port && server.sentinel && server.peer)
        break;
    }
    assert.ok(server.port, `${name} failed to start`);
    child.stderr.resume();
  }

  /** Waits until a node reports itself as the leader and every node as a reachable voter. */
  async leader() {
    for (;; await sleep(50))
      for (const [name, { port }] of this.nodes) {
        const client = new Redis({ port, maxRetriesPerRequest: 0, retryStrategy: null });
        client.on("error", () => {});
        const members = await client.call("TROUPE", "MEMBERS").catch(() => []);
        client.disconnect();
        const voters = members.filter((line) => line.includes(" voter") && !line.includes("unreachable"));
        const leader = /^(\w+) .*, leader/m.exec(members.join("\n"))?.[1];
        if (leader === name && voters.length === this.nodes.size)
          return leader;
      }
  }

  async killLeader() {
    const name = await this.leader();
    this.nodes.get(name).process.kill("SIGKILL");
    await sleep(1500);
    await this.start(name);
  }

  stop() {
    for (const [, { process }] of this.nodes)
      process.kill("SIGKILL");
    rmSync(this.directory, { recursive: true });
  }
}

/** Retries the action until it succeeds, to ride out lost connections. */
async function retry(action) {
  for (;;)
    try {
      return await action();
    } catch {
      await sleep(50);
    }
}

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

const cluster = new Cluster();
process.on("exit", () => cluster.stop());
await cluster.start("alpha", "--bootstrap");
for (const name of ["beta", "gamma"])
  await cluster.start(name, "--join", `127.0.0.1:${cluster.nodes.get("alpha").port}`);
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
