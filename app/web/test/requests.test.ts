// All tools must tell the same about the requests of a random run, and about real nodes what their callers were told.
// TROUPE_SEEDS sets the number of runs of each kind.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { faults as faultBookmarks } from "../src/model/bookmarks";
import { Outcome } from "../src/model/operations";
import type { Trace } from "../src/model/trace";
import { compareTools, now, run, seedsUpTo } from "./agreement";
import { TallyNode } from "./tally_node";

const root = mkdtempSync(join(tmpdir(), "troupe-requests-"));
after(() => rmSync(root, { recursive: true }));
const seeds = seedsUpTo(2);
const file = join(root, "run");

/** Each operation of the exported history lies within the page's bar, and the checker counts the same ones. */
function compareHistory(page: Trace): void {
  const history = run("troupe-trace", "export", "--to", "history", file).stdout.trim().split("\n").map((line) => JSON.parse(line));
  assert.match(run("troupe-check", "trace", file).stdout, new RegExp(`^${history.length} client operations`, "m"));
  const succeeded = new Map(history.filter((op) => op.end === "ok").map((op) => [op.id, op]));
  for (const op of page.operations.all.filter((op) => op.outcome === Outcome.ok)) {
    const exported = succeeded.get(op.mids.at(-1))!;
    assert.ok(op.call <= exported.call - page.header.zero_ns && exported.done - page.header.zero_ns <= Math.ceil(op.done), op.mids.join());
  }
}

for (const scenario of ["crash-4", "partition-4", "advanced-4"])
  test(`all tools name the same slowest request of ${scenario}, and a fault as its cause`, async () => {
    for (const seed of seeds) {
      run("troupe-sim", scenario, "--seed", `${seed}`, "--trace", file);
      const { page, stats: { slowest } } = await compareTools([file]);
      compareHistory(page);
      const op = page.operations.find(slowest.client, slowest.MID)!;
      const faults = page.faults.filter((fault) => fault.from < op.done && fault.to > op.call);
      const context = `seed ${seed}: ${JSON.stringify(slowest)}`;
      if (slowest.ns < 10e6) continue; // no fault has held up a request that was answered
      if (slowest.stage === "partition") assert.ok(faults.some((fault) => fault.kind === "partition"), context);
      else assert.match(slowest.cause, /the election of/, context);
      if (slowest.stage === "election") assert.ok(page.leaders.at(page.rowAt(op.done))?.leader, context);
      assert.ok(slowest.cause_ns > slowest.ns / 3, context);
    }
  });

for (const target of [[], ["--node"]])
  test(`all tools name the same slowest request of ${["chaos", ...target].join(" ")}`, async () => {
    for (const seed of seeds) {
      run("troupe-sim", "chaos", ...target, "--seed", `${seed}`, "--runs", "1", "--for", "3", "--trace", file);
      await compareTools([file]);
    }
  });

test("the traces of earlier nodes have their replies, also in one file alone", async () => {
  assert.equal(spawnSync("tar", ["xzf", join(process.cwd(), "../../test/golden/56567c8f/trace.tar.gz"), "-C", root]).status, 0);
  const { page } = await compareTools([join(root, "trace")]);
  assert.deepEqual(page.operations.all.map((op) => [op.client, op.result, op.sendCount]), [["a", "1", 1], ["b", "2", 1], ["c", "3", 1], ["a", "3", 1]]);
  assert.deepEqual((await compareTools([join(root, "trace.0001")])).page.operations.all.map((op) => [op.client, op.result]), [["b", "2"]]);
});

/** Writes at every node, kills the leader, and writes at the others. Returns the times just before and after the kill. */
async function killLeader(nodes: TallyNode[], seed: number) {
  for (const node of nodes) await node.add(`before-${node.name}`);
  const name = (await nodes[0].ask("status")).split(" ")[1];
  const leader = nodes.find((node) => node.name === name)!;
  await nodes[seed % 3].add("last");
  await setTimeout(seed % 2 ? 0 : (seed * 37) % 200); // the leader's file may or may not have its last records
  const before = now();
  leader.child.kill("SIGKILL");
  await once(leader.child, "exit");
  const survivors = nodes.filter((node) => node !== leader);
  for (const node of survivors) await node.add(`after-${node.name}`);
  const answered = now();
  await Promise.all(survivors.map(({ child }) => (child.stdin.end(), once(child, "exit"))));
  return { leader, survivors, before, answered };
}

test("after the kill of a real leader, no acknowledged request is shown as unanswered", async () => {
  for (const seed of seeds) {
    const directory = mkdtempSync(join(root, "nodes-"));
    const nodes = ["a", "b", "c"].map((name) => new TallyNode(name, directory));
    const { leader, survivors, before, answered } = await killLeader(nodes, seed).finally(() => nodes.forEach((node) => node.child.kill("SIGKILL")));
    for (const alone of [undefined, ...nodes]) {
      const { page } = await compareTools([join(directory, alone ? `trace.000${nodes.indexOf(alone)}` : "trace")]);
      for (const op of page.operations.all) assert.ok((op.outcome === Outcome.ok || op.isReplyUntraced) && op.sendCount === 1, `seed ${seed}: ${op.key}`);
      for (const node of survivors.filter((node) => !alone || node === alone))
        assert.deepEqual(page.operations.all.filter((op) => op.client === node.name && op.outcome === Outcome.ok).map((op) => op.key), node.acknowledged);
      if (alone) continue;
      const [kill, ...others] = page.faults.filter((fault) => fault.label !== "exited" && fault.kind !== "pause"); // the survivors end in turn, and may lack CPU
      assert.deepEqual([kill.label, page.replicas[kill.replicas[0]], others], ["killed", leader.name, []]);
      const from = kill.from + page.header.zero_ns;
      assert.ok(kill.earliest <= kill.from && before <= from && from <= answered, `seed ${seed}`);
      const { range } = faultBookmarks(page).find(({ row }) => row === kill.row)!;
      assert.ok(range[0] < kill.earliest && kill.from < range[1], `seed ${seed}: its view has the whole range`);
    }
  }
});
