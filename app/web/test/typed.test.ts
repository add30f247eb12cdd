// The viewer shows typed commands and replies by name, and its search finds them.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { indentContent } from "../src/model/typed_values";
import { labelsOf, openBrowser, openPage, text, waitForRender } from "./browser";
import { reportOfUserTest } from "./reports";

const report = reportOfUserTest("shop");
let browser: Browser;

before(async () => (browser = await openBrowser()));
after(() => browser?.close());

/** Goes to the first match, and returns the number of matches. */
async function find(page: Page, query: string): Promise<number> {
  await page.fill("#search", query);
  await page.press("#search", "Enter");
  await page.waitForFunction((wanted) => document.querySelector<HTMLElement>("#search-status")!.dataset.for === wanted, query);
  await waitForRender(page);
  return Number(/(\d+)\D*$/.exec(await text(page, "#search-status"))![1]);
}

const countOf = (...parts: string[]) => report.records.filter((record) => parts.some((part) => JSON.stringify(record.content ?? {}).includes(part))).length;

async function detailsAfter(query: string) {
  const { page, errors } = await openPage(browser, report.url);
  const matches = await find(page, query);
  const found = { matches, details: await text(page, "#details"), labels: await labelsOf(page), markup: await page.locator("#details b").count() };
  assert.deepEqual(errors, []);
  await page.close();
  return found;
}

test("type: finds every record of a typed command, also of a read", async () => {
  const { matches, details } = await detailsAfter("type:look");
  assert.equal(matches, countOf('"command":["look"'));
  assert.ok(details.includes('"command": look{item: "milk"}'), details);
  assert.match(details, /reply\{count: 0, price: /);
});

test("key: finds any value of a typed command, but not the name of a field", async () => {
  const { matches, details } = await detailsAfter('key:<b>"jam"');
  assert.ok(matches >= countOf("jam") && matches > 0);
  assert.ok(details.includes(String.raw`stock{count: 2, item: "<b>\"jam\"", price: 5}`), details);
  assert.ok((await detailsAfter("key:5")).details.includes("jam"));
  assert.equal((await detailsAfter("key:item")).matches, 0);
});

test("a command is found by the text that the viewer shows, and a user's markup stays text", async () => {
  const { details, labels, markup } = await detailsAfter('stock{count: 2, item: "<b>');
  assert.ok(details.includes("jam"), details);
  assert.ok(labels.some((label) => label.startsWith("stock{count: 2")), labels.join("\n"));
  assert.equal(markup, 0);
});

test("typed values are one line of the content, and strings that resemble them are left alone", () => {
  const content = { command: ["put", { typed: '{a: "$&"}', keys: ["$&"], abridged: "9 bytes, 1" }], result: { typed: "ok" }, text: '{"typed":"x"}' };
  assert.equal(indentContent(JSON.stringify(content)), `{\n  "command": put{a: "$&"},\n  "result": ok,\n  "text": ${JSON.stringify(content.text)}\n}`);
});
