// Checks that the nodes describe a topology consistently, and kills the leader under the programs in failover/.
// Arguments: the path of troupe-server, and the topology.
//
// A program gets the topology and the ports to connect to: a load balancer's, the Sentinels' or the nodes'. For each
// line on its input, it reads, writes and publishes, and then prints "done".
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { Cluster } from "./cluster.mjs";

const topology = process.argv[3];
const programs = [
  ["/usr/bin/python3", "failover/redis_py.py"],
  ["node", "failover/ioredis.mjs"],
  ["ruby", "failover/redis_rb.rb"],
  ["php", "failover/php.php", "phpredis"],
  ["php", "failover/php.php", "predis"],
];

/** Retries assertions about what the nodes learn from each other's reports. */
async function eventually(check) {
  for (const deadline = Date.now() + 20_000; ; await sleep(50))
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline)
        throw error;
    }
}

/** Passes each connection to the next node that is alive. Resolves to its port. */
async function startLoadBalancer(nodes) {
  let next = 0;
  const server = createServer((client) => {
    const alive = nodes.filter((node) => !node.process.killed);
    const upstream = connect(alive[next++ % alive.length].port, "127.0.0.1");
    for (const [from, to] of [[client, upstream], [upstream, client]])
      from.on("error", () => to.destroy()).setNoDelay().pipe(to);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

// Only in the sentinel topology may a node that is alive close a connection: when its role changes.
const retryStrategy = topology === "sentinel" ? () => 50 : null;
const open = (port) => new Redis({ port, protocol: 2, retryStrategy }).on("error", () => {});

/** Every node that is alive must name the same primary, in every command. Resolves to its port. */
async function checkDescription(nodes) {
  const alive = nodes.filter((node) => !node.process.killed);
  const leader = /raft_leader:(\w+)/.exec(await alive[0].data.info("raft"))[1];
  assert.ok(alive.includes(cluster.nodes.get(leader)));
  for (const node of alive) {
    const primary = topology === "standalone" ? node.port : cluster.nodes.get(leader).port;
    const replicas = topology === "standalone" ? 0 : alive.length - 1;
    const role = node.port === primary ? "master" : "slave";
    const mode = topology === "cluster" ? "cluster" : "standalone";
    assert.match(await node.data.info(), new RegExp(`redis_mode:${mode}[^]*role:${role}`));
    assert.equal((await node.data.role())[0], role);
    assert.match((await node.data.call("HELLO")).join(), new RegExp(`mode,${mode},role,${role.replace("slave", "replica")}`));
    assert.equal(Number((await node.watcher.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))[1]), primary);
    assert.equal((await node.watcher.call("SENTINEL", "REPLICAS", "mymaster")).length, replicas);
    const slots = await node.data.cluster("SLOTS").then(([range]) => [range[2][1], range.length - 3], () => null);
    assert.deepEqual(slots, topology === "cluster" ? [primary, replicas] : null);
  }
  return cluster.nodes.get(leader).port;
}

function startProgram([command, ...args], ports) {
  const child = spawn(command, [...args, topology, ...ports], { stdio: ["pipe", "pipe", "inherit"] });
  process.on("exit", () => child.kill("SIGKILL"));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async () => {
    child.stdin.write("\n");
    assert.equal((await lines.next()).value, "done", args.join(" "));
  };
}

setTimeout(() => assert.fail("timed out"), 90_000);
const cluster = await Cluster.create("--topology", topology);
const leader = cluster.nodes.get(await cluster.leader());
const nodes = [...cluster.nodes.values()];
for (const node of nodes)
  Object.assign(node, { data: open(node.port), watcher: open(node.sentinel) });
await eventually(() => checkDescription(nodes));

const follower = nodes.find((node) => node !== leader);
const subscriber = open(follower.port);
const events = open(follower.sentinel);
const messages = [];
const switches = [];
await subscriber.on("message", (channel, message) => messages.push(message)).subscribe("news");
await events.on("message", (channel, message) => switches.push(message)).subscribe("+switch-master");
const receivesRounds = (count) =>
  eventually(() => assert.equal(new Set(messages).size, count * programs.length, `received only ${messages}`));

const ports = topology === "standalone" ? [await startLoadBalancer(nodes)]
  : nodes.map((node) => (topology === "sentinel" ? node.sentinel : node.port));
const rounds = programs.map((program) => startProgram(program, ports));
await Promise.all(rounds.map((round) => round()));
// The follower may not have applied the last message yet, and closes its connections if it becomes the primary.
if (topology === "sentinel")
  await receivesRounds(1);
leader.process.kill("SIGKILL");
await once(leader.process, "exit");
if (topology === "sentinel") { // the subscriber misses messages until it has subscribed again
  await eventually(() => checkDescription(nodes));
  await subscriber.ping();
}
await Promise.all(rounds.map((round) => round()));
const primary = await eventually(() => checkDescription(nodes));
await receivesRounds(2);

if (topology === "sentinel") {
  const successor = nodes.find((node) => node !== leader && node.port !== primary).port;
  assert.equal(await follower.watcher.call("SENTINEL", "FAILOVER", "mymaster"), "OK");
  await eventually(async () => assert.equal(await checkDescription(nodes), successor));
  await eventually(() => assert.equal(switches.at(-1), `mymaster 127.0.0.1 ${primary} 127.0.0.1 ${successor}`));
}
process.exit(0);
