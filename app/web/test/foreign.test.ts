// The pages of replicas that record nothing themselves.

import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { DeliveryOutcome } from "../src/model/arrows";
import { Outcome } from "../src/model/operations";
import { countPixels, goTo, isInSight, labelsOf, laptop, openBrowser, openPage, press, showView, stateOf, text, viewUrl, waitForRender } from "./browser";
import { ForeignRun } from "./foreign_run";
import { modelOf, pageOfFailure, type Report } from "./reports";

let browser: Browser;
let lostWrite: Report;

/** 0000 acknowledges a put that only 0001 has received, and is killed. 0002 takes over, and returns the older value. */
function runThatLosesAWrite(): Report {
  const run = new ForeignRun();
  for (let at = 100; at <= 1000; at += 100) run.heartbeat(at, "0000", 1);
  run.call(450, "C001", "0000", { type: "put", key: "colour", value: "OLDRED" }, { type: "ok", leader: "0000" });
  for (const to of ["0001", "0002", "0003", "0004"]) run.send(450.5, "0000", to, { type: "append", leader: "0000", term: 1, carries: ["OLDRED"], padding: "OLDRED" });
  run.call(1050, "C001", "0000", { type: "put", key: "colour", value: "NEWBLUE" }, { type: "ok", leader: "0000" });
  run.send(1050.5, "0000", "0001", { type: "append", leader: "0000", term: 1, carries: ["NEWBLUE"], padding: "NEWBLUE" });
  run.send(1050.5, "0000", "0002", { type: "append", leader: "0000", term: 1, carries: ["NEWBLUE"], padding: "NEWBLUE", outcome: "lost" });
  run.send(1099.95, "0001", "0000", { type: "appended", leader: "0000", term: 1 });
  run.note(1100, "crash", "0000");
  run.note(1200, "pause", "0001");
  run.note(1499, "output", "0002", "I am the leader now");
  for (let at = 1500; at <= 4000; at += 100) run.heartbeat(at, "0002", 2, ["0003", "0004"]);
  run.note(2050.5, "output", "0002", "serving colour");
  const reply = run.call(2050, "C001", "0002", { type: "get", key: "colour" }, { type: "ok", leader: "0002", value: "OLDRED" });
  run.note(2051, "violation", "0002", 'wrong value: the get of colour returned "OLDRED" instead of "NEWBLUE"', reply);
  return run.report("lost-write", 4100);
}

/** Opens a page at the size of a laptop, and checks that it raises no error. */
async function inspect(report: Pick<Report, "url">, check: (page: Page) => Promise<void>): Promise<void> {
  const { page, errors } = await openPage(browser, report.url, laptop);
  await check(page);
  assert.deepEqual(errors, []);
  await page.close();
}

before(async () => {
  browser = await openBrowser();
  lostWrite = runThatLosesAWrite();
});
after(() => browser.close());

test("the page of a wrong value says so, and opens on the wrong reply with its body and the replica's output", () =>
  inspect(lostWrite, async (page) => {
    assert.match(await text(page, "#verdict"), /^✕ Failed: wrong value: the get of colour returned "OLDRED"/);
    assert.equal(await text(page, "#views [aria-pressed=true]"), "Failure");
    assert.match(await text(page, "#details .hint"), /^0002 → C001 at 2\.051000 s, delivered after 100\.0 µs$/);
    assert.match(await text(page, "#details .content"), /^ {2}"value": "OLDRED",$/m);
    assert.deepEqual(await page.locator("#details .output li").allTextContents(), ["I am the leader now", "serving colour"]);
    assert.ok((await labelsOf(page)).includes("get colour → OLDRED"));
    assert.ok(await isInSight(page, "#lanes"));
  }));

test("the explanation needs no scrolling, and links to its events", async () => {
  const trace = await modelOf(lostWrite);
  const { facts } = trace.header;
  assert.ok(facts.length > 0);
  await inspect(lostWrite, async (page) => {
    assert.deepEqual(await page.locator("#facts li").allTextContents(), facts.map((f) => f.text));
    assert.ok(await isInSight(page, "#findings li"));
    for (const [i, { row }] of facts.filter((f) => f.row >= 0).entries()) {
      await page.locator("#findings a").nth(i).click();
      await page.waitForSelector(`#details h2:text-matches("#${trace.row(row).id}$")`);
    }
  });
});

test("the page of a finding opens on its evidence, and has the source lines", () => {
  const url = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./mine --seed 1 --only conflicting-follower");
  return inspect({ url }, async (page) => {
    assert.match(await text(page, "#verdict"), /broken rule: \d+: ack-before-majority/);
    assert.match(await text(page, "#details .content"), /"type": "ok"/);
    assert.match((await page.textContent("#source pre"))!, /stored\[self\.majority\]/);
    assert.match(await text(page, "#grades"), /\d+ messages, \d+ failure/);
    const [panel, message] = await Promise.all(["#panels", "#details .content"].map(async (id) => (await page.locator(id).boundingBox())!));
    assert.ok(panel.height > 200 && message.y < laptop.height - 80, "the message has room");
    assert.ok((await page.locator('select[aria-label="Faults"] option').count()) > 1, "the script's faults are known");
  });
});

test("a click on a sentence about an arrival shows the value at its receiver", async () => {
  const url = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./mine --seed 1 --only conflicting-follower");
  await inspect({ url }, async (page) => {
    const sentence = page.locator("#rules a", { hasText: "gets it from" }).first();
    const [, time, receiver] = /^(\S+ s) +(\d{4}) gets it/.exec((await sentence.textContent())!)!;
    await sentence.click();
    await waitForRender(page);
    assert.deepEqual([await text(page, "#cursor-time"), (await stateOf(page, receiver))[2]], [time, time]);
  });
});

test("the page of a diagnosis lists each run that it counts as failed", async () => {
  const index = new URL("index.html", pageOfFailure("test/app/replicas/variant.py", "diagnose --replica ./two-crashes --seed 1 --only simple-1,calibration"));
  const { page } = await openPage(browser, index.href);
  const failed = Number(/and (\d+) of \d+ other run/.exec(await text(page, "h1 + p"))![1]);
  assert.deepEqual([await page.locator("#other-runs td:first-child").count(), failed > 0], [failed, true]);
  await page.close();
});

test("the page that shows a run's advice also has the rules that the run has broken", async () => {
  const last = pageOfFailure("test/app/replicas/variant.py", "diagnose --replica ./ack-before-majority+fails-while-leaderless --seed 1 --only calibration,advanced-3");
  const [index, url] = ["index.html", "diagnosis-advanced-3.html"].map((name) => new URL(name, last));
  assert.match(readFileSync(index, "utf8"), /ack-before-majority.*?from calibration.*?reached it in advanced-3/s);
  const { verdict, findings } = (await modelOf({ url: url.href })).header;
  assert.match(verdict.summary, /^broken rule: .*ack-before-majority/);
  assert.deepEqual(verdict.rows, [findings[0].row]);
  for (const rule of ["ack-before-majority", "fails-while-leaderless"]) assert.ok(findings.some(({ text }) => text.startsWith(rule)), rule);
});

test("mere advice is no broken rule, and a failed run's figures have no tiers", async () => {
  const advice = pageOfFailure("test/app/replicas/variant.py", "diagnose --replica ./fails-while-leaderless --seed 1 --only partition-4");
  await inspect({ url: advice }, async (page) => {
    assert.match(await text(page, "#verdict"), /^\? passed, but see the findings/);
    assert.equal(await text(page, "#views [aria-pressed=true]"), "Finding");
    assert.match(await text(page, "#grades"), /latency \S+ ms \(tier \d\)/);
  });
  const { verdict, grades } = (await modelOf({ url: pageOfFailure("test/app/replicas/variant.py", "diagnose --replica ./two-crashes --seed 1 --only simple-1") })).header;
  assert.deepEqual([verdict.state, /tier/.test(grades[0])], ["violation", false]);
});

test("a candidate that names itself in `leader` is drawn as a candidate", async () => {
  const url = pageOfFailure("test/app/replicas/variant.py", "diagnose --replica ./double-vote+names-itself --seed 1 --only rival-candidates");
  const bands = (await modelOf({ url })).states.bands.flat();
  assert.ok(bands.some((band) => band.role === "candidate"));
  assert.equal(bands.filter((band) => band.role === "leader" && band.term === 1).length, 1);
});

test("the page of a diagnosis marks the faulty line, and leads to all of the evidence", async () => {
  const timeline = pageOfFailure("docs/examples/flaky/replica.py", "diagnose --replica ./mine --seed 1 --only long-old-log,simple-1");
  const { page, errors, requests } = await openPage(browser, new URL("index.html", timeline).href, laptop);
  assert.equal(requests.length, 1);
  assert.match(await text(page, "#scenarios"), /simple-1.*tier \d.*passed/);
  await page.click('#findings a[href="#line-1"]');
  assert.ok(await isInSight(page, "#line-1"));
  assert.match((await page.locator("#finding-1 mark").allTextContents()).join(), /stored\[self\.majority\]/);
  const numbers = (await page.locator("#finding-1 details[open] .source > *").allTextContents()).map((line) => parseInt(line)).filter(Number.isFinite);
  assert.deepEqual(numbers, [...numbers].sort((a, b) => a - b));
  const times = (await page.locator("#finding-1 .evidence td:first-child").allTextContents()).map(parseFloat);
  await page.click("#finding-1 a.timeline");
  await page.waitForSelector("body[data-ready]");
  await waitForRender(page);
  const view = new URLSearchParams(new URL(page.url()).hash.slice(1));
  assert.ok(times.length > 2 && times.every((time) => time > Number(view.get("from")) && time < Number(view.get("to"))));
  assert.match(await text(page, "#details .content"), /"type": "ok"/);
  assert.match((await labelsOf(page)).join(), /append_reply/);
  assert.deepEqual(errors, []);
  await page.close();
});

test("the page of a diagnosis shows a replica's text as text", async () => {
  const timeline = pageOfFailure("test/app/replicas/variant.py", "diagnose --replica ./two-crashes --seed 1 --only calibration");
  const { page } = await openPage(browser, new URL("index.html", timeline).href);
  assert.match(await text(page, "#finding-1"), /KeyError: '<script>alert\(1\)<\/script>'/);
  assert.equal(await page.locator("script").count(), 0);
  await page.close();
});

test("a loop of retries is one operation, of which only the ends are drawn", async () => {
  const run = new ForeignRun();
  for (let i = 0; i < 500; ++i) run.call(1 + 1.1 * i, "C001", "0000", { type: "put", key: "colour", value: "NEWBLUE" }, { type: "fail", leader: "FFFF" });
  const trace = await modelOf(run.report("loop", 600));
  assert.deepEqual(trace.operations.all.map((op) => op.mids.length), [500]);
  assert.equal(trace.arrows.count, 8);
});

test("the page shows who claims to lead, and who has received the value in question", () =>
  inspect(lostWrite, async (page) => {
    assert.equal(await text(page, "#leader"), "0002 claims to lead");
    assert.equal(await text(page, "#states thead th:last-child"), "received NEWBLUE");
    assert.deepEqual(await stateOf(page, "0000"), ["down", "1", "–"]);
    assert.deepEqual(await stateOf(page, "0001"), ["follows 0000, paused", "1", "1.050600 s"]);
    assert.deepEqual(await stateOf(page, "0002"), ["claims to lead", "2", "no"]);
    assert.equal((await labelsOf(page)).filter((label) => label === "received NEWBLUE").length, 1);
    await showView(page, "The write");
    assert.ok((await labelsOf(page)).includes("put colour = NEWBLUE"));
    assert.ok((await countPixels(page, "value")) > 100, "the messages that carry the value stand out");
  }));

test("the page has no panels for logs, commit indexes, actors or causes", () =>
  inspect(lostWrite, async (page) => {
    await press(page, "a", "1");
    assert.doesNotMatch(await page.innerText("main"), /\blog\b|commit|router|lease|causes|storage|never handled/i);
  }));

test("messages are delivered unless they are lost or their receiver is down, and bands show crashes and pauses", async () => {
  const { arrows, states } = await modelOf(lostWrite);
  const dropped = Array.from({ length: arrows.count }, (_, i) => arrows.at(i)).filter((a) => a.outcome !== DeliveryOutcome.arrived);
  assert.deepEqual(dropped.map((a) => [a.to, DeliveryOutcome[a.outcome]]), [["0002", "lost"], ["0000", "dead"]]);
  assert.deepEqual(states.bands[0].map((b) => [b.role, b.term]), [["running", 0], ["leader", 1], ["down", 1]]);
  assert.deepEqual(states.bands[1].map((b) => [b.role, b.paused]), [["running", false], ["follower", false], ["follower", true]]);
});

for (const [verdict, role] of [["died: 0003 exited with status 1", "down"], ["hang: 0003 has not waited for 10 s", "follows 0000"]])
  test(`the page of "${verdict}" opens on that replica's last messages and output`, () => {
    const run = new ForeignRun();
    for (let at = 100; at <= 3000; at += 100) run.heartbeat(at, "0000", 1, at <= 1000 ? undefined : ["0001"]);
    run.send(1001, "0003", "0004", { type: "last_words", leader: "0000" });
    for (let line = 0; line < 500; ++line) run.note(2 * line, "output", "0003", `line ${line}`);
    run.note(1002, "output", "0003", "KeyError: 102");
    run.note(1500, "violation", "0003", verdict);
    return inspect(run.report(verdict.slice(0, 4), 3100), async (page) => {
      assert.equal(await text(page, "#verdict"), `✕ Failed: ${verdict}`);
      assert.ok(await isInSight(page, '.output li:text-is("KeyError: 102")'));
      assert.ok((await labelsOf(page)).includes("last_words"));
      assert.equal((await stateOf(page, "0003"))[0], role);
    });
  });

test("the page of a stall opens on the first request after the last success", () => {
  const run = new ForeignRun();
  for (let at = 100; at <= 9000; at += 100) run.heartbeat(at, "0000", 1);
  run.call(500, "C001", "0000", { type: "put", key: "a", value: "WORKED" }, { type: "ok", leader: "0000" });
  for (const at of [2050, 4050, 6050]) run.send(at, "C001", "0000", { type: "put", MID: `M${at}`, key: "a", value: `AT${at}` });
  run.note(9000, "violation", undefined, "no progress: no request succeeded in 6 s");
  return inspect(run.report("stall", 9100), async (page) => {
    assert.match(await text(page, "#details .content"), /"AT2050"/);
    assert.ok((await labelsOf(page)).includes("put a = AT2050"));
    assert.equal(await text(page, '[aria-label="No reply"] option'), "No reply (3)");
  });
});

test("many clients that wait together leave room for the replicas, and keep their arrows", () => {
  const run = new ForeignRun();
  for (let at = 100; at <= 1000; at += 100) run.heartbeat(at, "0000", 1);
  for (let n = 10; n < 40; ++n) {
    run.send(400 + n, `C0${n}`, "0000", { type: "put", MID: `M${n}`, key: "a", value: `V${n}` });
    run.send(500 + n, "0000", `C0${n}`, { type: "ok", MID: `M${n}`, leader: "0000" });
  }
  return inspect({ url: viewUrl(run.report("crowd", 1100).url, 0.52, 0.005) }, async (page) => {
    assert.ok(await isInSight(page, "#lanes"));
    assert.ok((await labelsOf(page)).includes("ok"));
  });
});

test("the simulator leaves such a page for a node that reads stale values", () => {
  const url = pageOfFailure("test/app/replicas/maelstrom_node.py", "chaos --replica ./stale_node --transport maelstrom --seed 1 --max-failures 1 --jobs 1");
  return inspect({ url }, async (page) => {
    assert.match(await text(page, "#verdict"), /^✕ Failed: not linearizable/);
    assert.equal(await text(page, "#details h3.error"), "Operation: wrong reply");
    assert.match(await text(page, "#details .content"), /"in_reply_to": \d+/);
    assert.ok((await isInSight(page, "#findings li")) && (await isInSight(page, "#lanes")));
  });
});

test("a history that is not linearizable fails the page even if the run recorded no violation", async () => {
  const run = new ForeignRun();
  run.call(1, "C001", "0000", { type: "put", key: "a", value: "WRITTEN" }, { type: "ok" });
  run.call(5, "C002", "0001", { type: "get", key: "a" }, { type: "ok", value: "" });
  const { header, operations } = await modelOf(run.report("unrecorded", 9));
  assert.match(header.verdict.summary, /^not linearizable/);
  assert.equal(operations.culprit?.client, "C002");
});

test("Maelstrom's requests are operations, and each attempt is its own", async () => {
  const run = new ForeignRun();
  run.call(1, "C001", "0000", { type: "init" }, { type: "init_ok" });
  run.call(3, "C001", "0000", { type: "read", key: "1" }, { type: "error", error: 20 });
  run.call(5, "C001", "0000", { type: "write", key: "1", value: "1000001" }, { type: "error", error: 11 });
  run.call(6, "C001", "0000", { type: "write", key: "1", value: "1000002" }, { type: "write_ok" });
  run.call(8, "C002", "0001", { type: "cas", key: "1", expected: "1000002", value: "1000003" }, { type: "cas_ok" });
  run.call(10, "C002", "0001", { type: "read", key: "1" }, { type: "read_ok", value: "1000003" });
  run.call(12, "C002", "0001", { type: "read", key: "1" }, { type: "read_ok", value: "1000003", outcome: "lost" });
  const report = run.report("maelstrom", 20);
  const { operations, replicas } = await modelOf(report);
  assert.equal(replicas.length, 5);
  assert.deepEqual(operations.all.map((op) => [op.kind, Outcome[op.outcome], op.result]), [
    ["init", "ok", ""], ["read", "ok", "no such key"], ["write", "failed", "error 11"], ["write", "ok", ""], ["cas", "ok", ""],
    ["read", "ok", "1000003"], ["read", "unanswered", ""],
  ]);
  await inspect(report, async (page) => {
    assert.match(await text(page, "#verdict"), /^✓ no check failed/);
    assert.equal(await page.isVisible("#findings"), false);
    await goTo(page, viewUrl(report.url, 0.0085, 0.004));
    assert.ok((await labelsOf(page)).includes("cas 1 = 1000003 if 1000002"));
    assert.equal((await stateOf(page, "0001"))[0], "running");
  });
});

test("an absurd term does not disturb the terms after it", async () => {
  const run = new ForeignRun();
  for (const [at, term] of [1, 2 ** 62, 3].entries()) run.send(at + 1, "0000", "0001", { type: "append", leader: "0000", term });
  assert.equal((await modelOf(run.report("terms", 9))).states.bands[0].at(-1)!.term, 3);
});

test("markup in messages and output is shown as text", () => {
  const markup = '</script><img src=x onerror="document.body.dataset.injected=1">';
  const run = new ForeignRun();
  run.send(1, "0000", "0001", { type: markup, leader: markup, padding: markup });
  run.send(1, "0000", "0001", { type: "constructor", leader: "__proto__" });
  run.call(2, "C001", "0000", { type: "put", key: markup, value: markup }, { type: "ok", leader: markup });
  run.note(4, "output", "0000", markup);
  run.note(4, "fault", undefined, `part_hard ${markup}`);
  run.note(6, "violation", "0000", `wrong value: ${markup}`, run.call(5, "C001", "0000", { type: "get", key: markup }, { type: "ok", value: `${markup}2` }));
  return inspect(run.report("markup", 7), async (page) => {
    assert.equal(await text(page, ".output li"), markup);
    for (let step = 0; step < 10; ++step) {
      await press(page, "ArrowLeft");
      assert.equal(await page.locator("img, [data-injected]").count(), 0);
    }
  });
});

test("a page of 20,000 messages and 100,000 lines of output is small, and draws only what fits", async () => {
  const run = new ForeignRun();
  for (let at = 1; at <= 2500; ++at) {
    run.heartbeat(at, "0000", 1);
    for (let line = 0; line < 40; ++line) run.note(at + 0.1, "output", `000${line % 5}`, `at ${at}: handled append, step ${line} of 40`);
  }
  run.note(2501, "violation", "0002", "died: 0002 exited with status 1");
  const report = run.report("large", 2502);
  assert.ok(statSync(new URL(report.url)).size < 2e6);
  await inspect(report, async (page) => {
    assert.ok((await page.locator(".output li").count()) <= 130);
    await showView(page, "Whole run");
    await page.fill("#search", "type:output replica:0002 step");
    await page.waitForSelector("#search-status[data-for]");
    await waitForRender(page);
    assert.equal(await text(page, "#search-status"), "20 000 found");
  });
});
