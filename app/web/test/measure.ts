// Measures load time and frame time while scrolling, for a typical run and for a million events.

import { statSync } from "node:fs";
import { openBrowser, openPage } from "./browser";
import { runScenario } from "./reports";

const spans_s = [400, 37, 2, 0.05];
const frames = 120;

const browser = await openBrowser();
for (const [scenario, seed] of [["crash-4", 7], ["./test/million.json", 3]] as const) {
  const startTime = performance.now();
  const report = runScenario(scenario, seed);
  const wrote_s = (performance.now() - startTime) / 1000;
  const bytes = statSync(new URL(report.url)).size;
  console.log(`${scenario}: ${report.records.length} events, ${(bytes / 1e6).toFixed(1)} MB, simulated and written in ${wrote_s.toFixed(1)} s`);
  const loadTimes: number[] = [];
  for (let i = 0; i < 3; ++i) {
    const { page, ready_ms } = await openPage(browser, report.url);
    loadTimes.push(ready_ms);
    await page.close();
  }
  console.log(`  opens in ${loadTimes.map((ms) => Math.round(ms)).join(", ")} ms`);
  const { page } = await openPage(browser, report.url);
  for (const span of spans_s) {
    if (span > 2 * (report.records.at(-1)!.at / 1e9)) continue;
    await page.evaluate((s) => (location.hash = `#from=10&to=${10 + s}&at=10`), span);
    await page.waitForTimeout(400);
    const times = await page.evaluate(async (n) => {
      const all: number[] = [];
      for (let i = 0; i < n; ++i) {
        const startTime = performance.now();
        document.querySelector("#lanes")!.dispatchEvent(new WheelEvent("wheel", { deltaY: 20, shiftKey: true, cancelable: true }));
        await new Promise(requestAnimationFrame);
        all.push(performance.now() - startTime);
      }
      return all.sort((a, b) => a - b);
    }, frames);
    const at = (part: number) => times[Math.floor((times.length - 1) * part)].toFixed(1);
    console.log(`  scrolling through ${span} s: frame time p50 ${at(0.5)} ms, p95 ${at(0.95)} ms, max ${at(1)} ms`);
  }
  await page.close();
}
await browser.close();
