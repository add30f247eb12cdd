// What the viewer tells the operator of real nodes. server/dashboard/test/traces.test.ts does the same for servers.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { compareWithEachFileMissing, run, seedsUpTo, type Incident } from "./agreement";
import { openBrowser, openPage, press, stateOf, text } from "./browser";
import { traceIncident } from "./tally_node";

const root = mkdtempSync(join(tmpdir(), "troupe-incidents-"));
const names = [1, 2, 3].map((n) => `production-frankfurt-storage-${n}`);
const recordings = new Map<string, Awaited<ReturnType<typeof traceIncident>>>();
let browser: Browser;

before(async () => (browser = await openBrowser()));
after(async () => {
  await browser?.close();
  rmSync(root, { recursive: true });
});

async function recording(kind: Incident["kind"], seed = 1) {
  const key = `${kind}-${seed}`;
  if (!recordings.has(key)) recordings.set(key, await traceIncident(mkdtempSync(join(root, key)), kind, seed, names));
  return recordings.get(key)!;
}

for (const kind of ["kill", "pause", "handover"] as const)
  test(`the page of nodes agrees with the tools on a leader's ${kind}, with each file missing in turn`, async () => {
    for (const seed of seedsUpTo(1)) {
      const { files, incident } = await recording(kind, seed);
      await compareWithEachFileMissing(files, incident, seed);
    }
  });

/** Opens the page in a small window, in which it must cut no number. */
async function inspect(files: string[], check: (page: Page) => Promise<void>): Promise<void> {
  run("troupe-trace", "html", ...files, "-o", join(root, "page.html"));
  const { page, errors } = await openPage(browser, `file://${root}/page.html`, { width: 1024, height: 768 });
  await check(page);
  const cut = await page.locator("#states td:nth-child(n + 3)").evaluateAll((cells) => cells.filter((cell) => cell.getBoundingClientRect().right > innerWidth - 10 || cell.scrollWidth > cell.clientWidth).length);
  assert.deepEqual([cut, errors], [0, []]);
  await page.close();
}

test("without the file of a killed leader, the page warns of that, and shows only the true outage", async () => {
  const { files, incident: { leader } } = await recording("kill");
  await inspect([...files].filter(([name]) => name !== leader).map(([, file]) => file), async (page) => {
    assert.ok((await text(page, "#trace-warning")).includes(`there is no file of ${leader}`));
    await press(page, "ArrowLeft", "ArrowLeft");
    assert.equal(await text(page, "#leader"), "no leader");
    assert.match(await text(page, "#leader-note"), /^For [\d.]+ \S+: the term of .* ended because its connection to .* closed\.$/);
    await press(page, "Shift+E");
    assert.ok((await text(page, "#leader")).startsWith(`${leader} is leader`));
    assert.equal((await stateOf(page, leader))[0], "L leader");
  });
});

test("a stopped leader is shown as paused, and as the reason for the election", async () => {
  const { files, incident: { leader } } = await recording("pause");
  await inspect([...files.values()], async (page) => {
    assert.ok((await text(page, "#caption")).endsWith(`the leader ${leader} was paused`));
    assert.equal((await stateOf(page, leader))[0], "paused");
    assert.equal(await page.locator("#states tr.leader").count(), 1);
    assert.ok((await text(page, '[aria-label="Faults"]')).includes(`${leader} paused`));
  });
});
