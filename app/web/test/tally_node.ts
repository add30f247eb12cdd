// A real node, in the program of test/node/tally_node.cpp.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { now, type Incident } from "./agreement";
import { programs } from "./reports";

export class TallyNode {
  /** The commands that it has acknowledged. */
  readonly acknowledged: string[] = [];
  readonly child;
  private readonly lines;

  constructor(readonly name: string, directory: string, names = ["a", "b", "c"]) {
    const host = `127.${64 + (process.pid >> 16)}.${(process.pid >> 8) & 255}.${process.pid & 255}`;
    const members = names.map((member, n) => `${member}=${host}:${7131 + n}`).join();
    const env = { ...process.env, TROUPE_TRACE: join(directory, "trace") };
    this.child = spawn(join(programs, "tally_node"), [name, join(directory, name), members, "1000000"], { env, stdio: ["pipe", "pipe", "ignore"] });
    this.lines = createInterface(this.child.stdout)[Symbol.asyncIterator]();
  }

  async ask(line: string): Promise<string> {
    this.child.stdin.write(`${line}\n`);
    return (await this.lines.next()).value ?? assert.fail(`the node has ended after ${line}`);
  }

  async add(key: string): Promise<void> {
    assert.match(await this.ask(`ADD ${key} 1`), /^ok /);
    this.acknowledged.push(key);
  }
}

async function causeIncident(nodes: TallyNode[], kind: Incident["kind"], seed: number): Promise<Incident> {
  for (let n = 0; n < 6; ++n) await nodes[(n + seed) % nodes.length].add(`before-${n}`);
  const name = (await nodes[0].ask("status")).split(" ")[1];
  const leader = nodes.find((node) => node.name === name)!;
  const followers = nodes.filter((node) => node !== leader);
  const began = now();
  if (kind === "handover") assert.match(await leader.ask(`transfer ${followers[seed % 2].name}`), /^ok/);
  else leader.child.kill(kind === "kill" ? "SIGKILL" : "SIGSTOP");
  if (kind === "kill") await once(leader.child, "exit");
  for (const node of followers) await node.add(`after-${node.name}`);
  const ended = now();
  leader.child.kill("SIGCONT");
  if (kind !== "kill") await leader.add("last");
  return { kind, leader: name, began, ended };
}

/** Traces three nodes while something happens to their leader. Returns their files by their names. */
export async function traceIncident(directory: string, kind: Incident["kind"], seed: number, names = ["a", "b", "c"]) {
  const nodes = names.map((name) => new TallyNode(name, directory, names));
  try {
    const incident = await causeIncident(nodes, kind, seed);
    const running = nodes.filter(({ child }) => child.signalCode === null);
    await Promise.all(running.map(({ child }) => (child.stdin.end(), once(child, "exit"))));
    const paths = readdirSync(directory).filter((file) => file.startsWith("trace.")).map((file) => join(directory, file));
    return { incident, files: new Map(paths.map((path) => [/"the node ([^"]*)"/.exec(readFileSync(path, "utf8"))![1], path])) };
  } finally {
    for (const node of nodes) node.child.kill("SIGKILL");
  }
}
