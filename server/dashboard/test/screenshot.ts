// The screenshot of the dashboard, for `scripts/page screenshots`. The argument is its path.

import { openBrowser, openPage } from "../../../app/web/test/browser";
import { sendCommand, Cluster } from "./servers";

const browser = await openBrowser();

// Run a cluster for 90 seconds, during which the leader is killed and restarted.
const cluster = await Cluster.start();
const deadline = Date.now() + 90_000;
const generateLoad = async (n: number, pause_ms: number) => {
  while (Date.now() < deadline) {
    await sendCommand(cluster.servers[n], "INCR n");
    await new Promise((done) => setTimeout(done, pause_ms * Math.random()));
  }
};
setTimeout(() => cluster.kill("alpha"), 40_000);
setTimeout(() => void cluster.restart("alpha"), 65_000);
await Promise.all([0, 1, 2].flatMap((n) => [generateLoad(n, 4 + 6 * n), generateLoad(n, 9)]));
const live = await openPage(browser, cluster.servers[1].url, { width: 1280, height: 840 });
await live.page.screenshot({ path: process.argv[2] });
cluster.stop();
await browser.close();
