// Measures the time of searches in a run with 20,000 requests.

import { openBrowser, openPage } from "./browser";
import { runScenario } from "./reports";

const browser = await openBrowser();
const requests = runScenario("./test/search.json", 3);
const { page } = await openPage(browser, requests.url);
const { MID, key } = requests.records.findLast((record) => record.type === "put")!;
console.log(`20 000 requests, ${requests.records.length} events; the first search also decompresses their contents`);
for (const query of [key.slice(0, 8), `mid:${MID}`, `key:${key}`, "client:c003", "type:refuses_vote", "type:append_request term:1", "no-such-word"]) {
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
await browser.close();
