// What a person writes in the playground is neither lost nor replaced, and a list says when it is only a part.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { openPage, text } from "./browser";
import { browser, drillOf, heading, load, pageTest, press, reload, save, slider, slideTo } from "./play_suite";
import { click, lessons, screen, settle, startLesson, startPlayground, type } from "./playground";

const ownRun = "start 3 replicas\nrun 3 s\nput x=1\ncrash leader\nrun 3 s\n";
const ownLesson = "# Mine\n# One.\nstart 3 replicas\n\n# Two.\nelect 1\n\n# Three.\ncrash 1\n";
const caption = (page: Page) => text(page, "#caption");
const events = (page: Page) => page.locator("#events li").allTextContents();
const edit = async (page: Page, change: (drill: string) => string) => page.fill("#text", change(await drillOf(page)));

async function openFile(page: Page, drill: string): Promise<void> {
  await page.setInputFiles("#file", { name: "drill.txt", mimeType: "text/plain", buffer: Buffer.from(drill) });
  await settle(page);
}

pageTest("a comment that is typed while looking back costs nothing of the run", async (page) => {
  await load(page, ownRun);
  const [, end] = await slider(page);
  await slideTo(page, end - 8);
  await edit(page, (drill) => drill.replace("\nrun", "\n# a remark\nrun"));
  const commented = ownRun.replace("\nrun", "\n# a remark\nrun");
  assert.ok((await save(page)).includes(commented));
  await click(page, "#reload");
  assert.deepEqual([await slider(page), await drillOf(page)], [[end - 8, end], commented]);
});

pageTest("an edited copy of a built-in lesson plays its own captions and statements", async (page) => {
  await openFile(page, lessons[1].replace(/# A client asks 2.*/, "# My words.").replace("puts x=1 at 2", "puts x=1 at 3"));
  assert.match(await heading(page), /^The life of a put \(1\//);
  await click(page, "#next");
  assert.match(await caption(page), /\(2\/\d\)\. My words\.$/);
  assert.match(await text(page, "#requests"), /put x=1 at 3/);
  await click(page, "#power");
  await reload(page);
  assert.match(await caption(page), /You have left the lesson/);
  await click(page, "#next");
  assert.match(await caption(page), /My words\.$/);
});

test("a lecturer's lesson opens at its first step, from the command line and from a file", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "troupe-lesson-"));
  writeFileSync(join(folder, "mine.txt"), ownLesson);
  const program = await startPlayground("0", join(folder, "mine.txt"));
  context.after(() => (rmSync(folder, { recursive: true }), program.stop()));
  const { page, errors } = await openPage(browser, program.url, screen);
  assert.equal(await caption(page), "Mine (1/3). One.");
  await openFile(page, ownLesson.replace("Mine", "Other").replaceAll("\n", "\r\n").trim());
  assert.equal(await caption(page), "Other (1/3). One.");
  await click(page, "#next");
  await reload(page);
  assert.equal(await caption(page), "Other (2/3). Two.");
  await load(page, ownRun);
  const [, end] = await slider(page);
  await openFile(page, await save(page));
  assert.deepEqual(await slider(page), [end, end], "a saved run is no lesson, and opens where it was left");
  assert.deepEqual(errors, []);
});

pageTest("a lesson stays at its step when a caption or a statement is changed", async (page) => {
  await startLesson(page, 2, 1);
  const step = await heading(page);
  await edit(page, (drill) => drill.replace(/# A client asks 2.*/, "# My words."));
  await click(page, "#reload");
  assert.equal(await caption(page), `${step} My words.`);
  await edit(page, (drill) => drill.replace("puts x=1 at 2", "puts x=1 at 3"));
  await click(page, "#reload");
  assert.equal(await caption(page), `${step} My words.`);
  assert.match(await text(page, "#requests"), /put x=1 at 3/);
  await click(page, "#next");
  assert.match(await heading(page), /\(3\//);
});

pageTest("typed text that has not run can be restored, whatever has replaced it", async (page) => {
  const replacements = [() => click(page, "#back"), () => startLesson(page, 2), () => openFile(page, ownLesson), () => reload(page)];
  for (const [i, replace] of replacements.entries()) {
    const typed = `${ownRun}# unfinished ${i}\ncrash`;
    await page.fill("#text", typed);
    await replace();
    assert.notEqual(await drillOf(page), typed);
    assert.ok(await page.isVisible("#restore"), `replacement ${i}`);
    await click(page, "#restore");
    assert.equal(await drillOf(page), typed);
  }
  await click(page, "#back");
  await page.fill("#text", "another");
  await click(page, "#restore");
  assert.match(await drillOf(page), /unfinished 3/);
  await click(page, "#restore");
  assert.equal(await drillOf(page), "another");
});

pageTest("Back returns from a lesson to a drill that has only a setup", async (page) => {
  await load(page, "start 3 replicas\nlog 1: 1 1 2\n");
  await startLesson(page, 1);
  await press(page, "ArrowLeft");
  assert.equal(await drillOf(page), "start 3 replicas\nlog 1: 1 1 2\n");
});

pageTest("the events have every vote of nine replicas, and their order survives a reload", async (page) => {
  await load(page, "start 9 replicas\nset replication all\n");
  await click(page, "#run", "#run");
  await reload(page);
  const listed = await events(page);
  assert.ok(listed.some((event) => /Each of (\d, ){6}\d and \d votes for/.test(event)), listed.join("\n"));
  const positions = [/commits/, /becomes the leader/, /votes for \d/, /becomes a candidate in/, /grants|would vote/, /asks for pre-votes/].map((act) => listed.findLastIndex((event) => act.test(event)));
  assert.deepEqual(positions, positions.toSorted((a, b) => a - b), listed.join("\n"));
  await click(page, ".replica.leader", "#power", "#run");
  const times = (await events(page)).map(parseFloat);
  assert.deepEqual(times, times.toSorted((a, b) => b - a));
});

pageTest("a list that has only a part says so", async (page) => {
  await load(page, `start 3 replicas\n${Array.from({ length: 103 }, (_, i) => `put k${i}=1\n`).join("")}`);
  const [, shown, all] = /the newest (\d+) of (\d+)/.exec(await text(page, "#event-section h2")) ?? assert.fail("the events seem to be all");
  assert.match((await events(page)).at(-1)!, new RegExp(`^The ${Number(all) - Number(shown)} earlier events are not listed`));
  assert.match(await text(page, "#client-section h2"), /the newest 100 of 103/);
  assert.match(await text(page, "#values"), /without 3 of the keys/);
  await load(page, `start 3 replicas\nlog 1: ${"1 ".repeat(120)}\nelect 1\ndeliver append_request\ndeliver append_rejected\n`);
  await click(page, "#inspect-0");
  assert.match(await text(page, "#fields"), /The first 100 of 121 entries/);
});

pageTest("a value that ends with a space is shown, and Step says why nothing can happen", async (page) => {
  await load(page, 'start 3 replicas\nput x="a "\nget x\nget y\ncrash 1 2\npause 3\ndrop all\n');
  assert.match(await text(page, "#requests"), /get y at \dok \(no value\).*get x at \dok "a "/);
  assert.match(await text(page, "#events"), /get x: ok "a "/);
  await click(page, "#step");
  assert.equal(await text(page, "#error"), "✕ Nothing can happen, because every voter is down or paused. Restart or resume one.");
  await type(page, "resume 3");
  await click(page, "#step");
  assert.ok(await page.isHidden("#error"));
});
