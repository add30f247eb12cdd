// Moving through a run of the playground, and presenting a lesson.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { openPage, text } from "./browser";
import { browser, drillOf, heading, load, pageTest, press, program, reload, save, slider, slideTo } from "./play_suite";
import { click, lessons, screen, simulator, startLesson, type } from "./playground";

const folder = mkdtempSync(join(tmpdir(), "troupe-moving-"));
after(() => rmSync(folder, { recursive: true }));

const ownRun = "start 3 replicas\nrun 3 s\nput x=1\ncrash leader\nrun 3 s\n";
const picture = async (page: Page) => (await Promise.all(["#ring", "#logs", "#messages", "#requests", "#time"].map((id) => text(page, id)))).join("\n");

/** Exports a drill, or else the lessons, and opens the file. */
function exported(drill?: string) {
  const [source, file] = ["drill.txt", "page.html"].map((name) => join(folder, name));
  if (drill) writeFileSync(source, drill);
  assert.equal(spawnSync(simulator, ["play", "--export", file, ...(drill ? [source] : [])]).status, 0);
  return openPage(browser, `file://${file}`, screen);
}

pageTest("looking back keeps the whole run in the address, and in the saved file", async (page) => {
  await load(page, ownRun);
  const [, end] = await slider(page);
  await slideTo(page, 3);
  const drawn = await picture(page);
  assert.ok((await save(page)).includes(ownRun));
  await reload(page);
  assert.deepEqual([await slider(page), await picture(page)], [[3, end], drawn]);
  await click(page, "#reload", "#back");
  assert.deepEqual(await slider(page), [2, end]);
  await page.fill("#text", "# unfinished");
  await slideTo(page, 4);
  assert.equal(await drillOf(page), "# unfinished");
});

pageTest("the browser's history keeps a run that a lesson, an action in its past or Back has replaced", async (page) => {
  const replacements = [() => startLesson(page, 2, 2), () => slideTo(page, 3).then(() => click(page, "#power")), () => click(page, "#back", "#back")];
  for (const replace of replacements) {
    await load(page, ownRun);
    const [, end] = await slider(page);
    await slideTo(page, end);
    await reload(page);
    await replace();
    await reload(page);
    assert.notEqual((await slider(page))[1], end);
    await page.goBack();
    await page.waitForSelector(`#slider[max="${end}"]`);
  }
});

pageTest("the right arrow redoes what the left one has undone, also after a reload", async (page) => {
  for (const isReloaded of [false, true]) {
    await load(page, "start 3 replicas\n");
    await click(page, "#run", "#put", "#power");
    if (isReloaded) await reload(page);
    const drill = await drillOf(page);
    await press(page, "ArrowLeft", "ArrowLeft");
    assert.equal(await drillOf(page), "start 3 replicas\nrun 3 s\n");
    await press(page, "ArrowRight", "ArrowRight");
    assert.equal(await drillOf(page), drill);
  }
  await press(page, "ArrowLeft", "s");
  assert.match(await drillOf(page), /at 1\nstep\n$/, "Step does not redo");
});

pageTest("an action at any moment meets the state that is drawn", async (page) => {
  await load(page, "start 3 replicas\nset replication all\nelect 1\ndeliver all\nput x=1\ncrash 1\nclient A puts x=2 at 2\nrun 3 s\nstep 2\n");
  const [, end] = await slider(page);
  let inFlight = 0;
  for (let moment = 0; moment <= end; ++moment) {
    await slideTo(page, moment);
    const drawn = await picture(page);
    await type(page, "heal"); // no link is cut
    inFlight += Number((await drillOf(page)).endsWith("of run 3 s\nheal\n") && (await page.locator(".message").count()) > 0);
    assert.match(await drillOf(page), /heal\n$/);
    assert.equal(await picture(page), drawn, await drillOf(page));
    await click(page, "#back");
  }
  assert.ok(end > 15 && inFlight > 3, `${end} moments, ${inFlight} with messages`);
});

async function checkLessonKeys(page: Page): Promise<void> {
  await startLesson(page, 4, 1);
  for (const move of [() => click(page, "#step"), () => slideTo(page, 20), () => click(page, "#play", "#play")]) {
    await move();
    await click(page, "#back");
    assert.match(await heading(page), /^A leader in a minority/);
  }
  await startLesson(page, 4, 2);
  assert.match(await text(page, "#log-note"), /leader 3/);
  await reload(page);
  assert.match(await heading(page), /minority \(3\/5\)/);
  await press(page, "PageUp", "PageDown", "PageDown", "ArrowRight");
  assert.match(await heading(page), /minority \(5\/5\)/);
  await press(page, "PageDown");
  assert.match(await heading(page), /^Figure 7.* \(1\//);
  await press(page, "PageUp");
  assert.match(await heading(page), /minority \(5\/5\)/);
  await reload(page);
  await press(page, "Tab", "ArrowDown", "ArrowDown", "ArrowRight");
  assert.match(await heading(page), /^Figure 8.* \(2\//);
}

pageTest("Back stays in a lesson, a reload keeps its step, and the keys lead to the next lessons", checkLessonKeys);
test("so they do in an exported file", async () => {
  const { page, errors } = await exported();
  await checkLessonKeys(page);
  assert.deepEqual(errors, []);
});

pageTest("Left stops at the start of a lesson, and a caption says when the picture is not yet its own", async (page) => {
  await startLesson(page, 2);
  const [opening, drawn] = [await slider(page), await text(page, "#caption")];
  await press(page, "ArrowLeft");
  assert.deepEqual(await slider(page), opening);
  await slideTo(page, 1);
  assert.match(await text(page, "#caption"), /These moments only set the lesson up\.$/);
  await click(page, "#next");
  assert.equal(await text(page, "#caption"), drawn);
  await startLesson(page, 4, 1);
  await click(page, "#step");
  assert.match(await text(page, "#caption"), /\(3\/5\).* The picture is at moment 1 of \d+ in this step\.$/);
  await click(page, "#next");
  assert.doesNotMatch(await text(page, "#caption"), /The picture is at/);
});

pageTest("the captions of the elections name the roles, the votes and the timeouts that are drawn", async (page) => {
  const votes = () => page.locator("#replica-1 .vote.granted").count();
  await startLesson(page, 1);
  while (await page.isVisible("#next")) {
    await click(page, "#step");
    if (/(It|1) becomes a candidate/.test(await text(page, "#caption"))) assert.ok(await page.isVisible("#replica-1.candidate"));
    if (/two of five|third/.test(await text(page, "#caption"))) assert.equal(await votes(), (await page.isVisible("#replica-1.leader")) ? 3 : 2);
  }
  await startLesson(page, 3);
  const timeouts = (await page.locator(".replica.follower .time").allTextContents()).map(parseFloat);
  const soonest = [1, 2, 3, 4].toSorted((a, b) => timeouts[a - 1] - timeouts[b - 1]);
  await click(page, "#next");
  assert.match(await text(page, "#caption"), new RegExp(`${soonest[0]} and ${soonest[1]} time out`));
});

pageTest("on a projector, the logs of each lesson have letters of 12 pixels, and whole entries", async (page) => {
  await page.setViewportSize({ width: 1024, height: 768 });
  for (const i of lessons.keys()) {
    await startLesson(page, i + 1);
    await slideTo(page, (await slider(page))[1]);
    const unreadable = await page.locator("#logs :is(span, b, .entry, .snapshot)").evaluateAll((all) => all
      .filter((e) => e.checkVisibility() && !e.matches(".values") && (parseFloat(getComputedStyle(e).fontSize) < 12 || e.scrollWidth > e.clientWidth + 1)).map((e) => e.textContent));
    assert.deepEqual(unreadable, [], `lesson ${i + 1}`);
  }
});

test("each paragraph of a lecturer's drill has its caption, also one without an action", async () => {
  const { page } = await exported("# Mine\n# One.\nstart 3 replicas\n\n# Two.\nelect 1\n\n# Three.\nexpect leader 1\n \n# Four.\n\n#Five,\n#and more.\ncrash 1\n\n# Six.\nexpect no leader\n");
  const captions = ["One.", "Two.", "Three.", "Four.", "Five, and more.", "Six."].map((caption, i) => `Mine (${i + 1}/6). ${caption}`);
  for (const [key, order] of [["ArrowRight", captions], ["ArrowLeft", [...captions].reverse()]] as const)
    for (const [i, caption] of order.entries()) {
      if (i > 0) await press(page, key);
      assert.equal(await text(page, "#caption"), caption);
    }
});

pageTest("a saved run, exported, opens at its start", async (page) => {
  await load(page, ownRun);
  const [, end] = await slider(page);
  const recording = (await exported(await save(page))).page;
  assert.deepEqual(await slider(recording), [0, end]);
  await click(recording, "#next");
  assert.deepEqual(await slider(recording), [end, end]);
});

pageTest("a click during Play counts, and acts on the picture of the press", async (page) => {
  await load(page, "start 5 replicas\nset replication all\nelect 1\n");
  await page.selectOption("#speed", "250");
  await page.click("#play");
  for (const id of ["#link-2", "#link-3", "#replica-4"]) {
    await page.hover(id);
    await page.mouse.down();
    const pressedAt = await drillOf(page);
    await page.waitForSelector('body[aria-busy="true"]'); // the next beat is due
    await page.mouse.up();
    await page.waitForSelector(`${id}[aria-pressed="true"]`);
    if (id.startsWith("#link")) assert.ok((await drillOf(page)).startsWith(`${pressedAt}cut 1 from ${id.at(-1)}\n`), await drillOf(page));
  }
});

pageTest("a double click on Crash only crashes, and a request avoids that replica or is told why it waits", async (page) => {
  await load(page, "start 3 replicas\nelect 2\ndeliver all\n");
  await click(page, "#power");
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await click(page, "#get");
  assert.match(await drillOf(page), /all\ncrash 1\nclient A gets x at 2\n$/);
  assert.match(await text(page, "#requests li"), /no reply2 must first make sure that it still leads/);
  await type(page, "client B gets x at 1");
  assert.match(await text(page, "#requests li"), /no reply1 will not answer: it was down/);
  assert.match(await text(page, "#events li"), /1 does not receive get x: it is down/);
});

pageTest("the labels of messages are whole, and not small", async (page) => {
  await load(page, `${lessons[4].slice(0, lessons[4].indexOf("\ndeliver"))}\nstep 4\nwait 400 ms\ncut 1 from 2\n`);
  for (const [width, height] of [[1280, 800], [1366, 768], [1920, 1080]]) {
    await page.setViewportSize({ width, height });
    await page.evaluate(() => new Promise(requestAnimationFrame)); // the page gets its resize event before a frame
    const labels = await page.locator(".message button").evaluateAll((all) => all.map((e) => e.scrollWidth <= e.clientWidth && parseFloat(getComputedStyle(e).fontSize) >= 12));
    assert.ok(labels.length > 0 && labels.every(Boolean), String(width));
  }
});

test("an invalid address gets one clear error, keeps its text, and leaves the page usable", async () => {
  for (const drill of ["nonsense", "", "# An election", "start 3 replicas\r\nput x=1\r\nnonsense"]) {
    const url = `${program.url}#${new URLSearchParams({ drill, moment: "99", step: "-1" })}`;
    const { page, errors } = await openPage(browser, url, screen);
    for (const id of ["#step", "#put", "#play"]) {
      if (drill !== "# An election") assert.match(await text(page, "#error"), /^✕ (Nothing has changed\. )?Line \d: /, `${drill} before ${id}`);
      await click(page, id);
    }
    if (drill.includes("nonsense")) assert.deepEqual([page.url(), (await drillOf(page)).endsWith("nonsense\n")], [url, true]);
    assert.deepEqual(errors.filter((error) => !error.includes("status of 422")), []);
    await page.close();
  }
});
