// Crosses every source of traces with every tool. Each run has a put, a dead leader, and if it can a redirect and a
// partition. The tools must agree on them.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { DeliveryOutcome } from "../src/model/arrows";
import { Outcome, Step } from "../src/model/operations";
import { Trace } from "../src/model/trace";
import { openBrowser, openPage, stateOf, viewUrl } from "./browser";
import { programs } from "./reports";

const cwd = mkdtempSync(join(tmpdir(), "troupe-sources-"));
const read = (name: string) => readFileSync(join(cwd, name), "utf8");

function shell(command: string, statuses = [0]): string {
  const env = { ...process.env, PATH: `${programs}:${process.env.PATH}` };
  const { status, stdout, stderr } = spawnSync("sh", ["-c", command], { cwd, env, encoding: "utf8", maxBuffer: 1 << 30 });
  assert.ok(statuses.includes(status!), `${command}: status ${status}\n${stdout.slice(-2000)}${stderr}`);
  return stdout;
}

interface Period { leader: string; term: number; from: number; to?: number }
const statsOf = (files: string): { leaders: Period[]; links: Record<string, Record<string, number>> } => JSON.parse(shell(`troupe-trace stats --json ${files}`));

/** The leader whose period ends where `show` reports the end of its process or of its trace. */
function deadLeader(files: string): (Period & { event: string }) | undefined {
  const ends = [...shell(`troupe-trace show --changes ${files}`).matchAll(/^(\S+) #\d+ +(\w{4}) +(crash|exit|unknown)\b/gm)];
  const { leaders } = statsOf(files);
  return leaders.slice(0, -1).flatMap((period) =>
    ends.filter(([, time, id]) => id === period.leader && Math.abs(Number(time) * 1e9 - period.to!) < 1e3).map((end) => ({ ...period, event: end[3] })))[0];
}

/** Random runs need not have all these things, so this takes the first one that does. */
function eventful(files: string[], words = ["client_redirect", '"partitioned"']): string {
  const found = files.find((file) => words.every((word) => read(file).includes(word)) && deadLeader(file));
  assert.ok(found, "no run has a redirect, a partition and a dead leader");
  return found;
}

const replicaFiles = () => readdirSync(cwd).filter((name) => name.startsWith("real.0"));

const nodeFiles = () => readdirSync(cwd).filter((name) => name.startsWith("node.0"));

/** Copies the files of real nodes as if each were from another machine, whose clock began 1,000 s after the previous one. */
function onOtherMachines(): string {
  nodeFiles().forEach((name, n) => {
    const shifted = read(name).replace(/"(began|at|sent|begin|end)":(\d+)/g, (_, field, time) => `"${field}":${BigInt(time) + BigInt(n * 1e12)}`);
    writeFileSync(join(cwd, `apart.${n}`), shifted.replace('"clock":"', `"clock":"${n}`));
  });
  return "apart.*";
}

interface Source {
  record(): string;
  /** Only a simulator knows why messages are lost. */
  lacksFaults?: boolean;
  isIncomplete?: boolean;
  /** A node forwards a request to the leader, so it is redirected only if that has just changed. */
  lacksRedirects?: boolean;
  /** Nothing cuts the nodes' connections, and their leader hands over before it ends. */
  isUndisturbed?: boolean;
}

const sources: Record<string, Source> = {
  "virtual time": { record: () => (shell("troupe-sim faults.json --seed 1 --trace virtual"), "virtual") },
  "real time": { record: () => "real real.0*" },
  "the replicas' files alone": { record: () => "real.0*", lacksFaults: true },
  "the replicas' files, with one missing": {
    record() {
      const leaders = statsOf("real.0*").leaders.map((period) => `real.${period.leader}`);
      const missing = replicaFiles().find((name) => !leaders.includes(name));
      return replicaFiles().filter((name) => name !== missing).join(" ");
    },
    lacksFaults: true, isIncomplete: true,
  },
  "the replicas' files, with the leader's cut short": {
    record() {
      const whole = `real.${deadLeader("real.0*")!.leader}`;
      writeFileSync(join(cwd, "cut"), read(whole).slice(0, read(whole).lastIndexOf('"type":"received"')));
      return replicaFiles().map((name) => (name === whole ? "cut" : name)).join(" ");
    },
    lacksFaults: true, isIncomplete: true,
  },
  "troupe-sim chaos": {
    record: () => eventful([1, 2, 3, 4, 5, 6, 7, 8].map((seed) => (shell(`troupe-sim chaos --seed ${seed} --runs 1 --faults crash,partition --trace chaos${seed}`), `chaos${seed}`))),
  },
  "a drill": { record: () => (shell("troupe-sim drill drill.txt --trace drill"), "drill") },
  "test_cluster": { record: () => (shell("user_tests -tc=option"), "option.jsonl") },
  "the doctest fixture": { record: () => (shell("TROUPE_TRACE_DIR=fixture user_tests -tc=fixture"), "fixture/*"), lacksRedirects: true },
  "real nodes": { record: () => "node.0*", lacksRedirects: true, isUndisturbed: true },
  "real nodes with different clocks": { record: onOtherMachines, lacksRedirects: true, isUndisturbed: true },
  "run_chaos": { record: () => (shell("TROUPE_TRACE_DIR=runs user_tests -tc=chaos"), eventful(readdirSync(join(cwd, "runs")).map((name) => `runs/${name}`), ['"partitioned"'])), lacksRedirects: true },
};

let browser: Browser;

before(async () => {
  const events = [{ type: "part_leader", time: 1 }, { type: "part_end", time: 4 }, { type: "kill_leader", time: 7 }];
  writeFileSync(join(cwd, "faults.json"), JSON.stringify({ lifetime: 11, replicas: 7, requests: 80, mix: 0.2, start_wait: 3, events, tests: { maximum_get_generation_fail_fraction: 1 } }));
  writeFileSync(join(cwd, "drill.txt"), ["start 3 replicas", "elect 1", "run 1 s", "client A puts x=1 at 2", "client B puts x=2 at 1", "run 1 s",
    "cut 3 from 1 2", "run 1 s", "heal", "wait 400 ms", "drop all", "crash 1", "run 5 s"].join("\n"));
  shell("troupe-sim --real faults.json --seed 1 --trace real", [0, 1]); // the grade depends on the machine's load
  shell(`TROUPE_TRACE=node test_node "-tc=*write is there after the leader has gone"`);
  browser = await openBrowser();
});

after(async () => {
  await browser?.close();
  rmSync(cwd, { recursive: true });
});

async function readAll(files: string) {
  const html = shell(`troupe-trace html ${files} -o - | tee page.html`);
  const events: Record<string, any>[] = JSON.parse(shell(`troupe-trace export --to perfetto ${files}`)).traceEvents;
  const page = await Trace.read((name) => new RegExp(`id="${name}">([^<]*)`).exec(html)![1]);
  return { files, page, events, stats: statsOf(files), shown: shell(`troupe-trace show --whole ${files}`) };
}
type Reading = Awaited<ReturnType<typeof readAll>>;

function checkPut({ files, page, events, shown }: Reading, source: Source): void {
  const put = page.operations.all.find((op) => op.kind === "SET" && op.outcome === Outcome.ok)!;
  const mid = put.mids.at(-1)!;
  assert.match(shown, new RegExp(`type=client_ok id={client=${put.clientId} MID=${mid}}`));
  assert.match(shell(`troupe-trace explain --verbose ${mid} ${files}`), /causal path to client_ok/);
  assert.ok(events.some((e) => e.name === "send_reply client_ok" && e.args.content.reply.id.MID === mid));
  if (source.isIncomplete) shell(`troupe-trace export --to history ${files}`, [2]);
  else assert.ok(shell(`troupe-trace export --to history ${files} | tee history`).includes(`"${put.value}"`));
}

function checkRedirect({ files, page, events, shown }: Reading): void {
  const redirects = [...shown.matchAll(/send_reply reply={type=client_redirect id={client=\w+ MID=([\w-]+)} leader=(\w+)/g)];
  assert.equal(events.filter((e) => e.name === "send_reply client_redirect").length, redirects.length);
  assert.equal(page.operations.all.flatMap((op) => op.attempts).filter((a) => a.step === Step.redirected).length, redirects.length);
  const [, mid, leader] = redirects[0];
  assert.match(shell(`troupe-trace explain --verbose ${mid} ${files}`), new RegExp(`causal path to client_redirect.*causal path to client_ok|redirected to ${leader}.*causal path to client_redirect`, "s"));
}

function checkPartition({ page, events, shown, stats }: Reading, source: Source): void {
  const losses = shown.match(/^\S+ #\d+ +\w+->\w+ +(lost|partitioned) /gm)!.length;
  const counts = Object.values(stats.links).flatMap(Object.entries).filter(([name]) => / (lost|partitioned)$/.test(name));
  assert.equal(counts.reduce((sum, [, count]) => sum + count, 0), losses);
  assert.equal(page.arrows.outcomes.filter((outcome) => outcome === DeliveryOutcome.lost).length, losses);
  assert.equal(events.filter((e) => e.cat === "network" && /: (lost|partitioned)$/.test(e.name)).length, losses);
  for (const hasFault of [page.faults.some((f) => f.kind === "partition"), / fault: part/.test(shown), events.some((e) => e.name.startsWith("fault: part"))])
    assert.equal(hasFault, !source.lacksFaults);
}

async function checkDeadLeader({ files, page, events }: Reading): Promise<void> {
  const { leader, term, from, to, event } = deadLeader(files)!;
  const slice = events.find((e) => e.name === `leader, term ${term}`)!;
  assert.ok(Math.abs(slice.dur * 1e3 - (to! - from)) < 1e5, `Perfetto: ${slice.dur} us`);
  const band = page.states.bands[page.header.replicas.indexOf(leader)].findLast((b) => b.role === "leader" && b.term === term)!;
  assert.ok(Math.abs(band.to - to!) <= 1, `the page: ${band.to} ns`);
  const opened = await openPage(browser, viewUrl(`file://${cwd}/page.html`, to! / 1e9 + 1e-5));
  assert.match((await stateOf(opened.page, page.nameOf(leader)))[0], event === "unknown" ? /unknown/ : /down/);
  assert.deepEqual(opened.errors, []);
  await opened.page.close();
}

for (const [name, source] of Object.entries(sources))
  test(`all tools agree on a trace of ${name}`, async () => {
    const reading = await readAll(source.record());
    checkPut(reading, source);
    if (!source.lacksRedirects) checkRedirect(reading);
    if (source.isUndisturbed) {
      assert.equal(reading.shown.match(/ exit: the node was destroyed/g)!.length, 3);
    } else {
      checkPartition(reading, source);
      await checkDeadLeader(reading);
    }
    assert.match(shell(`troupe-check trace ${reading.files}`, [source.isIncomplete ? 2 : 0]), /no Raft invariant violated/);
    assert.match(reading.page.header.verdict.summary, source.isIncomplete ? /not checked/ : /requests linearizable/);
    if (!source.isIncomplete) shell("troupe-check history history");
  });

test("explain follows a write from a follower's submit through the leader and back, also if the clocks differ", () => {
  const [, follower, mid] = /"id":\{"client":"(\w+)","MID":"([\w-]+)"\},"command":\["SET"/.exec(read(nodeFiles()[0]))!;
  for (const files of ["node.0*", onOtherMachines()]) {
    const explained = shell(`troupe-trace explain --verbose ${mid} ${files}`);
    const [, leader] = /(\w{4})\/raft +propose /.exec(explained)!;
    const steps = [`${follower}/router +submitted`, `${leader}/network +from_node`, `${leader}/raft +propose`, `${follower}/router +committed`, `${follower}/caller +send_reply`];
    assert.notEqual(leader, follower);
    assert.match(explained, new RegExp(`causal path to client_ok.*${steps.join(".*")}`, "s"));
  }
});

test("the replicas' files show no more losses than messages that the simulator has not delivered", () => {
  const count = (outcome: string, link: Record<string, number> = {}) => Object.entries(link).reduce((sum, [name, n]) => sum + (name.endsWith(outcome) ? n : 0), 0);
  // The simulator's own count lacks what a replica sends while it is being killed.
  const sends = ([from, to]: string[]) => read(`real.${from}`).match(new RegExp(`"to":"(${to}|FFFF)","message"`, "g"))?.length ?? 0;
  const truth = statsOf("real").links;
  for (const source of Object.values(sources).filter((s) => s.lacksFaults))
    for (const [name, link] of Object.entries(statsOf(source.record()).links))
      if (count(" lost", link) > 0) assert.ok(count(" lost", link) <= sends(name.split("->")) - count(" sent", truth[name]), name);
});

test("the page of a drill lists its statements, and numbers the replicas as it does", async () => {
  shell(`troupe-sim drill '${process.cwd()}/../../test/drills/figure-8-old-term.txt' --html figure.html`);
  const { page } = await openPage(browser, `file://${cwd}/figure.html`);
  await page.click('#statements button:text-is("elect 5 with 3 4")');
  await page.waitForSelector('#statements [aria-current]:has-text("elect 5 with 3 4")');
  assert.match((await stateOf(page, "5")).join(" "), /leader 3 5/);
});
