// Measures the time of searches in runs with 20,000 and with 200,000 requests.

import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import type { Browser } from "playwright-core";
import { openBrowser, openPage } from "./browser";
import { simulate, temporaryFile } from "./reports";

async function measure(browser: Browser, requests: number): Promise<void> {
  const lifetime = requests / 200;
  const scenario = temporaryFile("search.json", JSON.stringify({ lifetime, replicas: 5, requests, mix: 0.2, max_packets: 1e8, events: [{ type: "kill_leader", time: lifetime / 2 }] }));
  const [trace, html] = [`${scenario}l`, `${scenario}.html`];
  simulate(scenario, "--seed", "3", "--trace", trace, "--html", html);
  const puts = execFileSync("grep", ["-F", "-m", String(requests / 2), '"type":"put"', trace], { encoding: "utf8", maxBuffer: Infinity });
  const { MID, key } = JSON.parse(puts.trimEnd().split("\n").at(-1)!) as { MID: string; key: string };
  const { page, ready_ms } = await openPage(browser, `file://${html}`);
  console.log(`${requests} requests: opens in ${ready_ms.toFixed(0)} ms`);
  // The last is a word of nearly every chunk, so all are decompressed.
  for (const query of [key.slice(0, 8), `mid:${MID}`, `key:${key}`, "client:c003", "type:refuses_vote", "type:append_request term:1", "no-such-word", "commit"]) {
    const ms = await page.evaluate(async (text) => {
      const [field, status] = ["#search", "#search-status"].map((id) => document.querySelector<HTMLInputElement>(id)!);
      const startTime = performance.now();
      field.value = text;
      field.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter" }));
      while (status.dataset.for !== text) await new Promise((done) => setTimeout(done, 2));
      return performance.now() - startTime;
    }, query);
    console.log(`  a search for ${query}: ${ms.toFixed(0)} ms, ${await page.textContent("#search-status")}`);
  }
  await page.close();
  for (const file of [trace, html]) rmSync(file);
}

const browser = await openBrowser();
for (const requests of [20_000, 200_000]) await measure(browser, requests);
await browser.close();
