// Uses the viewer and the playground in Firefox. The other tests use Chromium.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { firefox, type Browser } from "playwright-core";
import { countPixels, openPage, press, showView, text } from "./browser";
import { click, screen, startLesson, startPlayground } from "./playground";
import { runScenario } from "./reports";

let browser: Browser;

// This channel drives an unmodified Firefox, through WebDriver BiDi.
before(async () => void (browser = await firefox.launch({ channel: "moz-firefox", executablePath: process.env.FIREFOX ?? "/usr/bin/firefox-esr" })));
after(() => browser.close());

test("the viewer draws a run, and finds and explains its events", async () => {
  const { page, errors } = await openPage(browser, runScenario("crash-4", 7).url, screen);
  assert.ok((await countPixels(page, "leader")) > 100);
  await page.waitForSelector('#details .decision:has-text("refuses")');
  await press(page, "f");
  await page.waitForSelector('#details h2:has-text("crash")');
  await showView(page, "Slowest");
  await page.waitForSelector("#details .requests");
  await page.fill("#search", "type:grants_vote");
  await page.press("#search", "Enter");
  await page.waitForSelector('#details p.decision:has-text("votes for")');
  assert.deepEqual(errors, []);
});

test("the playground plays a lesson, acts in it, and shows its timeline", async (context) => {
  const program = await startPlayground();
  context.after(() => program.stop());
  const { page, errors } = await openPage(browser, program.url, screen);
  await startLesson(page, 2);
  await click(page, "#step", "#power", "#run");
  assert.match(await text(page, "#replica-1"), /down/);
  assert.equal(await page.locator(".replica.leader").count(), 1);
  await click(page, "#back", "#back");
  assert.match(await text(page, "#replica-1"), /leader/);
  await click(page, "#show-timeline");
  await page.waitForFunction(() => document.querySelector("iframe")!.contentDocument?.querySelector("body[data-ready]"));
  assert.deepEqual(errors, []);
});
