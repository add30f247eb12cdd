// Moves slots between three shards under a client with default settings, which must see no error.
// Arguments: the path of troupe-server, and the command of a program in shards/.
//
// The program gets the port of one node. It keeps incrementing counters under the hash tags {0} to {3} and checks every
// reply. After each pass over the tags it prints a line. It exits with 0 when its input ends.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";

const [server, command, ...options] = process.argv.slice(2);
const directory = mkdtempSync(join(tmpdir(), "troupe-clients-"));
const children = [];
process.on("exit", () => {
  children.forEach((child) => child.kill("SIGKILL"));
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
});
setTimeout(() => assert.fail("timed out"), 120_000);

async function awaitInfo(shard, pattern) {
  while (!pattern.test(await shard.client.info("shards")))
    await sleep(20);
}

/** Starts a shard of one node. */
async function startShard(name) {
  const child = spawn(server, ["--name", name, "--port", 0, "--data", join(directory, name), "--topology", "sharded"],
    { stdio: ["ignore", "ignore", "pipe"] });
  children.push(child);
  const shard = {};
  for await (const line of createInterface(child.stderr)) {
    shard.peer ??= /listening for peers on port (\d+)/.exec(line)?.[1];
    shard.port = /listening for clients on port (\d+): redis-cli/.exec(line)?.[1];
    if (shard.port)
      break;
  }
  assert.ok(shard.port, `${name} failed to start`);
  child.stderr.resume();
  shard.client = new Redis(Number(shard.port));
  await awaitInfo(shard, /shard_name:\w/);
  return { ...shard, id: await shard.client.cluster("MYID") };
}

// The last shard has no slots at first, so the client does not know it.
const shards = await Promise.all(["alpha", "beta", "gamma"].map(startShard));
await shards[0].client.cluster("ADDSLOTSRANGE", 0, 8191);
await shards[1].client.cluster("ADDSLOTSRANGE", 8192, 16383);
for (const shard of shards.slice(1))
  await shard.client.cluster("MEET", "127.0.0.1", shards[0].port, shards[0].peer);
await Promise.all(shards.map((shard) => awaitInfo(shard, /shard_state:ok[^]*shard_count:3(?![^]*reachable=0)/)));

const slots = await Promise.all([0, 1, 2, 3].map((tag) => shards[0].client.cluster("KEYSLOT", tag)));
const owners = slots.map((slot) => (slot < 8192 ? 0 : 1));
// One slot needs several chunks, so it is copied before it is frozen.
await Promise.all(Array.from({ length: 1000 }, (_, n) => shards[owners[0]].client.set(`{0}${n}`, "x".repeat(1000))));

const program = spawn(command, [...options, shards[0].port], { stdio: ["pipe", "pipe", "inherit"] });
children.push(program);
program.on("exit", (code) => process.exit(code === 0 && program.stdin.writableEnded ? 0 : 1));
const passes = createInterface(program.stdout);
for (let round = 0; round < 12; ++round)
  for (const [n, slot] of slots.entries()) {
    await once(passes, "line");
    const source = shards[owners[n]];
    owners[n] = (owners[n] + 1) % shards.length;
    assert.equal(await source.client.cluster("SETSLOT", slot, "MIGRATING", shards[owners[n]].id), "OK");
  }
await once(passes, "line");
program.stdin.end();
