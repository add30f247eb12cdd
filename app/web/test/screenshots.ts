// Pictures for README.md, docs/page.md and docs/operating.md: node screenshots.mjs FOLDER

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { at, goTo, openBrowser, openPage, press } from "./browser";
import { play, withWrongEntry } from "./pages";
import { ask, Cluster } from "./servers";

const folder = process.argv[2];
mkdirSync(folder, { recursive: true });
const browser = await openBrowser();
const size = { width: 1440, height: 900 };

// The second election: a vote for whoever follows the first leader that was killed. Where it is depends on the seed and on every economy of messages.
const killed = play("crash-4", 7);
const death = killed.records.find((r) => r.event === "crash")!;
const vote = killed.records.find((r) => r.content?.message?.type === "vote_request" && r.raft?.voted_for && r.begin > death.at)!;
const voted_s = vote.begin / 1e9 - 1; // the virtual clock starts at one second

const whole = await openPage(browser, `${killed.url}#from=0&to=37.2&at=${(voted_s + 0.3).toFixed(1)}`, size);
await whole.page.screenshot({ path: join(folder, "run.png") });

const open = `&open=${Number(vote.replica)}`;
const election = await openPage(browser, at(killed.url, voted_s, 0.0016, open), size);
await goTo(election.page, at(killed.url, voted_s, 0.0016, `${open}&event=${vote.id}`));
await election.page.screenshot({ path: join(folder, "election.png") });

const wrong = await openPage(browser, withWrongEntry(killed).url, size, "dark");
await press(wrong.page, "v", "-", "2");
await wrong.page.screenshot({ path: join(folder, "violation.png") });

// Ninety seconds of a cluster, in which the leader is killed and comes back.
const cluster = await Cluster.begin();
const until = Date.now() + 90_000;
const count = async (n: number, pause_ms: number) => {
  while (Date.now() < until) {
    await ask(cluster.servers[n], "INCR n");
    await new Promise((done) => setTimeout(done, pause_ms * Math.random()));
  }
};
setTimeout(() => cluster.kill("alpha"), 40_000);
setTimeout(() => void cluster.restart("alpha"), 65_000);
await Promise.all([0, 1, 2].flatMap((n) => [count(n, 4 + 6 * n), count(n, 9)]));
const live = await openPage(browser, cluster.servers[1].url, { width: 1280, height: 720 });
await live.page.screenshot({ path: join(folder, "live.png") });
cluster.end();
await browser.close();
