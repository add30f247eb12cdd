// Runs `--cluster check`, `info`, `call`, `backup`, `reshard` and `rebalance` against three shards of three nodes.
// Arguments: the path of troupe-server, and one or more of redis-cli and valkey-cli.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { Cluster } from "./cluster.mjs";

setTimeout(() => assert.fail("timed out"), 120_000);

/** Returns a follower of the new shard, with the id of its leader. */
async function startShard(name) {
  const cluster = await Cluster.createNamed([1, 2, 3].map((n) => name + n), "--topology", "sharded");
  const leader = await cluster.leader();
  const clients = new Map([...cluster.nodes].map(([member, { port }]) => [member, new Redis(port)]));
  const follower = [...clients.keys()].find((member) => member !== leader);
  const id = await clients.get(leader).cluster("MYID");
  return { ...cluster.nodes.get(follower), client: clients.get(follower), clients: [...clients.values()], id };
}

const [large, small, empty] = [await startShard("a"), await startShard("b"), await startShard("c")];
await small.client.cluster("ADDSLOTSRANGE", 0, 19);
await large.client.cluster("ADDSLOTSRANGE", 20, 16383);
for (const shard of [small, empty])
  await shard.client.cluster("MEET", "127.0.0.1", large.port, large.peer);
for (const client of [large, small, empty].flatMap((shard) => shard.clients))
  while (!/state:ok[^]*slots_ok:16384[^]*known_nodes:9/.test(await client.cluster("INFO")))
    await sleep(20);
const key = "{06S}"; // in slot 0
await small.client.set(key, "value");

for (const cli of process.argv.slice(3)) {
  const run = (...args) => {
    const { status, stdout, stderr } = spawnSync(cli, args.map(String), { encoding: "utf8", timeout: 60_000 });
    assert.equal(status, 0, `${cli} ${args.join(" ")}\n${stdout}${stderr}`);
    return stdout;
  };
  const manage = (command, ...options) => run("--cluster", command, `127.0.0.1:${large.port}`, ...options);
  /** Runs right after the last move, when the followers must agree too. */
  const check = (...slotCounts) => {
    const report = manage("check");
    assert.match(report, /All nodes agree[^]*All 16384 slots covered/);
    for (const [n, shard] of [large, small, empty].entries())
      assert.match(report, RegExp(`M: ${shard.id} .*\\n.*\\(${slotCounts[n]} slots\\) master\\n +2 additional`));
    assert.match(manage("info"), /1 keys in 3 (masters|primaries)/);
    assert.equal(run("-c", "-p", large.port, "GET", key), "value\n");
  };
  const weights = (...values) => ["--cluster-weight", ...[large, small, empty].map(({ id }, n) => `${id}=${values[n]}`)];

  check(16364, 20, 0);
  assert.equal(manage("call", "PING").match(/PONG/g).length, 9);
  const backups = mkdtempSync(`${tmpdir()}/troupe-backups-`);
  manage("backup", backups);
  assert.equal(readdirSync(backups).filter((name) => name.endsWith(".rdb")).length, 3);
  rmSync(backups, { recursive: true });
  manage("reshard", "--cluster-from", small.id, "--cluster-to", empty.id, "--cluster-slots", 5, "--cluster-yes");
  check(16364, 15, 5);
  manage("rebalance", ...weights(1, 0, 0));
  check(16384, 0, 0);
  manage("rebalance", ...weights(16364, 20, 0), "--cluster-use-empty-masters");
  check(16364, 20, 0);
}
process.exit(0);
