// Programs that keep their state in Redis, while one leader after the other is killed: a queue (BullMQ), a lock (redlock) and
// sessions (connect-redis). Starts three servers of its own. Argument: the path of troupe-server.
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
  folder = mkdtempSync(join(tmpdir(), "troupe-applications-"));
  servers = new Map();

  /** Resolves when clients can connect. Afterwards a server keeps its ports. */
  async start(name, ...options) {
    const { port = 0, sentinel = 0 } = this.servers.get(name) ?? {};
    const process_ = spawn(process.argv[2], ["--name", name, "--port", port, "--sentinel-port", sentinel,
      "--data", join(this.folder, name), ...options], { stdio: ["ignore", "ignore", "pipe"] });
    const server = { process: process_, port, sentinel };
    this.servers.set(name, server);
    for await (const line of createInterface(process_.stderr)) {
      server.sentinel = Number(/sentinel.* port (\d+)/i.exec(line)?.[1] ?? server.sentinel);
      server.port = Number(/listening for clients on port (\d+)/.exec(line)?.[1] ?? server.port);
      if (server.port && server.sentinel)
        break;
    }
    process_.stderr.resume();
  }

  async leader() {
    for (;; await sleep(50))
      for (const [, { port }] of this.servers) {
        const client = new Redis({ port, maxRetriesPerRequest: 0, retryStrategy: null });
        client.on("error", () => {});
        const members = await client.call("TROUPE", "MEMBERS").catch(() => "");
        client.disconnect();
        const leader = /^(\w+) .*leader/m.exec(members)?.[1];
        if (leader)
          return leader;
      }
  }

  async killLeader() {
    const name = await this.leader();
    this.servers.get(name).process.kill("SIGKILL");
    await sleep(1500);
    await this.start(name);
  }

  end() {
    for (const [, { process }] of this.servers)
      process.kill("SIGKILL");
    rmSync(this.folder, { recursive: true });
  }
}

/** Repeats what a lost connection has ended. */
async function insist(action) {
  for (;;)
    try {
      return await action();
    } catch {
      await sleep(50);
    }
}

/** Each job is done once, in whatever order. */
async function useQueue(connection, isOver) {
  const done = new Map();
  const queue = new Queue("mails", { connection });
  const work = async (job) => {
    done.set(job.data.number, (done.get(job.data.number) ?? 0) + 1);
    await sleep(2);
  };
  const workers = [1, 2].map(() => new Worker("mails", work, { connection, concurrency: 4 }));
  for (const broken of [queue, ...workers])
    broken.on("error", () => {}); // connections are lost here
  let jobs = 0;
  while (!isOver()) {
    await insist(() => queue.add("mail", { number: jobs }, { jobId: `mail-${jobs}` }));
    ++jobs;
    await sleep(5);
  }
  while (done.size < jobs)
    await sleep(50);
  assert.deepEqual([...done].filter(([, times]) => times !== 1), [], "jobs that were done more than once");
  return `${jobs} jobs`;
}

/** Reads and writes without a transaction: without the lock, additions would be lost. */
async function useLock(connection, isOver) {
  const client = new Redis(connection);
  client.on("error", () => {});
  const locks = new Redlock([client], { retryCount: -1, retryDelay: 20 });
  await insist(() => client.set("balance", 0));
  let added = 0;
  const add = async () => {
    while (!isOver()) {
      const lock = await locks.lock("account", 30_000);
      const balance = Number(await insist(() => client.get("balance")));
      await insist(() => client.set("balance", balance + 1));
      ++added;
      await lock.unlock().catch(() => {}); // it may be unlocked although the answer was lost
    }
  };
  await Promise.all([add(), add(), add()]);
  assert.equal(Number(await client.get("balance")), added);
  return `${added} additions`;
}

/** A visitor's session remembers how often it was there. */
async function useSessions(port, isOver) {
  const client = createClient({ socket: { host: "127.0.0.1", port } });
  client.on("error", () => {});
  await client.connect();
  const store = new RedisStore({ client });
  let visits = 0;
  for (; !isOver(); ++visits) {
    const visitor = `visitor-${visits % 10}`;
    const session = (await insist(() => store.get(visitor))) ?? { cookie: {}, visits: 0 };
    assert.equal(session.visits, Math.floor(visits / 10));
    await insist(() => store.set(visitor, { ...session, visits: session.visits + 1 }));
  }
  return `${visits} visits`;
}

const cluster = new Cluster();
process.on("exit", () => cluster.end());
await cluster.start("alpha", "--bootstrap");
for (const name of ["beta", "gamma"])
  await cluster.start(name, "--join", `127.0.0.1:${cluster.servers.get("alpha").port}`);
const sentinels = [...cluster.servers.values()].map(({ sentinel }) => ({ host: "127.0.0.1", port: sentinel }));
const connection = { sentinels, name: "mymaster", maxRetriesPerRequest: null };

let isOver = false;
const all = Promise.all([
  useQueue(connection, () => isOver),
  useLock(connection, () => isOver),
  useSessions(cluster.servers.get("beta").port, () => isOver),
]);
for (let n = 0; n < kills; ++n) {
  await sleep(1000);
  await cluster.killLeader();
}
isOver = true;
console.log(`${kills} leaders killed: ${(await all).join(", ")}`);
process.exit(0);
