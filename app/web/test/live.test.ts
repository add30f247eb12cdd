import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { openBrowser, openPage, text } from "./browser";
import { ask, Cluster } from "./servers";

let browser: Browser;
let cluster: Cluster;

before(async () => {
  browser = await openBrowser();
  cluster = await Cluster.begin();
});
after(async () => {
  await browser.close();
  cluster.end();
});

const until = (page: Page, selector: string, words: string) =>
  page.waitForFunction(([where, what]) => document.querySelector(where)?.textContent?.includes(what), [selector, words], { timeout: 30_000 });
/** Of the table: role, requests, and so on. */
const cell = (page: Page, name: string, what: string) => page.locator("#servers tr", { hasText: name }).locator(`[data-what="${what}"]`).textContent();

test("it shows who leads and how far each server is, and refreshes by itself", async () => {
  const [alpha, beta] = cluster.servers;
  const { page, errors, asked } = await openPage(browser, beta.url);
  await until(page, "#verdict", "✓ alpha leads, all 3 servers are heard");
  assert.equal(await cell(page, "alpha", "role"), "leads");
  const before = Number((await cell(page, "gamma", "applied"))!.replaceAll(" ", ""));
  const asking = setInterval(() => void ask(alpha, "INCR n"), 20);
  await page.waitForFunction((n) => Number(document.querySelector("#servers tr:last-child [data-what=applied]")!.textContent!.replaceAll(" ", "")) >= n, before + 20);
  await page.waitForFunction(() => document.querySelector("#servers tr [data-what=median]")!.textContent !== "–");
  clearInterval(asking);
  assert.deepEqual(errors, []);
  assert.deepEqual(asked.filter((url) => !url.startsWith(beta.url) && !/^(data|blob):/.test(url)), [], "it asks nobody else");
  await page.close();
});

test("it refreshes also where the password is in its address", async () => {
  const { page } = await openPage(browser, cluster.servers[0].url.replace("//", "//default:secret@"));
  await until(page, "#verdict", "alpha leads");
  await page.close();
});

test("on a phone nothing has to be moved sideways, and dark is dark", async () => {
  const { page } = await openPage(browser, cluster.servers[0].url, { width: 360, height: 740 }, "dark");
  assert.ok((await page.evaluate(() => document.scrollingElement!.scrollWidth)) <= 360);
  assert.equal(await page.evaluate(() => getComputedStyle(document.body).backgroundColor), "rgb(21, 25, 29)");
  await page.close();
});

test("it tells of a leader that dies, and where to look when its own server does", async () => {
  const { page } = await openPage(browser, cluster.servers[1].url);
  await until(page, "#verdict", "alpha leads");
  cluster.kill("alpha");
  await until(page, "#verdict", "! alpha is not heard");
  await until(page, "#events", "alpha is unreachable");
  await until(page, "#events", "became leader at term");
  assert.equal(await cell(page, "alpha", "role"), "is not heard");
  cluster.kill("beta");
  await until(page, "#failure", "beta has not answered for");
  assert.match(await text(page, "#failure"), /gamma$/);
  await page.click("#failure a:text('gamma')");
  await until(page, "#verdict", "✕ nobody leads");
  await page.close();
});
