// Screenshots for README.md and the pages in docs: node build.mjs run test/screenshots.ts FOLDER

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { openBrowser, openPage } from "./browser";
import { screen, startLesson, startPlayground } from "./playground";
import { pageOfFailure, runScenario } from "./reports";

const folder = process.argv[2];
mkdirSync(folder, { recursive: true });
const browser = await openBrowser();
const size = { width: 1366, height: 720 };

const playground = await startPlayground();
const lesson = await openPage(browser, playground.url, screen);
await startLesson(lesson.page, 6, 5);
await lesson.page.screenshot({ path: join(folder, "playground.png") });
await playground.stop();

const killed = runScenario("crash-4", 7);
const crash = killed.records.find((r) => r.event === "crash")!;

const opening = await openPage(browser, killed.url, size);
await opening.page.screenshot({ path: join(folder, "run.png") });

// The time of the refusal depends on the seed and on protocol details.
const refused = killed.records.find((r) => r.content?.message?.type === "pre_vote_request" && r.replica === "0000" && r.begin > crash.at)!;
const refused_s = refused.begin / 1e9 - 1;
const refusal = await openPage(browser, `${killed.url}#from=${refused_s - 0.00016}&to=${refused_s + 0.00016}&at=${refused_s}&event=${refused.id}`, { width: 1366, height: 620 });
await refusal.page.screenshot({ path: join(folder, "refusal.png") });

const flaky = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./replica.py --seed 1 --only conflicting-follower");
await (await openPage(browser, flaky, size)).page.screenshot({ path: join(folder, "flaky.png") });
const diagnosis = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./replica.py --seed 1 --verbose");
await (await openPage(browser, new URL("index.html", diagnosis).href, { width: 1100, height: 1040 })).page.screenshot({ path: join(folder, "diagnosis.png") });
await browser.close();
