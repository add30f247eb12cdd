// A cluster of real servers to look at.

import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";

const program = resolve(process.env.TROUPE_BIN ?? "../../build/release/bin", "troupe-server");

export interface Running {
  name: string;
  port: number;
  url: string;
  process: ChildProcess;
}

/** Resolves when clients can connect. */
async function start(home: string, name: string, how: string[]): Promise<Running> {
  const options = ["--name", name, "--port", "0", "--http-port", "0", "--data", join(home, name), ...how];
  const process = spawn(program, options, { stdio: ["ignore", "ignore", "pipe"] });
  const said: string[] = [];
  for await (const line of createInterface(process.stderr!)) {
    said.push(line);
    const port = /listening for clients on port (\d+)/.exec(line)?.[1];
    if (!port) continue;
    process.stderr!.resume(); // it must not wait for anybody to read
    const url = /http:\/\/localhost:\d+/.exec(said.join())![0];
    return { name, port: Number(port), url: `${url}/`, process };
  }
  throw new Error(`${name} ended: ${said.join("\n")}`);
}

/** What comes back first, or nothing where nobody answers. */
export function ask(server: Running, command: string): Promise<string> {
  return new Promise((done) => {
    const socket = connect(server.port, "127.0.0.1", () => socket.write(`${command}\r\n`));
    socket.once("data", (bytes) => (done(String(bytes)), socket.destroy()));
    socket.once("error", () => done(""));
    socket.once("close", () => done(""));
  });
}

export class Cluster {
  private readonly home = mkdtempSync(join(tmpdir(), "troupe-live-"));
  readonly servers: Running[] = [];

  /** Of three. */
  static async begin(): Promise<Cluster> {
    const cluster = new Cluster();
    for (const name of ["alpha", "beta", "gamma"]) {
      const first = cluster.servers[0];
      cluster.servers.push(await start(cluster.home, name, first ? ["--join", `127.0.0.1:${first.port}`] : ["--bootstrap"]));
    }
    return cluster;
  }

  kill(name: string): void {
    this.servers.find((s) => s.name === name)!.process.kill("SIGKILL");
  }

  /** On its data. */
  async restart(name: string): Promise<void> {
    const n = this.servers.findIndex((s) => s.name === name);
    this.servers[n] = await start(this.home, name, []);
  }

  end(): void {
    for (const s of this.servers) s.process.kill("SIGKILL");
    rmSync(this.home, { recursive: true, force: true, maxRetries: 3 });
  }
}
