// A cluster of troupe-server processes for the dashboard tests.

import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";

const program = resolve(process.env.TROUPE_BIN ?? "../../build/release/bin", "troupe-server");

export interface ServerProcess {
  name: string;
  port: number;
  url: string;
  process: ChildProcess;
}

/** Resolves when clients can connect. */
async function startServer(directory: string, name: string, args: string[]): Promise<ServerProcess> {
  const options = ["--name", name, "--port", "0", "--http-port", "0", "--data", join(directory, name), ...args];
  const process = spawn(program, options, { stdio: ["ignore", "ignore", "pipe"] });
  const logLines: string[] = [];
  for await (const line of createInterface(process.stderr!)) {
    logLines.push(line);
    const port = /listening for clients on port (\d+)/.exec(line)?.[1];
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

export class Cluster {
  private readonly directory = mkdtempSync(join(tmpdir(), "troupe-live-"));
  readonly servers: ServerProcess[] = [];

  /** Starts three nodes. */
  static async start(): Promise<Cluster> {
    const cluster = new Cluster();
    for (const name of ["alpha", "beta", "gamma"]) {
      const first = cluster.servers[0];
      cluster.servers.push(await startServer(cluster.directory, name, first ? ["--join", `127.0.0.1:${first.port}`] : ["--bootstrap"]));
    }
    return cluster;
  }

  kill(name: string): void {
    this.servers.find((s) => s.name === name)!.process.kill("SIGKILL");
  }

  /** Restarts a node with its existing data directory. */
  async restart(name: string): Promise<void> {
    const n = this.servers.findIndex((s) => s.name === name);
    this.servers[n] = await startServer(this.directory, name, []);
  }

  stop(): void {
    for (const s of this.servers) s.process.kill("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
