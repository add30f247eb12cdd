// Moving about in the viewer: the history, links, the focus and the keys.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { goTo, openBrowser, openPage, press, showView, text, viewUrl, waitForRender } from "./browser";
import { recordedReport, runScenario, temporaryFile } from "./reports";

const killed = runScenario("crash-4", 7);
let browser: Browser;

before(async () => (browser = await openBrowser()));
after(() => browser.close());

async function inspect(url: string, check: (page: Page) => Promise<void>): Promise<void> {
  const { page, errors } = await openPage(browser, url, { width: 1280, height: 800 });
  await check(page);
  assert.deepEqual(errors, []);
  await page.close();
}

const untilView = (page: Page, name: string) => page.waitForSelector(`#views [aria-pressed=true]:text-is("${name}")`, { timeout: 5000 });

test("Back and Forward go through the user's jumps", () =>
  inspect(killed.url, async (page) => {
    await showView(page, "A write");
    const write = await text(page, "#details h2");
    await showView(page, "Whole run");
    await page.goBack();
    await untilView(page, "A write");
    assert.equal(await text(page, "#details h2"), write);
    await page.goBack();
    await untilView(page, "Failover");
    await page.goForward();
    await untilView(page, "A write");
  }));

test("Back undoes each of two quick jumps at once, but all the jumps of a held key together", () =>
  inspect(killed.url, async (page) => {
    await page.evaluate(() => {
      const buttons = [...document.querySelectorAll<HTMLElement>("#views button")];
      for (const name of ["A write", "Whole run"]) buttons.find((button) => button.textContent === name)!.click();
      history.back();
    });
    await untilView(page, "A write");
    await page.goBack();
    await untilView(page, "Failover");
    for (let repeats = 0; repeats < 3; repeats++) {
      await page.keyboard.down("f");
      await waitForRender(page);
    }
    await page.keyboard.up("f");
    await page.goBack();
    await untilView(page, "Failover");
  }));

test("a pasted link replaces the selection, the expanded lanes and the search", () =>
  inspect(viewUrl(killed.url, 14, 0.01, `&event=${killed.records[900].id}&expanded=1&find=vote`), async (page) => {
    await goTo(page, viewUrl(killed.url, 20));
    await page.waitForSelector("#details h2", { state: "detached", timeout: 5000 });
    assert.deepEqual([await page.locator("#gutter .actor").count(), await page.inputValue("#search")], [0, ""]);
  }));

test("the chosen theme outlasts a reload", () =>
  inspect(killed.url, async (page) => {
    await press(page, "t");
    await page.reload();
    await page.waitForSelector("body[data-ready]");
    assert.equal(await page.evaluate(() => getComputedStyle(document.body).backgroundColor), "rgb(21, 25, 29)");
  }));

test("a new selection is shown from its top, and the keyboard stays in the panel", () =>
  inspect(killed.url, async (page) => {
    await showView(page, "A write");
    const title = await text(page, "#details h2");
    await page.locator("#details .links button").last().focus();
    const scrolled = () => page.evaluate(() => document.querySelector("#panels")!.scrollTop);
    assert.ok((await scrolled()) > 0);
    await press(page, "t");
    assert.ok((await scrolled()) > 0, "a redraw keeps the place");
    await press(page, "Enter");
    await page.waitForFunction((old) => document.querySelector("#details h2")!.textContent !== old, title);
    assert.deepEqual([await scrolled(), await page.evaluate(() => document.activeElement!.id)], [0, "details"]);
  }));

test("a symbol that is typed with Option or AltGr is a shortcut, but Alt with a letter is not", () =>
  inspect(viewUrl(killed.url, 30), async (page) => {
    const shown = async () => `${await text(page, "#matrix-range")} ${await text(page, "#cursor-time")}`;
    for (const [keys, acts] of [[{ key: "[", altKey: true }, true], [{ key: "]", altKey: true, ctrlKey: true }, true], [{ key: "e", altKey: true }, false], [{ key: "[", metaKey: true }, false]] as const) {
      const before = await shown();
      await page.evaluate((init) => document.body.dispatchEvent(new KeyboardEvent("keydown", { ...init, bubbles: true })), keys);
      await waitForRender(page);
      assert.equal((await shown()) !== before, acts, JSON.stringify(keys));
    }
  }));

test("in a drill, a key goes through the elections of one instant, and the table has the replicas' ids", () => {
  const drill = temporaryFile("elections.txt", "start 3 replicas\nelect 1\ndeliver all\nelect 2\ndeliver all\nelect 3\nexpect leader 3\n");
  return inspect(recordedReport("elections", `troupe-sim drill ${drill} --trace`).url, async (page) => {
    const leaders = [];
    for (const key of ["e", "e", "e", "Shift+E"]) {
      await press(page, key);
      leaders.push((await text(page, "#leader"))[0]);
    }
    assert.deepEqual(leaders, ["3", "1", "2", "1"]);
    assert.equal(await text(page, '#states [data-replica="2"] small'), "0001");
  });
});

test("the searches that the guide and the search box suggest find something in the README's run", () =>
  inspect(killed.url, async (page) => {
    const suggested = /^In the README's run, try (.*)$/m.exec(readFileSync("../../docs/debugging.md", "utf8"))![1];
    const queries = [...[...suggested.matchAll(/`([^`]+)`/g)].map(([, query]) => query), (await page.getAttribute("#search", "placeholder"))!.split("): ")[1]];
    for (const query of queries) {
      await page.fill("#search", query);
      await page.waitForFunction((q) => document.querySelector<HTMLElement>("#search-status")!.dataset.for === q, query);
      assert.match(await text(page, "#search-status"), /^[1-9]/, query);
    }
  }));
