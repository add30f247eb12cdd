// A browser and a playground for the tests of one file.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { openBrowser, openPage, text } from "./browser";
import { click, screen, settle, simulator, startPlayground } from "./playground";

export let browser: Browser;
export let program: Awaited<ReturnType<typeof startPlayground>>;

before(async () => void ([browser, program] = await Promise.all([openBrowser(), startPlayground()])));
after(() => Promise.all([browser.close(), program.stop()]));

export function pageTest(name: string, body: (page: Page) => Promise<void>): void {
  test(name, async () => {
    const { page, errors, requests } = await openPage(browser, program.url, screen);
    await body(page);
    assert.deepEqual(errors.filter((error) => !error.includes("status of 422")), []); // a statement that cannot run
    assert.deepEqual(requests.filter((url) => !url.includes(program.url)), []);
    await page.close();
  });
}

export const drillOf = (page: Page) => page.inputValue("#text");
export const leaders = (page: Page) => page.locator(".replica.leader .number").allTextContents();
export const slider = (page: Page) => page.locator("#slider").evaluate(({ value, max }: HTMLInputElement) => [Number(value), Number(max)]);
export const slideTo = (page: Page, moment: number) => page.fill("#slider", String(moment)).then(() => settle(page));
export const heading = (page: Page) => text(page, "#caption b");

export async function press(page: Page, ...keys: string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key).then(() => settle(page));
}

export async function reload(page: Page): Promise<void> {
  await page.reload();
  await page.waitForSelector("body[data-ready]");
}

export async function load(page: Page, drill: string): Promise<void> {
  await page.fill("#text", drill);
  await click(page, "#reload");
  assert.ok(await page.isHidden("#error"), await text(page, "#error"));
}

export async function save(page: Page): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "#save")]);
  const { status, stdout, stderr } = spawnSync(simulator, ["drill", await download.path()], { encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
  return readFileSync(await download.path(), "utf8");
}
