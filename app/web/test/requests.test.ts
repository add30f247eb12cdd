// All tools must tell the same about the requests of a random run, and about real nodes what their callers were told.
// TROUPE_SEEDS sets the number of runs of each kind.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { faults as faultBookmarks } from "../src/model/bookmarks";
import { Outcome, type Operation } from "../src/model/operations";
import { Trace } from "../src/model/trace";
import { programs } from "./reports";

const root = mkdtempSync(join(tmpdir(), "troupe-requests-"));
after(() => rmSync(root, { recursive: true }));
const seeds = Array.from({ length: Number(process.env.TROUPE_SEEDS ?? 2) }, (_, i) => i + 1);

function run(program: string, ...args: string[]): string {
  const { status, stdout, stderr } = spawnSync(join(programs, program), args, { cwd: root, encoding: "utf8", maxBuffer: 1 << 30 });
  assert.equal(status, 0, `${program} ${args.join(" ")}\n${stdout.slice(-2000)}${stderr}`);
  return stdout;
}

const latencyOf = (op: Operation) => Math.ceil(op.done) - Math.ceil(op.call);

/** Reads a duration that `explain` has rounded, and checks it against nanoseconds. */
function assertShows(text: string, ns: number): void {
  const [, number, unit] = /([\d.]+) (us|ms|s)/.exec(text)!;
  const scale = { us: 1e3, ms: 1e6, s: 1e9 }[unit]!;
  assert.ok(Math.abs(Number(number) * scale - ns) <= scale / 10 ** number.split(".")[1].length, `${text} is not ${ns} ns`);
}

/** Compares the page, `stats` and `explain`. Returns the page, and what `stats` says of the slowest request. */
async function compareTools(...files: string[]) {
  const html = run("troupe-trace", "html", ...files, "-o", "-");
  const page = await Trace.read((name) => new RegExp(`id="${name}">([^<]*)`).exec(html)![1]);
  const { latency, slowest } = JSON.parse(run("troupe-trace", "stats", "--json", ...files));
  const answered = page.operations.all.filter((op) => op.outcome === Outcome.ok);
  assert.equal(latency.all?.requests ?? 0, answered.length);
  if (answered.length === 0) return { page, slowest };
  const op = page.operations.findByMid(slowest.MID)!;
  assert.equal(latencyOf(op), Math.max(...answered.map(latencyOf)));
  assert.deepEqual([latencyOf(op), op.longestDelay], [slowest.ns, { time: slowest.cause_ns, text: slowest.cause }]);
  const explained = run("troupe-trace", "explain", op.mids[0], ...files);
  const [, total, longest, cause] = /and answered after (.*)\n +(\S+ \S+) {2}(.*)\n/.exec(explained)!;
  assertShows(total, slowest.ns);
  assertShows(longest, slowest.cause_ns);
  assert.equal(cause, slowest.cause);
  assert.equal(Number(/sent it (\d+) times/.exec(explained)?.[1] ?? 1), op.sendCount);
  return { page, slowest };
}

/** Each operation of the exported history lies within the page's bar, and the checker counts the same ones. */
function compareHistory(page: Trace, file: string): void {
  const history = run("troupe-trace", "export", "--to", "history", file).trim().split("\n").map((line) => JSON.parse(line));
  assert.match(run("troupe-check", "trace", file), new RegExp(`^${history.length} client operations`, "m"));
  const succeeded = new Map(history.filter((op) => op.end === "ok").map((op) => [op.id, op]));
  for (const op of page.operations.all.filter((op) => op.outcome === Outcome.ok)) {
    const exported = succeeded.get(op.mids.at(-1))!;
    assert.ok(op.call <= exported.call - page.header.zero_ns && exported.done - page.header.zero_ns <= Math.ceil(op.done), op.mids.join());
  }
}

for (const scenario of ["crash-4", "partition-4", "advanced-4"])
  test(`all tools name the same slowest request of ${scenario}, and a fault as its cause`, async () => {
    for (const seed of seeds) {
      run("troupe-sim", scenario, "--seed", `${seed}`, "--trace", "run");
      const { page, slowest } = await compareTools("run");
      compareHistory(page, "run");
      const op = page.operations.findByMid(slowest.MID)!;
      const faults = page.faults.filter((fault) => fault.from < op.done && fault.to > op.call);
      const context = `seed ${seed}: ${JSON.stringify(slowest)}`;
      if (slowest.ns < 10e6) continue; // no fault has held up a request that was answered
      if (slowest.stage === "partition") assert.ok(faults.some((fault) => fault.kind === "partition"), context);
      else assert.match(slowest.cause, /the election of/, context);
      if (slowest.stage === "election") assert.notEqual(page.states.leaderAt(page.rowAt(op.done)), -1, context);
      assert.ok(slowest.cause_ns > slowest.ns / 3, context);
    }
  });

for (const target of [[], ["--node"]])
  test(`all tools name the same slowest request of ${["chaos", ...target].join(" ")}`, async () => {
    for (const seed of seeds) {
      run("troupe-sim", "chaos", ...target, "--seed", `${seed}`, "--runs", "1", "--for", "3", "--trace", "run");
      await compareTools("run");
    }
  });

test("the traces of earlier nodes have their replies, also in one file alone", async () => {
  assert.equal(spawnSync("tar", ["xzf", join(process.cwd(), "../../test/golden/56567c8f/trace.tar.gz"), "-C", root]).status, 0);
  const { page } = await compareTools("trace");
  assert.deepEqual(page.operations.all.map((op) => [op.client, op.result, op.sendCount]), [["a", "1", 1], ["b", "2", 1], ["c", "3", 1], ["a", "3", 1]]);
  assert.deepEqual((await compareTools("trace.0001")).page.operations.all.map((op) => [op.client, op.result]), [["b", "2"]]);
});

class TallyNode {
  /** The commands that it has acknowledged. */
  readonly acknowledged: string[] = [];
  readonly child;
  private readonly lines;

  constructor(readonly name: string, directory: string) {
    const host = `127.${64 + (process.pid >> 16)}.${(process.pid >> 8) & 255}.${process.pid & 255}`;
    const members = ["a", "b", "c"].map((member, n) => `${member}=${host}:${7131 + n}`).join();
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

/** Writes at every node, kills the leader, and writes at the others. Returns the times just before and after the kill. */
async function killLeader(nodes: TallyNode[], seed: number) {
  for (const node of nodes) await node.add(`before-${node.name}`);
  const name = (await nodes[0].ask("status")).split(" ")[1];
  const leader = nodes.find((node) => node.name === name)!;
  await nodes[seed % 3].add("last");
  await setTimeout(seed % 2 ? 0 : (seed * 37) % 200); // the leader's file may or may not have its last records
  const before = Number(process.hrtime.bigint());
  leader.child.kill("SIGKILL");
  await once(leader.child, "exit");
  const survivors = nodes.filter((node) => node !== leader);
  for (const node of survivors) await node.add(`after-${node.name}`);
  const answered = Number(process.hrtime.bigint());
  await Promise.all(survivors.map(({ child }) => (child.stdin.end(), once(child, "exit"))));
  return { leader, survivors, before, answered };
}

test("after the kill of a real leader, no acknowledged request is shown as unanswered", async () => {
  for (const seed of seeds) {
    const directory = mkdtempSync(join(root, "nodes-"));
    const nodes = ["a", "b", "c"].map((name) => new TallyNode(name, directory));
    const { leader, survivors, before, answered } = await killLeader(nodes, seed).finally(() => nodes.forEach((node) => node.child.kill("SIGKILL")));
    for (const alone of [undefined, ...nodes]) {
      const { page } = await compareTools(join(directory, alone ? `trace.000${nodes.indexOf(alone)}` : "trace"));
      for (const op of page.operations.all) assert.ok((op.outcome === Outcome.ok || op.isReplyUntraced) && op.sendCount === 1, `seed ${seed}: ${op.key}`);
      for (const node of survivors.filter((node) => !alone || node === alone))
        assert.deepEqual(page.operations.all.filter((op) => op.client === node.name && op.outcome === Outcome.ok).map((op) => op.key), node.acknowledged);
      if (alone) continue;
      const [kill, ...others] = page.faults.filter((fault) => fault.label !== "exited"); // the survivors end in turn
      assert.deepEqual([kill.label, page.replicas[kill.replicas[0]], others], ["killed", leader.name, []]);
      const from = kill.from + page.header.zero_ns;
      assert.ok(kill.earliest <= kill.from && before <= from && from <= answered, `seed ${seed}`);
      const { range } = faultBookmarks(page).find(({ row }) => row === kill.row)!;
      assert.ok(range[0] < kill.earliest && kill.from < range[1], `seed ${seed}: its view has the whole range`);
    }
  }
});
