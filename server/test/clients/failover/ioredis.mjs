// ioredis across a failover; see ../topologies.mjs.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { Cluster, Redis } from "ioredis";
import { retry } from "../cluster.mjs";

const [topology, ...ports] = process.argv.slice(2);
const addresses = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const [client, reader] = ["master", "slave"].map((role) => {
  const created = topology === "standalone" ? new Redis(addresses[0])
    : topology === "sentinel" ? new Redis({ sentinels: addresses, name: "mymaster", role })
    : new Cluster(addresses, { scaleReads: role });
  return created.on("error", () => {});
});

let number = 0;
for await (const _ of createInterface(process.stdin)) {
  await retry(() => client.hset("ioredis", number, "x"));
  assert.equal(await retry(() => reader.hlen("ioredis")), number + 1);
  const receivers = await retry(() => client.publish("news", `ioredis ${number}`));
  assert.ok(receivers === 1 || topology === "cluster");
  number++;
  console.log("done");
}
