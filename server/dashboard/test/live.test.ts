import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { openBrowser, openPage, text } from "../../../app/web/test/browser";
import { sendCommand, Cluster } from "./servers";

let browser: Browser;
let cluster: Cluster;

before(async () => {
  browser = await openBrowser();
  cluster = await Cluster.start();
});
after(async () => {
  await browser.close();
  cluster.stop();
});

const waitForText = (page: Page, selector: string, expected: string) =>
  page.waitForFunction(([query, substring]) => document.querySelector(query)?.textContent?.includes(substring), [selector, expected], { timeout: 30_000 });
/** The text of a cell in the node table. */
const cell = (page: Page, name: string, field: string) => page.locator("#nodes tr", { hasText: name }).locator(`[data-field="${field}"]`).textContent();

test("the dashboard shows the leader and each node's progress, and refreshes automatically", async () => {
  const [alpha, beta] = cluster.servers;
  const { page, errors, requests } = await openPage(browser, beta.url);
  await waitForText(page, "#verdict", "✓ alpha is leader, all 3 nodes are reachable");
  assert.equal(await cell(page, "alpha", "role"), "leader");
  assert.ok(await page.isHidden("#shards"));
  const before = Number((await cell(page, "gamma", "applied"))!.replaceAll(" ", ""));
  const load = setInterval(() => void sendCommand(alpha, "INCR n"), 20);
  await page.waitForFunction((n) => Number(document.querySelector("#nodes tr:last-child [data-field=applied]")!.textContent!.replaceAll(" ", "")) >= n, before + 20);
  await page.waitForFunction(() => document.querySelector("#nodes tr [data-field=p50]")!.textContent !== "–");
  clearInterval(load);
  assert.deepEqual(errors, []);
  assert.deepEqual(requests.filter((url) => !url.startsWith(beta.url) && !/^(data|blob):/.test(url)), [], "no requests to other hosts");
  await page.close();
});

test("the dashboard refreshes if its URL contains credentials", async () => {
  const { page } = await openPage(browser, cluster.servers[0].url.replace("//", "//default:secret@"));
  await waitForText(page, "#verdict", "alpha is leader");
  await page.close();
});

test("the dashboard fits a phone screen and supports dark mode", async () => {
  const { page } = await openPage(browser, cluster.servers[0].url, { width: 360, height: 740 }, "dark");
  assert.ok((await page.evaluate(() => document.scrollingElement!.scrollWidth)) <= 360);
  assert.equal(await page.evaluate(() => getComputedStyle(document.body).backgroundColor), "rgb(21, 25, 29)");
  await page.close();
});

test("the dashboard shows the keys, memory and disk against their limits, sync time and errors", async () => {
  const [alpha] = cluster.servers;
  const { page, errors } = await openPage(browser, alpha.url);
  for (const command of ["FLUSHALL", "MSET a 1 b 2 c 3", "CONFIG SET maxmemory 100mb", "LPUSH a 1"]) await sendCommand(alpha, command);
  await waitForText(page, "[data-tile=memory] .value", "B of 100 MB");
  await waitForText(page, "[data-tile=errors]", "WRONGTYPE 1");
  assert.equal(await text(page, "[data-tile=keys] .value"), "3");
  assert.equal(await text(page, "[data-tile=errors] .value"), "1");
  assert.match(await text(page, "[data-tile=disk]"), /B free.*writes need \d/);
  assert.match(await text(page, "[data-tile=sync] .value"), /^[\d.]+ [µm]?s$/);
  assert.equal(await page.getAttribute("#verdict", "data-state"), "ok", "a client's mistake is no problem of the cluster");
  assert.deepEqual(errors, []);
  await page.close();
});

for (const [cause, remedy, reason] of [
  ["CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", "the data exceeds maxmemory"],
  ["CLIENT PAUSE 60000 WRITE", "CLIENT UNPAUSE", "CLIENT PAUSE holds back writes"],
])
  test(`the dashboard is red and gives the reason after ${cause}`, async () => {
    const [alpha] = cluster.servers;
    const { page } = await openPage(browser, alpha.url);
    await sendCommand(alpha, cause);
    await waitForText(page, "#problems", reason);
    assert.equal(await text(page, "#verdict"), "✕ degraded: writes fail");
    assert.match(await page.title(), /^✕/);
    await waitForText(page, "#events", reason);
    await sendCommand(alpha, remedy);
    await waitForText(page, "#verdict", "✓ alpha is leader");
    assert.equal(await text(page, "#problems"), "");
    await page.close();
  });

test("the dashboard shows all shards, and links to their dashboards", async (t) => {
  const shards = await Cluster.startShards();
  t.after(() => shards.stop());
  const { page, errors } = await openPage(browser, shards.servers[0].url, { width: 360, height: 740 });
  await shards.moveSlot(0);
  await waitForText(page, "#shards tbody tr:first-child [data-field=slots]", "193");
  assert.ok((await page.evaluate(() => document.scrollingElement!.scrollWidth)) <= 360);
  assert.equal(await page.locator("#slot-map span").count(), 3);
  assert.equal(await page.getAttribute("#shards a:text('high')", "href"), shards.servers[1].url);
  shards.kill("high");
  await waitForText(page, "#shards tbody tr:first-child [data-field=state]", "unreachable");
  assert.deepEqual(errors, []);
  await page.close();
});

test("the dashboard reports a leader crash, and links to peers when its own node is down", async () => {
  const { page } = await openPage(browser, cluster.servers[1].url);
  await waitForText(page, "#verdict", "alpha is leader");
  cluster.kill("alpha");
  await waitForText(page, "#problems", "alpha is unreachable");
  await waitForText(page, "#verdict", "! degraded: alpha is unreachable");
  await waitForText(page, "#events", "alpha is unreachable");
  await waitForText(page, "#events", "became leader at term");
  assert.equal(await cell(page, "alpha", "role"), "unreachable");
  cluster.kill("beta");
  await waitForText(page, "#failure", "beta has not responded for");
  assert.equal(await text(page, "#verdict"), "✕ no response");
  assert.match(await text(page, "#failure"), /gamma$/);
  await page.click("#failure a:text('gamma')");
  await waitForText(page, "#verdict", "✕ unavailable");
  await waitForText(page, "#problems", "no contact with a leader");
  await page.close();
});
