// Compares the page of a trace with what `troupe-trace stats` and `explain` say of it.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { elections } from "../src/model/bookmarks";
import { Outcome, type Operation } from "../src/model/operations";
import { requestsIn } from "../src/model/requests";
import { Trace } from "../src/model/trace";
import { programs } from "./reports";

/** TROUPE_SEEDS sets the number of runs of each kind. */
export const seedsUpTo = (usual: number) => Array.from({ length: Number(process.env.TROUPE_SEEDS ?? usual) }, (_, i) => i + 1);

export function run(program: string, ...args: string[]): { stdout: string; stderr: string } {
  const { status, stdout, stderr } = spawnSync(join(programs, program), args, { encoding: "utf8", maxBuffer: 1 << 30 });
  assert.equal(status, 0, `${program} ${args.join(" ")}\n${stdout.slice(-2000)}${stderr}`);
  return { stdout, stderr };
}

interface Episode { from: number; to?: number }

export interface Stats {
  latency: Record<string, { requests: number; max_ns: number } | undefined>;
  links: Record<string, Record<string, number>>;
  slowest: { client: string; MID: string; ns: number; stage: string; cause: string; cause_ns: number };
  leaders: (Episode & { name: string; term: number; inferred?: true; elected_because?: string })[];
  outages: (Episode & { cause: string })[];
  pauses: (Episode & { name: string })[];
}

export interface Reading {
  page: Trace;
  stats: Stats;
}

const latencyOf = (op: Operation) => Math.ceil(op.done) - Math.ceil(op.call);

/** Reads a duration that `explain` has rounded, and checks it against nanoseconds. */
function assertShows(text: string, ns: number): void {
  const [, number, unit] = /([\d.]+) (us|ms|s)/.exec(text)!;
  const scale = { us: 1e3, ms: 1e6, s: 1e9 }[unit]!;
  assert.ok(Math.abs(Number(number) * scale - ns) <= scale / 10 ** number.split(".")[1].length, `${text} is not ${ns} ns`);
}

function compareSlowest({ page, stats: { latency, slowest } }: Reading, files: string[]): void {
  const answered = page.operations.completed.filter((op) => op.outcome === Outcome.ok);
  assert.equal(latency.all?.requests ?? 0, answered.length);
  if (answered.length === 0) return;
  const op = page.operations.find(slowest.client, slowest.MID)!;
  assert.equal(latencyOf(op), Math.max(...answered.map(latencyOf)));
  assert.deepEqual([latencyOf(op), op.longestDelay], [slowest.ns, { time: slowest.cause_ns, text: slowest.cause }]);
  const explained = run("troupe-trace", "explain", op.mids[0], "--client", op.clientId, ...files).stdout;
  const [, total, longest, cause] = /and answered after (.*)\n +(\S+ \S+) {2}(.*)\n/.exec(explained)!;
  assertShows(total, slowest.ns);
  assertShows(longest, slowest.cause_ns);
  assert.equal(cause, slowest.cause);
  assert.equal(Number(/sent it (\d+) times/.exec(explained)?.[1] ?? 1), op.sendCount);
}

/** Compares what the page draws and says: its lanes, its menus and its heading. */
function compareLeaders({ page, stats }: Reading): void {
  const timesOf = ({ from, to }: Episode) => [Math.ceil(from) + 0, Math.ceil(to ?? page.last) + 0];
  const nameOf = (replica: number) => page.header.names[page.header.replicas[replica]]?.replace(/ \(\w{4}\)$/, "") ?? page.replicas[replica];
  const { periods, changes } = page.leaders;
  assert.deepEqual(periods.map((p) => [nameOf(p.replica), p.term, ...timesOf(p)]), stats.leaders.map((p) => [p.name, p.term, ...timesOf(p)]));
  const menu = elections(page).map(({ label }) => label);
  for (const [i, { replica, term, first }] of periods.entries()) {
    const { role, term: shownTerm } = page.states.at(replica, first);
    assert.deepEqual([role, shownTerm], ["leader", term]);
    assert.ok(menu.includes([`${page.replicas[replica]} is leader at term ${term}`, stats.leaders[i].elected_because].filter(Boolean).join(": ")), menu.join("\n"));
  }
  assert.deepEqual(changes.filter((c) => c.outage).map((c) => [c.outage, ...timesOf(c)]), stats.outages.map((o) => [o.cause, ...timesOf(o)]));
  const pauses = page.faults.filter(({ kind }) => kind === "pause");
  assert.deepEqual(pauses.map((p) => [nameOf(p.replicas[0]), ...timesOf(p)]).sort(), stats.pauses.map((p) => [p.name, ...timesOf(p)]).sort());
  for (const { replicas, row } of pauses) assert.ok(page.states.at(replicas[0], row).paused);
}

/** Each event that has a command names only requests with that command, whichever MIDs their clients share. */
export async function compareRequestsOfEvents({ page }: Reading): Promise<void> {
  let compared = 0;
  for (let row = 0; row < page.count; ++row) {
    const { content } = await page.contents(row);
    if (!["propose", "committed", "request_batch"].includes(page.type(row)) || !content.includes('"command"')) continue;
    for (const op of requestsIn(page, row, content).filter(({ key }) => key)) {
      assert.ok(content.includes(JSON.stringify([op.kind, op.key]).slice(0, -1)), `${op.kind} ${op.key} is not in ${content}`);
      ++compared;
    }
  }
  assert.ok(compared >= page.operations.all.filter((op) => op.index > 0 && op.key).length);
}

/** @param pageMaker  the program that has the subcommand `html` for these files */
export async function compareTools(files: string[], pageMaker = "troupe-trace"): Promise<Reading> {
  const html = run(pageMaker, "html", ...files, "-o", "-").stdout;
  const page = await Trace.read((name) => new RegExp(`id="${name}">([^<]*)`).exec(html)![1]);
  const { stdout, stderr } = run("troupe-trace", "stats", "--json", ...files);
  const reading = { page, stats: JSON.parse(stdout) as Stats };
  assert.deepEqual(page.header.warnings.map((text) => `troupe-trace: ${text}\n`).join(""), stderr);
  compareSlowest(reading, files);
  compareLeaders(reading);
  return reading;
}

/** What a test has done to the leader of a real cluster. */
export interface Incident {
  kind: "kill" | "pause" | "handover";
  leader: string;
  /** On the monotonic clock, in ns: just before it, and when a write had succeeded under the next leader. */
  began: number;
  ended: number;
}

export const now = () => Number(process.hrtime.bigint());

/** Compares the page with what has really happened. */
function compareIncident({ page, stats }: Reading, { kind, leader, began, ended }: Incident, hasLeadersFile: boolean): void {
  const [from, to] = [began, ended].map((time) => time - page.header.zero_ns);
  const periodAt = (time: number) => page.leaders.periods.findLast((period) => period.from <= time)!;
  const [old, next] = [periodAt(from), periodAt(to)];
  assert.equal(page.replicas[old.replica], leader);
  assert.ok(old.to >= from && next.term > old.term, "the old leader has led until the incident, and no longer");
  for (const outage of stats.outages) if (!outage.cause.endsWith("was paused") && outage.from < to) assert.ok(outage.from >= from && outage.to! <= to, outage.cause);
  if (kind === "handover" && !next.isInferred) assert.match(next.reason, /hand over|handing over/);
  if (kind === "kill") assert.match(page.leaders.at(next.first - 1)?.outage ?? "", /it was killed|its connection to .* closed/);
  if (kind === "pause" && hasLeadersFile) {
    assert.equal(page.leaders.at(next.first - 1)?.outage, `the leader ${leader} was paused`);
    assert.ok(page.states.at(old.replica, next.first).paused && !page.leaders.at(next.first)!.hasRival);
  }
}

/** Copies the files as if each were from another machine, whose clock is ahead and runs up to 500 ppm too fast or slow. */
function onOtherMachines(files: string[], seed: number): string[] {
  return files.map((file, n) => {
    const [header, ...records] = readFileSync(file, "utf8").split("\n").slice(0, -1).map((line) => JSON.parse(line));
    const [start, rate] = [header.began, [500e-6, -500e-6, 20e-6][(n + seed) % 3]];
    const convert = (owner: Record<string, number> | undefined, ...fields: string[]) => {
      for (const field of fields) if (owner?.[field]) owner[field] = Math.round(owner[field] + n * 1e12 + (owner[field] - start) * rate);
    };
    convert(header, "began");
    for (const record of records) {
      convert(record, "at", "sent", "begin", "end");
      convert(record.raft, "lease_until");
      if (record.type === "raft_tick") convert(record.content, "deadline");
    }
    writeFileSync(`${file}.apart`, [{ ...header, clock: `${n}` }, ...records].map((line) => `${JSON.stringify(line)}\n`).join(""));
    return `${file}.apart`;
  });
}

/** Compares the tools on all files, with each missing in turn, and as if the members' clocks had drifted.
 * @param files  by member. A killed one may have none */
export async function compareWithEachFileMissing(files: Map<string, string>, incident: Incident, seed: number, pageMaker?: string): Promise<void> {
  for (const missing of [undefined, ...files.keys()]) {
    const kept = [...files].filter(([name]) => name !== missing);
    const reading = await compareTools(kept.map(([, file]) => file), pageMaker);
    if (missing) assert.ok(reading.page.header.warnings.some((text) => text.startsWith("there is no file of") && text.includes(missing)));
    compareIncident(reading, incident, kept.some(([name]) => name === incident.leader));
    await compareRequestsOfEvents(reading);
    if (missing) continue;
    const apart = await compareTools(onOtherMachines([...files.values()], seed), pageMaker);
    const summaryOf = ({ page, stats }: Reading) => [stats.links, page.arrows.count, stats.leaders.map(({ name, term }) => [name, term])];
    // The same messages are lost, and the same ones are linked to their senders.
    assert.deepEqual(summaryOf(apart), summaryOf(reading));
  }
}
