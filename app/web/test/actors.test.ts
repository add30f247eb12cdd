// The viewer shows a user's own actors, and follows a request through them. test/app/actor_trace_test.cpp describes the trace.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { parseQuery, search } from "../src/model/query";
import { labelsOf, openBrowser, openPage, press, text, waitForRender } from "./browser";
import { makeReport, modelOf, temporaryFile } from "./reports";

const report = makeReport(temporaryFile("retry.jsonl", readFileSync("../../test/app/trace/retry.jsonl", "utf8")));
let browser: Browser;

before(async () => (browser = await openBrowser()));
after(() => browser?.close());

async function withPage(fragment: string, check: (page: Page) => Promise<void>): Promise<void> {
  const { page, errors } = await openPage(browser, report.url + fragment, { width: 1024, height: 768 });
  await check(page);
  assert.deepEqual(errors, []);
  await page.close();
}

const stepsOn = (page: Page) => page.locator("#details .path span:last-child").allTextContents();
const viewOf = (id: number) => `#axis=events&from=0&to=0.1&at=0.05&event=${id}`;
const retryPath = [
  "C003/action r12 start",
  '0000/gateway#7 request: pay{to: "ann"}',
  '0000/node_handle#4 request: pay{to: "ann"}',
  "submitted as M1",
  "0000/gateway#7 response: unknown: timed out",
  "0000/gateway#7 timer: again",
  '0000/node_handle#4 request: pay{to: "ann"}',
  "submitted as M2, a retry of M1",
  "M1 is committed as entry 1",
  "M2 is committed as entry 2",
  "0000/gateway#7 response: ok: 2",
  "C003/action r12 response: 2",
  "violation: paid once: ann has 2 (says action r12 of C003)",
];

test("the page opens on an actor's violation, with its path and the command that was committed twice", () =>
  withPage("", async (page) => {
    assert.deepEqual(await stepsOn(page), retryPath);
    assert.ok((await labelsOf(page)).includes("submitted as M2, a retry of M1"));
    await page.click("#details .duplicates button");
    await waitForRender(page);
    assert.equal(await text(page, "#details .path [aria-current] span:last-child"), "submitted as M2, a retry of M1");
  }));

test("a request has the path of its own client, also if it shares a commit with others", async () => {
  await withPage(viewOf(14), async (page) => assert.deepEqual(await stepsOn(page), retryPath));
  await withPage(viewOf(25), async (page) => {
    assert.equal((await stepsOn(page)).at(-1), "C004/action r13 response: 1");
    await press(page, "d");
    assert.deepEqual(await stepsOn(page), retryPath);
  });
});

test("a click on the track of the clients' actors selects one of their records", () =>
  withPage("#from=0&to=0.1&at=0.05", async (page) => {
    const [canvas, label] = [(await page.locator("#lanes").boundingBox())!, (await page.getByText("client actors").boundingBox())!];
    await page.mouse.click(canvas.x + 0.7 * canvas.width, label.y + label.height / 2);
    await waitForRender(page);
    assert.equal(await text(page, "#details h2"), "start #21");
  }));

test("a user's markup stays text, and a long name does not widen the panel", () =>
  withPage(viewOf(35), async (page) => {
    assert.ok((await text(page, "#details .content")).includes("<img src=x onerror=alert(1)></script>"));
    assert.equal(await page.locator("#details :is(b, img)").count(), 0);
    assert.ok(await page.locator("#panels").evaluate((panel) => panel.scrollWidth <= panel.clientWidth));
  }));

test("the search finds the actors' records", async () => {
  const trace = await modelOf(report);
  const idsOf = async (query: string) => {
    const ids = [];
    for await (const { rows } of search(trace, parseQuery(query))) ids.push(...rows.map((row) => trace.row(row).id));
    return ids;
  };
  assert.deepEqual(await idsOf("actor:gateway"), [4, 11, 16, 17, 22, 32, 33]);
  assert.deepEqual(await idsOf("actor:r13"), [21, 34]);
  assert.deepEqual(await idsOf("replica:C003"), [10, 37]);
  assert.deepEqual(await idsOf("client:C004"), [21, 22, 34]);
  assert.deepEqual(await idsOf("type:timer"), [17]);
  assert.deepEqual(await idsOf("type:actor mid:M1"), [16]);
  assert.deepEqual(await idsOf("type:actor key:ann"), [11, 12, 16, 18, 32]);
  assert.deepEqual(await idsOf("onerror"), [35]);
  assert.deepEqual(await idsOf("type:actor term:1"), []);
});
