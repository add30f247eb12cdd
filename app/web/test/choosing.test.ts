// What the viewer shows for the event or the request that the user chooses.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { shortNames } from "../src/format";
import { isInSight, labelsOf, openBrowser, openPage, press, showView, text, viewUrl, waitForRender } from "./browser";
import { ForeignRun } from "./foreign_run";
import { modelOf, recordedReport, runScenario, temporaryFile, writeReport, type Report } from "./reports";

const size = { width: 1280, height: 800 };
let browser: Browser;
let killed: Report;

before(async () => {
  browser = await openBrowser();
  killed = runScenario("crash-4", 7);
});
after(() => browser.close());

async function inspect(url: string, check: (page: Page) => Promise<void>): Promise<void> {
  const { page, errors } = await openPage(browser, url, size);
  await check(page);
  assert.deepEqual(errors, []);
  await page.close();
}

const field = (page: Page, name: string) => text(page, `#details h3:text("Operation") + dl dt:text-is("${name}") + dd`);

async function search(page: Page, query: string): Promise<number> {
  await page.fill("#search", query);
  await page.press("#search", "Enter");
  await page.waitForFunction((q) => document.querySelector<HTMLElement>("#search-status")!.dataset.for === q, query);
  await waitForRender(page);
  return parseInt((await text(page, "#search-status")).replace(/\s/g, ""));
}

/** Forty puts of one client that wait together, and that the router proposes in one batch. */
function batchReport(): Report {
  const requests = Array.from({ length: 40 }, (_, i) => ({ id: { client: "C001", MID: `x-${i + 1}` }, command: ["SET", `user:${i + 1}`, "v"] }));
  const at = (ms: number, to: string, type: string, content: object) => ({ event: "message", replica: "0000", from: "network", to, type, sent: ms * 1e6, begin: ms * 1e6, end: ms * 1e6, content });
  return writeReport("batch", {}, [
    ...requests.map((request, i) => at(i + 1, "router", "client_request", request)),
    at(50, "raft", "propose", { payloads: requests }),
    ...requests.map(({ id }, i) => at(100 + i / 100, "network", "send_reply", { reply: { type: "client_ok", id } })),
    { event: "end", at: 200e6 },
  ]);
}

test("selecting each kind of event raises no error, and shows that event", async () => {
  const drill = temporaryFile("kinds.txt", `${readFileSync("../sim/play/lessons/7-wiped-disk.txt", "utf8")}pause 2\nwait 400 ms\nresume 2\ndrop all\n`);
  const reports = [
    killed,
    recordedReport("kinds-chaos", "troupe-sim chaos --seed 2 --runs 1 --for 6 --faults crash,partition --trace"),
    recordedReport("kinds-nodes", "troupe-sim chaos --node --seed 2 --runs 1 --for 4 --faults crash,partition --trace"),
    recordedReport("kinds-drill", `troupe-sim drill ${drill} --trace`),
  ];
  const events = new Set<string>();
  for (const { url, records } of reports) {
    // A second start of a replica is a restart.
    const started = new Set<string>();
    const kindOf = (r: (typeof records)[number]) => [r.event, r.event === "message" && r.to, r.type, r.outcome, r.event === "start" && started.size === started.add(r.replica).size].join();
    const kinds = new Map(records.map((r) => [kindOf(r), r] as const).filter(([kind, r]) => r.event !== "message" || !events.has(kind)));
    for (const kind of kinds.keys()) events.add(kind);
    await inspect(url, async (page) => {
      for (const [kind, { id }] of kinds) {
        await page.evaluate((event) => void (location.hash = `#event=${event}`), id);
        await page.waitForFunction((event) => document.querySelector("#details h2")?.textContent!.endsWith(` #${event}`), id, { timeout: 5000 }).catch(() => assert.fail(kind));
      }
    });
  }
  for (const kind of [/^crash/, /^start.*true$/, /^pause/, /^fault/, /^statement/, /^violation/, /^network.*partitioned/]) assert.ok([...events].some((event) => kind.test(event)), String(kind));
});

test("a click among overlapping bars chooses the request whose label it hits", () =>
  inspect(viewUrl(batchReport().url, 0.07, 0.02), async (page) => {
    const [label] = (await labelsOf(page)).filter((one) => one.startsWith("SET"));
    const [canvas, row] = await Promise.all(["#lanes", "#gutter .client"].map(async (id) => (await page.locator(id).boundingBox())!));
    for (const x of [20, 400]) {
      await page.mouse.click(canvas.x + x, row.y + row.height / 2);
      await waitForRender(page);
      assert.deepEqual([`${await field(page, "command")} = v`, await field(page, "MID")], [label, "x-40"]);
      assert.ok((await labelsOf(page)).includes(label));
    }
  }));

test("a search shows its own request of a batch, and takes whole names and colons as they are", () =>
  inspect(batchReport().url, async (page) => {
    for (const [query, mid] of [["mid:x-4", "x-4"], ["key:user:17", "x-17"], ["user:23", "x-23"], ["X-31", "x-31"]]) {
      assert.equal(await search(page, `type:propose ${query}`), 1);
      assert.equal(await field(page, "MID"), mid, query);
    }
    for (const [query, count] of [["mid:x-4", 3], ["mid:X-4", 3], ["mid:x-", 81], ["key:user:1", 2], ["client:c001", 81], ["colour:red", 0], ["(", 0]] as const) assert.equal(await search(page, query), count, query);
  }));

test("clients that use the same MID each have their own request", () => {
  const at = (ms: number, to: string, type: string, content: object) => ({ event: "message", replica: "0000", from: "network", to, type, sent: ms * 1e6, begin: ms * 1e6, end: ms * 1e6, content });
  const records = [1, 2, 3].flatMap((n) => {
    const request = { id: { client: `C00${n}`, MID: "1" }, command: ["SET", `key-${n}`, "v"] };
    const sending = { event: "network", at: 10 * n * 1e6, from: `C00${n}`, to: "0000", outcome: "sent", type: "put", MID: "1", key: `key-${n}` };
    return [sending, at(10 * n + 1, "router", "client_request", request), at(10 * n + 2, "raft", "propose", { requests: [request] })];
  });
  return inspect(writeReport("shared-mids", {}, records).url, async (page) => {
    for (const match of [1, 2, 3]) {
      assert.equal(await search(page, "key:key-2"), 3);
      assert.deepEqual([await field(page, "command"), await field(page, "client")], ["SET key-2", "C002"], `match ${match}`);
    }
  });
});

test("the caption of a failover gives the election's own reason, and not an earlier fault", () => {
  const drill = temporaryFile("handover.txt", "start 5 replicas\nelect 1\nrun 500 ms\ncrash 5\nrun 2 s\ntransfer from 1 to 2\nrun 500 ms\nexpect leader 2\n");
  return inspect(recordedReport("handover", `troupe-sim drill ${drill} --trace`).url, async (page) => {
    assert.equal(await text(page, "#caption"), "2 is leader at term 2: the leader 1 gave up, because it was asked to hand over to 2");
  });
});

test("the header counts requests, and not their retries", () =>
  inspect(killed.url, async (page) => {
    const attempts = killed.records.filter((r) => r.type === "put" && r.from.startsWith("C"));
    const { operations } = await modelOf(killed);
    assert.ok(new Set(attempts.map((r) => r.MID)).size > operations.all.filter((op) => op.kind === "SET").length, "some are retried");
    assert.ok((await text(page, "#verdict")).endsWith(` ${operations.all.length} requests linearizable`));
  }));

test("a reply that may be in a missing file is not drawn as no result, and the log says what it lacks", () => {
  const at = (ms: number, to: string, type: string, fields: object) => ({ event: "message", replica: "0000", from: "router", to, type, sent: ms * 1e6, begin: ms * 1e6, end: ms * 1e6, content: {}, ...fields });
  const { url } = writeReport("stalled", { mode: "real", replica: "0000", members: ["0000", "0001"] }, [
    at(1, "raft", "flush", { raft: { role: "leader", term: 1, last_index: 2 } }),
    at(2, "router", "client_request", { content: { id: { client: "C001", MID: "1" }, command: ["SET", "k", "v"] } }),
    at(3, "raft", "flush", { raft: { last_index: 3 } }),
    at(4, "log_store", "write", { content: { update: { entries: [{ term: 1, index: 3 }] } } }),
    at(5, "raft", "flush", { raft: { last_index: 6 } }),
    { event: "end", at: 9e6 },
  ]);
  return inspect(viewUrl(url, 0.008), async (page) => {
    const legend = await page.locator("#legend span").allTextContents();
    assert.deepEqual(["reply not in the trace", "no result"].map((item) => legend.includes(item)), [true, false]);
    assert.equal(await text(page, "#matrix-range"), "entries 1 to 6 of 6");
    assert.equal(await text(page, "#log-gaps"), "?: written before the trace began. Dashed: not yet written to the disk.");
  });
});

test("a search finds decisions by the names of their acts and reasons", () =>
  inspect(killed.url, async (page) => {
    for (const name of ["refuses_pre_vote", "shorter_log", "grants_vote"]) {
      const deciding = killed.records.filter((r) => r.decisions?.some((made: Record<string, string>) => made.act === name || made.because === name));
      assert.deepEqual([await search(page, `type:${name}`), deciding.length > 0], [deciding.length, true], name);
    }
    assert.match(await text(page, "#details"), /\d{4} votes for/);
  }));

test("one click leads to the slowest request, and a key to the next ones", () =>
  inspect(killed.url, async (page) => {
    await showView(page, "Slowest");
    assert.ok(await isInSight(page, '#details dt:text-is("latency") + dd'));
    const listed = await page.locator("#details .requests .when").allTextContents();
    assert.deepEqual([listed.length, listed[0]], [10, await field(page, "latency")]);
    assert.match(listed[0], /^1\.\d+ s$/, "it has waited for an election");
    await press(page, "s", "s", "Shift+S");
    assert.equal(await field(page, "latency"), listed[1]);
    await page.evaluate(() => [..."sss"].forEach((key) => document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }))));
    await waitForRender(page);
    assert.equal(await field(page, "latency"), listed[4], "each of several keys within one frame counts");
  }));

test("a request that has reached no replica is shown with its own message", () =>
  inspect(killed.url, async (page) => {
    const lost = killed.records.filter((r) => r.outcome === "dead" && r.type === "put");
    assert.ok(lost.length > 0);
    for (const { MID } of lost) {
      await page.selectOption('select[aria-label="No reply"]', (await page.getAttribute(`option:has-text("${MID}")`, "value"))!);
      await waitForRender(page);
      assert.deepEqual([await field(page, "MID"), await field(page, "reply")], [MID, "no reply"]);
      assert.ok((await text(page, "#details h2")).endsWith(`put #${killed.records.find((r) => r.MID === MID)!.id}`));
    }
  }));

test("a redirect that the client has not followed is told from no reply", () => {
  const drill = temporaryFile("redirect.txt", "start 3 replicas\nelect 1\nrun 500 ms\nclient A gets x at 2\nrun 100 ms\nexpect reply A: redirect to 1\ncrash 1\nclient B gets x at 1\nrun 100 ms\n");
  return inspect(`${recordedReport("redirect", `troupe-sim drill ${drill} --trace`).url}#at=0`, async (page) => {
    for (const reply of ["only a redirect, which the client has not followed", "no reply"]) {
      await press(page, "u");
      assert.equal(await field(page, "reply"), reply);
    }
  });
});

/** The period that the timeline shows, in seconds. */
async function shownPeriod(page: Page): Promise<number[]> {
  await press(page, "l");
  const link = new URLSearchParams(new URL((await page.getAttribute("#link[data-copied]", "data-copied"))!).hash.slice(1));
  return ["from", "to"].map((name) => Number(link.get(name)));
}

test("a key leads to a request that has timed out at a node, and shows all of it", () => {
  const id = { client: "0000", MID: "m-1" };
  const at = (s: number, to: string, type: string, content: object) => ({ event: "message", replica: "0000", from: "outside", to, type, sent: s * 1e9, begin: s * 1e9, end: s * 1e9, content });
  const { url } = writeReport("timed-out", { mode: "real", replica: "0000" }, [
    { event: "start", at: 0, replica: "0000", text: "the node a" },
    at(1, "router", "submitted", { list: [{ id, command: ["DEPOSIT", "ann", "7"], is_read: false }] }),
    at(11, "caller", "send_reply", { reply: { type: "client_fail", id, reason: "timed out" } }),
    { event: "end", at: 60e9 },
  ]);
  return inspect(url, async (page) => {
    assert.equal(await text(page, '[aria-label="Failed"] option'), "Failed (1)");
    await press(page, "x");
    assert.deepEqual([await field(page, "reply"), await field(page, "latency")], ["failed: timed out", "10.000 s"]);
    assert.deepEqual(await shownPeriod(page), [0, 12]);
  });
});

test("the refusal before a failover is on the screen, and each event of its messages gives the reason", () =>
  inspect(killed.url, async (page) => {
    const refusal = killed.records.find((r) => r.decisions?.[0].act === "refuses_pre_vote" && r.replica === "0000")!;
    const reason = "0000 refuses 0003 its pre-vote: both logs end in term 1";
    assert.ok(await isInSight(page, `#details .decision:has-text("${reason}")`));
    const causeOf = (record: typeof refusal) => killed.records.find((r) => r.id === record.cause)!;
    const effects = (record: typeof refusal): (typeof refusal)[] => killed.records.filter((r) => r.cause === record.id).flatMap((r) => [r, ...(r.to === "raft" ? [] : effects(r))]);
    assert.ok(effects(refusal).length >= 3);
    for (const { id } of [causeOf(refusal), causeOf(causeOf(refusal)), ...effects(refusal)]) {
      await page.evaluate((event) => void (location.hash = `#event=${event}`), id);
      await page.waitForSelector(`#details h2:text-matches("#${id}$")`);
      assert.ok((await text(page, "#details")).includes(reason), `#${id}`);
    }
  }));

test("the arrow keys go through a menu, after which the shortcuts work, and a link has the present position", () =>
  inspect(killed.url, async (page) => {
    await page.focus('select[aria-label="Elections"]');
    await press(page, "ArrowDown", "ArrowDown");
    assert.match(await text(page, "#leader"), /term 2$/);
    await press(page, "Shift+E");
    assert.match(await text(page, "#leader"), /term 1$/);
    await page.click("#play");
    await page.waitForFunction(() => parseFloat(document.querySelector("#cursor-time")!.textContent!) > 1.8);
    await page.keyboard.press("l");
    await page.waitForSelector("#link[data-copied]");
    assert.ok(Number(/at=([\d.]+)/.exec((await page.getAttribute("#link", "data-copied"))!)![1]) > 1.8);
  }));

test("each step of a diagnosis's script is a band, up to the next one", async () => {
  const run = new ForeignRun();
  for (let at = 100; at <= 1000; at += 100) run.heartbeat(at, "0000", 1);
  for (const [at, note] of [[200, "0001 is cut off"], [300, "leader is 0000, according to 0002"], [500, "votes are delayed"], [700, "all messages arrive"]] as const) run.note(at, "fault", undefined, note);
  await inspect(viewUrl(run.report("script", 1100).url, 0.45, 0.05), async (page) => {
    assert.deepEqual((await page.locator('select[aria-label="Faults"] option').allTextContents()).slice(1), ["0.200000 s  0001 is cut off", "0.500000 s  votes are delayed"]);
    assert.ok((await labelsOf(page)).includes("partitioned"));
  });
});

test("short names differ", () => {
  assert.deepEqual(shortNames(["a", "storage-node-1", "storage-node-2"], 8), ["a", "…-node-1", "…-node-2"]);
  assert.deepEqual(shortNames(["kv-eu-west-1", "kv-us-west-1"], 8), ["kv-eu-w…", "kv-us-w…"]);
  const awkward = ["production-eu-west-storage-1", "production-us-west-storage-1", "production-eu-west-storage-2"];
  for (const names of [awkward, awkward.slice(0, 2)]) assert.equal(new Set(shortNames(names, 6).filter((name) => name.length <= 6)).size, names.length);
});
