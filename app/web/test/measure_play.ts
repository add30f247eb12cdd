// Measures the time from a click in the playground until its result is drawn.

import { openBrowser, openPage } from "./browser";
import { click, lessons, screen, startLesson, startPlayground } from "./playground";

const [browser, playground] = await Promise.all([openBrowser(), startPlayground()]);
const { page } = await openPage(browser, playground.url, screen);

const timeOf = (selector: string) => page.evaluate(async (button) => {
  const start = performance.now();
  document.querySelector<HTMLElement>(button)!.click();
  do await new Promise(requestAnimationFrame);
  while (document.body.ariaBusy === "true");
  await new Promise((painted) => setTimeout(painted));
  return performance.now() - start;
}, selector);

function report(name: string, times: number[]): void {
  times.sort((a, b) => a - b);
  console.log(`playground, ${name}: p50 ${times[times.length >> 1].toFixed(0)} ms, max ${times.at(-1)!.toFixed(0)} ms of ${times.length} actions`);
}

const inLessons: number[] = [];
for (let lesson = 1; lesson <= lessons.length; ++lesson)
  for (await startLesson(page, lesson); await page.isVisible("#next"); ) inLessons.push(await timeOf("#next"));
report("the next step of a lesson", inLessons);

const byHand: number[] = [];
for (let lesson = 1; lesson <= lessons.length; ++lesson) {
  await startLesson(page, lesson, 2);
  for (const button of ["#put", "#step", "#step", "#power", "#run"]) byHand.push(await timeOf(button));
}
report("an action of your own in a lesson", byHand);

await page.fill("#text", `start 5 replicas\nset replication all\n${"put x=1\nstep 10\ncut leader from all\nrun 3 s\nheal\nget x\ncrash 1\nrestart 1\n".repeat(25)}`);
await click(page, "#reload");
const late: number[] = [];
while (late.length < 30) late.push(await timeOf("#step"));
if (await page.isVisible("#error")) throw new Error((await page.textContent("#error"))!);
report("after 200 statements", late);
await Promise.all([browser.close(), playground.stop()]);
