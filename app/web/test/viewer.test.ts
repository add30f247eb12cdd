import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import { isInSight, labelsOf, laptop, viewUrl, countCrosses, goTo, opacity, openBrowser, openPage, countPixels, press, showView, waitForRender, stateOf, text } from "./browser";
import { runScenario, withWrongReply, withWrongEntry, writeReport, type Report } from "./reports";

let browser: Browser;
let killed: Report; // the leader is killed twice
let partitioned: Report; // two partitions, with the leader in the minority
let wrongEntry: Report;
let wrongReply: Report;

before(async () => {
  browser = await openBrowser();
  killed = runScenario("crash-4", 7);
  partitioned = runScenario("partition-4", 7);
  wrongEntry = withWrongEntry(killed);
  wrongReply = withWrongReply(killed);
});
after(() => browser.close());

const second = 1e9;
const start_ns = second; // the start time of the virtual clock
const secondsOf = (record: Record<string, any>) => ((record.begin ?? record.at) - start_ns) / second;
/** A time just before an event that has a cause, an effect and a successor. */
function timeBeforeLinkedEvent(report: Report): number {
  const caused = new Set(report.records.map((r) => r.cause));
  const i = report.records.findIndex((r, n) => secondsOf(r) > 14 && r.cause && caused.has(r.id) && secondsOf(r) > secondsOf(report.records[n - 1]) + 1e-5);
  return secondsOf(report.records[i]) - 5e-6;
}
/** All commands in a record's content. */
function commandsIn(part: unknown): string[][] {
  if (typeof part !== "object" || part === null) return [];
  return Object.entries(part).flatMap(([name, value]) => (name === "command" ? [value] : commandsIn(value)));
}
const find = (report: Report, test: (r: Record<string, any>) => boolean) => report.records.find(test)!;

test("a report is self-contained and shows the run summary and the verdict", async () => {
  const { page, errors, requests } = await openPage(browser, killed.url);
  assert.equal(await text(page, "#name"), "crash-4");
  const times = killed.records.map(secondsOf);
  const seconds = (Math.max(...times) - Math.min(...times)).toFixed(3);
  const events = killed.records.length.toLocaleString("en").replaceAll(",", " ");
  assert.equal(await text(page, "#summary"), `5 replicas · seed 7 · virtual time · ${seconds} s · ${events} events`);
  assert.equal(await text(page, "#command"), "troupe-sim crash-4 --seed 7");
  assert.match(await text(page, "#verdict"), /no Raft invariant violated, \d+ requests linearizable/);
  assert.deepEqual(errors, []);
  assert.deepEqual(requests.filter((url) => !/^(file|data|blob):/.test(url)), [], "no network requests");
  await page.close();
});

test("a report opens on the first election after a fault, with its arrows", async () => {
  for (const report of [killed, partitioned]) {
    const { page } = await openPage(browser, report.url);
    assert.equal(await text(page, "#views [aria-pressed=true]"), "Failover");
    assert.match(await text(page, "#caption"), /is leader at term 2: the leader \d+ (had crashed|was cut off by a partition)$/);
    assert.equal(await page.isVisible("#too-many"), false);
    assert.ok((await countCrosses(page, "error")) >= 2, "the vote requests to the old leader are lost");
    await page.close();
  }
});

test("a report opens on its violation, or else on the first election if it has no other", async () => {
  for (const [report, name] of [[wrongEntry, "Failure"], [runScenario("simple-1", 7), "First election"]] as const) {
    const { page } = await openPage(browser, report.url);
    assert.equal(await text(page, "#views [aria-pressed=true]"), name);
    assert.equal(await page.isVisible("#too-many"), false);
    await page.close();
  }
});

test("buttons lead to the best views, and from the whole run back to the arrows", async () => {
  const { page } = await openPage(browser, killed.url);
  for (const [name, caption] of [["First election", /term 1: it campaigned because/], ["A write", /SET/], ["A read", /GET/], ["Whole run", /^$/]] as const) {
    await showView(page, name);
    assert.equal(await text(page, "#views [aria-pressed=true]"), name);
    assert.match(await text(page, "#caption"), caption);
    assert.equal(await page.isVisible("#too-many"), name === "Whole run");
  }
  await page.click("#too-many button");
  await waitForRender(page);
  assert.equal(await page.isVisible("#too-many"), false);
  assert.equal(await page.locator("#views [aria-pressed=true]").count(), 0);
  await page.close();
});

test("a laptop shows all five replicas in every view, and a run that passed mentions no failure", async () => {
  for (const report of [killed, partitioned]) {
    const { page } = await openPage(browser, report.url, laptop);
    for (const name of await page.locator("#views button").allTextContents()) {
      await showView(page, name);
      assert.ok(await isInSight(page, "#lanes"), name);
      assert.ok(await isInSight(page, "#legend"), name);
    }
    assert.doesNotMatch(await page.innerText("body"), /failure|failed/i);
    await page.close();
  }
});

test("a tall window has room for the plots, which are by time", async () => {
  const { page } = await openPage(browser, killed.url);
  assert.equal(await page.isVisible("#plots"), false);
  await showView(page, "Whole run");
  assert.ok((await isInSight(page, "#lanes")) && (await isInSight(page, "#plots")));
  await page.close();
});

test("arrows are labelled, and the legend explains the letters of the roles", async () => {
  const { page } = await openPage(browser, killed.url, laptop);
  const labels = await labelsOf(page);
  for (const type of ["pre_vote_request", "pre_vote_reply", "vote_request", "vote_reply", "append_request"]) assert.ok(labels.includes(type), `${type} in ${labels.join()}`);
  const legend = await page.locator("#legend span").allTextContents();
  for (const item of ["L leader", "C candidate", "P pre-candidate", "F follower", "number: term", "write", "read"]) assert.ok(legend.includes(item), item);
  await page.close();
});

test("by order, the events of one instant stand side by side; by time, they coincide", async () => {
  const { page } = await openPage(browser, killed.url, laptop);
  await showView(page, "A write");
  const canvas = (await page.locator("#lanes").boundingBox())!;
  const eventsOn = async (actor: string) => {
    const track = (await page.locator(`#gutter .actor >> text=${actor}`).boundingBox())!;
    // Hovers over each pixel, and keeps the first one that shows an event.
    return page.evaluate(([left, width, y]) => {
      const found: Record<string, number> = {};
      for (let x = 0; x < width; ++x) {
        document.querySelector("#lanes")!.dispatchEvent(new MouseEvent("mousemove", { clientX: left + x, clientY: y }));
        found[/ s {2}(\w+)/.exec(document.querySelector("#tooltip")!.textContent!)?.[1] ?? ""] ??= x;
      }
      return found;
    }, [canvas.x, canvas.width, track.y + track.height / 2]);
  };
  const distance = async () => (await eventsOn("raft")).propose - (await eventsOn("router")).client_request;
  assert.ok((await distance()) > 10);
  await press(page, "o");
  assert.ok(Math.abs(await distance()) <= 1);
  await page.close();
});

test("the view of a write fades neither the operation nor any of its messages", async () => {
  const { page } = await openPage(browser, killed.url, laptop);
  await showView(page, "A write");
  const client = await text(page, "#details dt:text-is('client') + dd");
  const canvas = (await page.locator("#lanes").boundingBox())!;
  const row = (await page.locator("#gutter .client", { hasText: client }).boundingBox())!;
  assert.ok((await opacity(page, canvas.width / 2, row.y - canvas.y + 3)) > 0.8);
  // Faded arrows have no label. Only one follower's reply is a cause of the commit.
  assert.ok((await labelsOf(page)).filter((label) => label === "append_accepted").length >= 2);
  await page.close();
});

test("the report of a server is titled and labelled with names instead of ids", async () => {
  const names = ["alpha", "beta"].map((name, i) => ({ event: "name", at: i, replica: `000${i + 1}`, text: name }));
  const vote = { event: "message", replica: "0001", from: "network", to: "raft", type: "received", sent: 5, begin: 5, end: 6, content: { from: "0002" }, raft: { role: "follower", term: 1, voted_for: "0002" } };
  const report = writeReport("server", { mode: "real", replica: "0001" }, [...names, vote, { event: "end", at: second }]);
  const { page } = await openPage(browser, viewUrl(report.url, 0.5, 1, "&event=3"));
  assert.equal(await page.title(), "alpha · Troupe");
  assert.deepEqual((await stateOf(page, "alpha")).slice(0, 3), ["F follower", "1", "beta"]);
  assert.equal(await text(page, "#gutter button"), "▸ alpha");
  assert.match(await text(page, "#details .content"), /"from": "0002" \(beta\)/);
  await page.close();
});

test("the overview either has the scale of the time axis, or a funnel to it", async () => {
  const { page } = await openPage(browser, killed.url);
  const extent = async (selector: string) => (({ x, width }) => [Math.round(x), Math.round(width)])((await page.locator(selector).boundingBox())!);
  assert.equal(await page.isVisible("#funnel polygon"), true);
  assert.deepEqual(await extent("#funnel polygon"), await extent("#lanes"));
  await showView(page, "Whole run");
  assert.equal(await page.isVisible("#funnel polygon"), false);
  assert.deepEqual(await extent("#overview canvas"), await extent("#lanes"));
  await page.close();
});

test("the state panel matches the trace before and after a leader crash", async () => {
  const leaderRecord = (term: number) => find(killed, (r) => r.raft?.role === "leader" && (r.raft.term ?? term) === term && secondsOf(r) > (term - 1) * 10);
  const crash = find(killed, (r) => r.event === "crash");
  const { page } = await openPage(browser, viewUrl(killed.url, secondsOf(crash) - 0.001));
  const [role, term] = await stateOf(page, crash.replica);
  assert.deepEqual([role, term], ["L leader", "1"]);
  assert.equal(await text(page, "#leader"), `${crash.replica} is leader at term 1`);
  await goTo(page, viewUrl(killed.url, secondsOf(crash) + 0.001));
  assert.equal((await stateOf(page, crash.replica))[0], "× down");
  assert.equal(await text(page, "#leader"), "no leader");
  const next = leaderRecord(2);
  await goTo(page, viewUrl(killed.url, secondsOf(next) + 1e-6));
  assert.equal(await text(page, "#leader"), `${next.replica} is leader at term 2`);
  await page.close();
});

test("the state panel shows each replica's latest state at the cursor", async () => {
  const time = 23.1;
  const { page } = await openPage(browser, viewUrl(killed.url, time));
  for (const replica of ["0000", "0001", "0002"]) {
    const state: Record<string, any> = {};
    for (const r of killed.records) if (r.replica === replica && r.raft && secondsOf(r) <= time) Object.assign(state, r.raft);
    const [, term, vote, commit] = await stateOf(page, replica);
    assert.deepEqual([term, vote, commit], [String(state.term), state.voted_for, String(state.commit)], replica);
  }
  await page.close();
});

test("the log matrix ends at the leader's last index", async () => {
  const { page } = await openPage(browser, viewUrl(killed.url, secondsOf(killed.records.at(-1)!)));
  const last = killed.records.reduce((max, r) => Math.max(max, r.raft?.last_index ?? 0), 0);
  assert.match(await text(page, "#matrix-range"), new RegExp(`to ${last} of ${last}$`));
  await press(page, "[");
  assert.match(await text(page, "#matrix-range"), new RegExp(`to ${last - 10} of ${last}$`));
  await page.close();
});

test("clicking an event shows its content and state change, and highlights its causes", async () => {
  const vote = find(killed, (r) => r.content?.message?.type === "vote_request" && r.raft?.voted_for);
  const { page } = await openPage(browser, viewUrl(killed.url, secondsOf(vote), 0.0004, `&expanded=${Number(vote.replica)}`));
  const canvas = (await page.locator("#lanes").boundingBox())!;
  const lane = (await page.locator(`#gutter .actor >> text=raft`).boundingBox())!;
  await page.mouse.click(canvas.x + canvas.width / 2, lane.y + lane.height / 2);
  await waitForRender(page);
  assert.equal(await text(page, "#details h2"), `received: vote_request #${vote.id}`);
  assert.match(await text(page, "#details .content"), new RegExp(`"term": ${vote.content.message.term}`));
  const changed = await page.locator("#details .change tr.changed").allTextContents();
  assert.ok(changed.some((row) => row.startsWith("vote")), changed.join());
  assert.match(await text(page, "#details h3 >> text=Causes"), /Causes \(\d+\)/);
  assert.ok((await countPixels(page, "accent")) > 200, "the causes are highlighted");
  await press(page, "Escape");
  assert.ok((await countPixels(page, "accent")) < (await page.locator("#lanes").boundingBox())!.height * 3, "only the cursor is left");
  await page.close();
});

test("operation details show the command, client and reply", async () => {
  const request = find(killed, (r) => r.type === "client_request" && r.content.command[0] === "SET" && secondsOf(r) > 14);
  const [, key, value] = request.content.command;
  const { page } = await openPage(browser, viewUrl(killed.url, secondsOf(request), 0.01, `&event=${request.id}`));
  const fields = await page.locator("#details h3:text-is('Operation') + dl dd").allTextContents();
  assert.deepEqual(fields.slice(0, 4), [`SET ${key}`, request.content.id.client, value, "ok, no value"]);
  assert.ok(fields.some((field) => /^\d.*, entry \d+$/.test(field)), fields.join());
  await page.close();
});

test("reads are drawn paler than writes", async () => {
  const { page } = await openPage(browser, killed.url);
  const opacityOf = async (name: string) => {
    // The last leader has no backlog, so a client's operations do not overlap.
    const request = find(killed, (r) => r.type === "client_request" && r.content.command[0] === name && secondsOf(r) > 25);
    await goTo(page, viewUrl(killed.url, secondsOf(request), 0.0001)); // about as long as the operation
    const canvas = (await page.locator("#lanes").boundingBox())!;
    const row = (await page.locator("#gutter .client", { hasText: request.content.id.client }).boundingBox())!;
    return opacity(page, canvas.width / 2 + 20, row.y - canvas.y + 4); // beside the cursor, above the label
  };
  const [read, written] = [await opacityOf("GET"), await opacityOf("SET")];
  assert.ok(read > 0.3 && read < written - 0.2, `${read} and ${written}`);
  await page.close();
});

test("arrow keys step through events, to causes and to effects", async () => {
  const { page } = await openPage(browser, viewUrl(killed.url, timeBeforeLinkedEvent(killed)));
  const number = async () => Number(/#(\d+)/.exec(await text(page, "#details h2"))![1]);
  const indexOf = (id: number) => killed.records.findIndex((r) => r.id === id);
  await press(page, "ArrowRight");
  const first = await number();
  await press(page, "ArrowRight");
  assert.equal(indexOf(await number()), indexOf(first) + 1);
  await press(page, "ArrowLeft");
  assert.equal(await number(), first);
  await press(page, "ArrowUp");
  const cause = await number();
  assert.equal(cause, killed.records[indexOf(first)].cause);
  await press(page, "ArrowDown");
  assert.equal(killed.records[indexOf(await number())].cause, cause);
  await page.close();
});

test("search finds exactly the matching records", async () => {
  const { page } = await openPage(browser, killed.url);
  const expect = async (query: string, matches: (r: Record<string, any>) => boolean) => {
    await press(page, "/");
    await page.fill("#search", query);
    await page.waitForFunction((q) => document.querySelector<HTMLElement>("#search-status")!.dataset.for === q, query);
    const n = killed.records.filter(matches).length;
    assert.ok(n > 0, query);
    assert.equal(await text(page, "#search-status"), `${n} found`, query);
  };
  await expect("type:vote_request", (r) => r.type === "vote_request" || r.content?.message?.type === "vote_request" || (r.type === "outbound" && r.content.messages[0].message.type === "vote_request"));
  await expect("client:C003", (r) => [r.from, r.to].includes("C003") || JSON.stringify(r.content ?? "").includes('"client":"C003"'));
  const { MID } = find(killed, (r) => r.MID && r.type === "put");
  await expect(`mid:${MID}`, (r) => r.MID === MID || JSON.stringify(r.content ?? "").includes(MID));
  const key = find(killed, (r) => r.type === "client_request").content.command[1];
  const mentionsKey = (r: Record<string, any>) => commandsIn(r.content).some((command) => command[1] === key);
  const mids = killed.records.filter((r) => r.event === "network" && r.key === key).map((r) => r.MID);
  await expect(`key:${key.slice(0, 8)}`, (r) => mentionsKey(r) || (r.event === "network" && mids.includes(r.MID)));
  await expect("type:SET", (r) => ["client_request", "propose"].includes(r.type) && commandsIn(r.content)[0][0] === "SET");
  await expect("type:received term:3", (r) => r.type === "received" && /"term":3\b/.test(JSON.stringify([r.content, r.raft])));
  await page.keyboard.press("Enter");
  await waitForRender(page);
  assert.match(await text(page, "#details h2"), /^received: /);
  await page.fill("#search", "type:write_done");
  await page.keyboard.press("Enter"); // before the search has begun
  await page.waitForSelector("#details h2:has-text('write_done')");
  await page.close();
});

test("keyboard shortcuts jump to elections, faults and unanswered requests", async () => {
  const { page } = await openPage(browser, viewUrl(killed.url, 0.1));
  await press(page, "e", "e");
  assert.match(await text(page, "#leader"), /is leader at term 2/);
  await press(page, "Shift+E");
  assert.match(await text(page, "#leader"), /is leader at term 1/);
  await press(page, "f");
  assert.match(await text(page, "#details h2"), /^crash #/);
  const crashed = await text(page, "#cursor-time");
  await press(page, "u");
  assert.notEqual(await text(page, "#cursor-time"), crashed);
  await page.close();
});

test("a partition shows its sides, the new leader and the lost messages", async () => {
  const part = find(partitioned, (r) => r.event === "fault" && r.text.startsWith("part_hard"));
  const second = find(partitioned, (r) => r.raft?.role === "leader" && (r.at ?? r.begin) > part.at);
  const { page } = await openPage(browser, viewUrl(partitioned.url, secondsOf(second) + 0.01, 0.4));
  const roles = new Map<string, string[]>();
  for (const name of ["0000", "0001", "0002", "0003", "0004"]) roles.set(name, await stateOf(page, name));
  assert.deepEqual(roles.get(second.replica)!.slice(0, 2), ["L leader", "2"]);
  assert.equal(await text(page, "#leader"), `${second.replica} is leader at term 2`);
  const options = await page.locator('select[aria-label="Faults"] option').allTextContents();
  assert.ok(options.some((o) => /partition: \d+ \d+ cut off from \d+ \d+ \d+$/.test(o) && o.split("from")[1].includes(second.replica)), options.join());
  assert.ok((await countPixels(page, "warn")) > 50, "the sides are labelled");
  const lost = partitioned.records.filter((r) => ["lost", "partitioned"].includes(r.outcome) && r.from === "0004");
  await goTo(page, viewUrl(partitioned.url, secondsOf(lost[0]) - 0.001, 0.02));
  assert.ok((await countCrosses(page, "error")) >= 2, "lost messages end in crosses");
  await page.close();
});

test("an invariant violation appears in the header, and a shortcut jumps to it", async () => {
  const { page } = await openPage(browser, wrongEntry.url);
  assert.match(await text(page, "#verdict button"), /^✕ Failed: (log matching|state machine safety: entry 1\d\d is)/);
  await press(page, "v");
  assert.match(await text(page, "#details h2"), /^committed #/);
  assert.match(await text(page, "#details .content"), /"BAD"/);
  await page.close();
});

test("a non-linearizable operation is red", async () => {
  const { page } = await openPage(browser, wrongReply.url);
  assert.match(await text(page, "#verdict button"), /^✕ Failed: not linearizable/);
  await press(page, "v");
  assert.equal(await text(page, "#details h3.error"), "Operation: not linearizable");
  assert.match(await text(page, "#details"), /STALE/);
  const top = (await page.locator("#gutter .client").first().boundingBox())!;
  const canvas = (await page.locator("#lanes").boundingBox())!;
  const rows = 8 * 12;
  assert.ok((await countPixels(page, "error", top.y - canvas.y, top.y - canvas.y + rows)) > 20);
  await page.close();
});

test("a link restores the cursor, the selection and the expanded lanes", async () => {
  const { page } = await openPage(browser, viewUrl(killed.url, timeBeforeLinkedEvent(killed)));
  await press(page, "ArrowRight", "2", "+");
  // Updates of the fragment are debounced. The last key has zoomed in from 0.01 s.
  await page.waitForURL(({ hash }) => {
    const view = new URLSearchParams(hash.slice(1));
    return Number(view.get("to")) - Number(view.get("from")) < 0.0099;
  });
  const url = page.url();
  const seen = [await text(page, "#cursor-time"), await text(page, "#details h2"), await text(page, "#span")];
  const other = (await openPage(browser, url)).page;
  assert.deepEqual([await text(other, "#cursor-time"), await text(other, "#details h2"), await text(other, "#span")], seen);
  assert.equal(await other.locator('[data-replica="1"]').first().getAttribute("aria-expanded"), "true");
  await other.close();
  await page.close();
});

test("a pending fragment update does not overwrite a followed link", async () => {
  // Delay the hashchange event until after the debounce timeout.
  const { page } = await openPage(browser, viewUrl(killed.url, 10), undefined, undefined, () =>
    addEventListener("hashchange", (event) => {
      event.stopImmediatePropagation();
      setTimeout(() => dispatchEvent(new HashChangeEvent("hashchange")), 300);
    }, { once: true }));
  await page.keyboard.press("ArrowRight");
  await page.evaluate((address) => void (location.href = address), viewUrl(killed.url, 20));
  await page.waitForTimeout(400);
  await page.locator("#cursor-time", { hasText: /^20\.000000/ }).waitFor();
  await page.close();
});

test("playback advances the cursor until it is paused", async () => {
  const { page } = await openPage(browser, viewUrl(killed.url, 10, 4));
  const now = async () => parseFloat(await text(page, "#cursor-time"));
  await press(page, ">", " ");
  await page.waitForFunction(() => parseFloat(document.querySelector("#cursor-time")!.textContent!) > 10.5);
  await press(page, " ");
  const stopped = await now();
  await page.waitForTimeout(100);
  assert.equal(await now(), stopped);
  await page.close();
});

test("lanes expand into actors, and the mouse wheel zooms in", async () => {
  const { page } = await openPage(browser, killed.url);
  const height = async () => (await page.locator("#lanes").boundingBox())!.height;
  const collapsed = await height();
  await page.locator("#gutter button").first().click();
  await waitForRender(page);
  assert.deepEqual(await page.locator("#gutter .actor").allTextContents(), ["network", "router", "raft", "log store"]);
  await press(page, "a", "a");
  assert.ok((await height()) > collapsed);
  const canvas = (await page.locator("#lanes").boundingBox())!;
  await showView(page, "Whole run");
  const before = await text(page, "#span");
  await page.mouse.move(canvas.x + 300, canvas.y + 100);
  await page.mouse.wheel(0, -400);
  await page.waitForFunction((span) => parseFloat(document.querySelector("#span")!.textContent!) < span, parseFloat(before));
  await page.close();
});

test("the copy button copies the replay command", async () => {
  const { page } = await openPage(browser, killed.url);
  await page.click("#copy");
  await page.waitForSelector("#copy[data-copied]");
  assert.equal(await page.getAttribute("#copy", "data-copied"), "troupe-sim crash-4 --seed 7");
  await page.close();
});

test("all controls are reachable by keyboard", async () => {
  const { page } = await openPage(browser, killed.url);
  const reached = new Set<string>();
  for (let i = 0; i < 40; ++i) {
    await page.keyboard.press("Tab");
    reached.add(await page.evaluate(() => { const e = document.activeElement!; return e.id || e.getAttribute("aria-label") || (e as HTMLElement).dataset.replica || e.tagName; }));
  }
  for (const name of ["copy", "link", "theme", "show-help", "zoom-in", "play", "speed", "Elections", "Faults", "search", "axis-kind", "lanes", "0"]) assert.ok(reached.has(name), `${name} in ${[...reached].join()}`);
  await page.evaluate(() => (document.activeElement as HTMLElement).blur());
  await press(page, "?");
  assert.equal(await page.locator("#help").isVisible(), true);
  assert.ok((await page.locator("#help tr").count()) > 12);
  await press(page, "Escape");
  assert.equal(await page.locator("#help").isVisible(), false);
  await page.close();
});

test("the theme follows the system setting, and a shortcut toggles it", async () => {
  const { page } = await openPage(browser, killed.url, { width: 1440, height: 900 }, "dark");
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const dark = await background();
  assert.equal(dark, "rgb(21, 25, 29)");
  await press(page, "t");
  assert.equal(await background(), "rgb(255, 255, 255)");
  await page.close();
});

test("a narrow window uses a single column", async () => {
  const { page, errors } = await openPage(browser, killed.url, { width: 480, height: 900 });
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 480);
  assert.equal(await page.locator("#states").isVisible(), true);
  assert.deepEqual(errors, []);
  await page.close();
});
