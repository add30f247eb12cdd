// Runs a three-node cluster. The first argument of the program is the path of troupe-server.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";

export class Cluster {
  directory = mkdtempSync(join(tmpdir(), "troupe-clients-"));
  nodes = new Map();

  /** Starts three nodes with these options. They are killed when the process exits. */
  static async create(...options) {
    const cluster = Object.assign(new Cluster(), { options });
    process.on("exit", () => cluster.stop());
    await cluster.start("alpha", "--bootstrap");
    for (const name of ["beta", "gamma"])
      await cluster.start(name, "--join", `127.0.0.1:${cluster.nodes.get("alpha").port}`);
    return cluster;
  }

  /** Resolves when clients can connect. A restarted node reuses its ports. */
  async start(name, ...options) {
    const { port = 0, sentinel = 0, peer = 0 } = this.nodes.get(name) ?? {};
    const child = spawn(process.argv[2], ["--name", name, "--port", port, "--sentinel-port", sentinel,
      "--peer-port", peer, "--data", join(this.directory, name), ...this.options, ...options],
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
