// A cluster of troupe-server processes for the dashboard tests.

import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { reservePorts } from "../../test/clients/ports.mjs";

const program = resolve(process.env.TROUPE_BIN ?? "../../build/release/bin", "troupe-server");

export interface ServerProcess {
  name: string;
  port: number;
  url: string;
  process: ChildProcess;
}

/** Resolves when the node serves as a member. */
async function startServer(directory: string, name: string, args: string[]): Promise<ServerProcess> {
  const options = ["--name", name, "--port", "0", "--http-port", "0", "--data", join(directory, name), ...args];
  const process = spawn(program, options, { stdio: ["ignore", "ignore", "pipe"] });
  const logLines: string[] = [];
  for await (const line of createInterface(process.stderr!)) {
    logLines.push(line);
    const port = /listening for clients on port (\d+): redis-cli/.exec(line)?.[1];
    if (!port) continue;
    process.stderr!.resume(); // keep draining, so that the server does not block on a full pipe
    const url = /http:\/\/localhost:\d+/.exec(logLines.join())![0];
    return { name, port: Number(port), url: `${url}/`, process };
  }
  throw new Error(`${name} exited: ${logLines.join("\n")}`);
}

/** Returns the first chunk of the reply, or an empty string if the connection fails. */
export function sendCommand(server: ServerProcess, command: string): Promise<string> {
  return new Promise((done) => {
    const socket = connect(server.port, "127.0.0.1", () => socket.write(`${command}\r\n`));
    socket.once("data", (bytes) => (done(String(bytes)), socket.destroy()));
    socket.once("error", () => done(""));
    socket.once("close", () => done(""));
  });
}

async function sendUntilOk(server: ServerProcess, command: string): Promise<void> {
  for (const deadline = Date.now() + 30_000; ; await sleep(50)) {
    const reply = await sendCommand(server, command);
    if (reply.startsWith("+OK")) return;
    if (Date.now() > deadline) throw new Error(`${command}: ${reply}`);
  }
}

const names = ["alpha", "beta", "gamma"];

export class Cluster {
  private readonly directory = mkdtempSync(join(tmpdir(), "troupe-live-"));
  readonly servers: ServerProcess[] = [];
  private peerPorts: number[] = [];
  private peerOptions: string[] = [];

  /** Starts three nodes. They grow from alpha, one at a time, so that alpha leads and the ids are in order. */
  static async start({ hasCertificates = false } = {}): Promise<Cluster> {
    const cluster = new Cluster();
    if (hasCertificates) {
      const certificates = join(cluster.directory, "certificates");
      execFileSync(resolve(program, "../troupe-admin"), ["certificates", certificates, ...names], { stdio: "ignore" });
      cluster.peerOptions = ["--peer-certs", certificates];
    }
    cluster.peerPorts = await reservePorts(names.length);
    const lone = (await startServer(cluster.directory, "alpha", [])).process;
    lone.kill("SIGKILL");
    await once(lone, "exit");
    for (let n = 0; n < names.length; n++) cluster.servers.push(await cluster.startMember(n, Math.max(n + 1, 2)));
    while (!/(voter[^]*){3}/.test(await sendCommand(cluster.servers[2], "TROUPE MEMBERS"))) await sleep(20);
    return cluster;
  }

  /** Starts two shards of one node each, `low` and `high`, with half of the slots each. */
  static async startShards(): Promise<Cluster> {
    const cluster = new Cluster();
    const peerPorts = await reservePorts(2);
    for (const [n, name] of ["low", "high"].entries()) {
      const server = await startServer(cluster.directory, name, ["--topology", "sharded", "--peer-port", String(peerPorts[n])]);
      cluster.servers.push(server);
      await sendUntilOk(server, `CLUSTER ADDSLOTSRANGE ${8192 * n} ${8192 * n + 8191}`);
    }
    await sendUntilOk(cluster.servers[1], `CLUSTER MEET 127.0.0.1 ${cluster.servers[0].port} ${peerPorts[0]}`);
    return cluster;
  }

  /** Moves a slot from `low` to `high`. */
  async moveSlot(slot: number): Promise<void> {
    const id = (await sendCommand(this.servers[1], "CLUSTER MYID")).split("\r\n")[1];
    await sendUntilOk(this.servers[0], `CLUSTER SETSLOT ${slot} MIGRATING ${id}`);
  }

  private startMember(n: number, listed: number): Promise<ServerProcess> {
    const list = names.slice(0, listed).map((name, i) => `${name}=127.0.0.1:${this.peerPorts[i]}`);
    return startServer(this.directory, names[n], ["--peer-port", String(this.peerPorts[n]), "--initial-cluster", list.join(), ...this.peerOptions]);
  }

  /** Waits for the trace file of each running node, and returns them by its name. */
  async traceFiles(): Promise<Map<string, string>> {
    const files = new Map<string, string>();
    const deadline = Date.now() + 60_000;
    for (const { name } of this.servers.filter(({ process }) => process.signalCode === null))
      for (; !files.has(name); await sleep(50)) {
        if (Date.now() > deadline) throw new Error(`${name} has written no trace`);
        const paths = readdirSync(join(this.directory, name)).filter((file) => /^trace-.*\.jsonl$/.test(file)).map((file) => join(this.directory, name, file));
        for (const path of paths) if (readFileSync(path, "utf8").includes('"event":"end"')) files.set(name, path);
      }
    return files;
  }

  kill(name: string): void {
    this.servers.find((s) => s.name === name)!.process.kill("SIGKILL");
  }

  /** Restarts a node with its existing data directory. */
  async restart(name: string): Promise<void> {
    const n = this.servers.findIndex((s) => s.name === name);
    this.servers[n] = await this.startMember(n, names.length);
  }

  stop(): void {
    for (const s of this.servers) s.process.kill("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
