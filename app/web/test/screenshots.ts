// Screenshots for README.md and the pages in docs: node build.mjs run test/screenshots.ts FOLDER

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { openBrowser, openPage, press } from "./browser";
import { screen, startLesson, startPlayground } from "./playground";
import { pageOfFailure, runScenario, withWrongEntry } from "./reports";

const folder = process.argv[2];
mkdirSync(folder, { recursive: true });
const browser = await openBrowser();
const size = { width: 1366, height: 720 };

const playground = await startPlayground();
const lesson = await openPage(browser, playground.url, screen);
await startLesson(lesson.page, 6, 5);
await lesson.page.screenshot({ path: join(folder, "playground.png") });
await playground.stop();

// Find a vote in the election after the first leader crash. Its time depends on the seed and on protocol details.
const killed = runScenario("crash-4", 7);
const crash = killed.records.find((r) => r.event === "crash")!;
const vote = killed.records.find((r) => r.content?.message?.type === "vote_request" && r.raft?.voted_for && r.begin > crash.at)!;
const voted_s = vote.begin / 1e9 - 1; // the virtual clock starts at one second

const opening = await openPage(browser, killed.url, size);
await opening.page.screenshot({ path: join(folder, "run.png") });

const votes = `#from=${voted_s - 0.00032}&to=${voted_s + 0.000099}&at=${voted_s}&axis=events&expanded=${Number(vote.replica)}&event=${vote.id}`;
const election = await openPage(browser, killed.url + votes, size);
await election.page.screenshot({ path: join(folder, "election.png") });

const refused = killed.records.find((r) => r.content?.message?.type === "pre_vote_request" && r.replica === "0000" && r.begin > crash.at)!;
const refused_s = refused.begin / 1e9 - 1;
const refusal = await openPage(browser, `${killed.url}#from=${refused_s - 0.00016}&to=${refused_s + 0.00016}&at=${refused_s}&event=${refused.id}`, { width: 1366, height: 620 });
await refusal.page.screenshot({ path: join(folder, "refusal.png") });

const violation = await openPage(browser, withWrongEntry(killed).url, size, "dark");
await press(violation.page, "2");
await violation.page.screenshot({ path: join(folder, "violation.png") });

const flaky = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./replica.py --seed 1 --only conflicting-follower");
await (await openPage(browser, flaky, size)).page.screenshot({ path: join(folder, "flaky.png") });
const diagnosis = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./replica.py --seed 1 --verbose");
await (await openPage(browser, new URL("index.html", diagnosis).href, { width: 1100, height: 1040 })).page.screenshot({ path: join(folder, "diagnosis.png") });
await browser.close();
