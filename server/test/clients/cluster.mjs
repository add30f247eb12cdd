// Runs a three-node cluster. The first argument of the program is the path of troupe-server.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { reservePorts } from "./ports.mjs";

export class Cluster {
  directory = mkdtempSync(join(tmpdir(), "troupe-clients-"));
  nodes = new Map();

  /** Starts three nodes with these options. They are killed when the process exits. */
  static create(...options) {
    return Cluster.createNamed(["alpha", "beta", "gamma"], ...options);
  }

  static async createNamed(names, ...options) {
    const cluster = Object.assign(new Cluster(), { options });
    process.on("exit", () => cluster.stop());
    for (const name of names) {
      const [port, sentinel, peer] = await reservePorts(3);
      cluster.nodes.set(name, { port, sentinel, peer });
    }
    await Promise.all(names.map((name) => cluster.start(name)));
    await cluster.leader();
    return cluster;
  }

  /** Resolves when the node serves as a member. A restarted node reuses its ports. */
  async start(name) {
    const { port, sentinel, peer } = this.nodes.get(name);
    const members = [...this.nodes].map(([member, node]) => `${member}=127.0.0.1:${node.peer}`).join();
    const sentinelOptions = this.options.includes("sharded") ? [] : ["--sentinel-port", sentinel];
    const child = spawn(process.argv[2], ["--name", name, "--port", port, ...sentinelOptions,
      "--peer-port", peer, "--data", join(this.directory, name), "--initial-cluster", members, ...this.options],
      { stdio: ["ignore", "ignore", "pipe"] });
    this.nodes.set(name, { process: child, port, sentinel, peer });
    for await (const line of createInterface(child.stderr))
      if (/listening for clients on port \d+: redis-cli/.test(line))
        return void child.stderr.resume();
    assert.fail(`${name} failed to start`);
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
    const { process } = this.nodes.get(name);
    process.kill("SIGKILL");
    await once(process, "exit");
    await sleep(1500);
    await this.start(name);
  }

  stop() {
    for (const [, { process }] of this.nodes)
      process?.kill("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Retries the action until it succeeds, to ride out lost connections. */
export async function retry(action) {
  for (;;)
    try {
      return await action();
    } catch {
      await sleep(50);
    }
}
