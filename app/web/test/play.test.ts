// The playground, in a browser and against hostile requests.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { text as readAll } from "node:stream/consumers";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { openBrowser, openPage, text } from "./browser";
import { click, screen, settle, simulator, startLesson, startPlayground, type } from "./playground";

let browser: Browser;
let program: Awaited<ReturnType<typeof startPlayground>>;

before(async () => void ([browser, program] = await Promise.all([openBrowser(), startPlayground()])));
after(() => Promise.all([browser.close(), program.stop()]));

function pageTest(name: string, body: (page: Page) => Promise<void>): void {
  test(name, async () => {
    const { page, errors, requests } = await openPage(browser, program.url, screen);
    await body(page);
    assert.deepEqual(errors.filter((error) => !error.includes("status of 422")), []); // a statement that cannot run
    assert.deepEqual(requests.filter((url) => !url.includes(program.url)), []);
    await page.close();
  });
}

const drillOf = (page: Page) => page.inputValue("#text");
const leaders = (page: Page) => page.locator(".replica.leader .number").allTextContents();

async function save(page: Page): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "#save")]);
  const { status, stdout, stderr } = spawnSync(simulator, ["drill", await download.path()], { encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
  return readFileSync(await download.path(), "utf8");
}

pageTest("a value survives a failover", async (page) => {
  await page.selectOption("#speed", "250");
  await page.click("#play");
  await page.waitForSelector(".entry.committed");
  await click(page, "#play");
  assert.match(await drillOf(page), /^start 5 replicas\nset replication all\nstep \d+\n$/);
  const [first] = await leaders(page);
  await click(page, ".replica.follower", "#put", "#run", "#follow-0", "#run", ".replica.leader", "#power", "#run", ".replica.leader", "#get", "#run");
  assert.notDeepEqual(await leaders(page), [first]);
  assert.match(await text(page, "#requests"), /get x at \dok 1.*put x=1 at \dokcommitted/);
  assert.match(await save(page), /expect reply B: ok "1"\n$/);
});

pageTest("a partition loses a write that was not acknowledged", async (page) => {
  await click(page, "#put");
  assert.match(await text(page, "#requests"), /not in any log$/);
  await click(page, "#back", "#run", ".replica.leader", "#isolate", "#put");
  assert.equal(await page.locator("line.cut").count(), 8);
  assert.match(await text(page, "#requests"), /no replyin 1 of 5 logs, not committed/);
  await click(page, "#run", "#heal", "#run");
  assert.match(await text(page, "#requests"), /lost from every log. That is allowed/);
  assert.match(await text(page, "#events"), /discards the end of its log/);
  assert.match(await save(page), /expect value "x" at 1 2 3 4 5: ""/);
});

pageTest("figure 8 can be left for its case (e), and resumed", async (page) => {
  await startLesson(page, 5, 3);
  assert.equal(await page.locator('.entry:not(.committed):has-text("x=1")').count(), 4);
  await click(page, "#run");
  assert.match(await text(page, "#requests"), /ok, from 1committed/);
  await click(page, '#next:text("Return")', "#next", "#next");
  assert.equal(await page.locator('.entry:has-text("x=1")').count(), 0);
  assert.match(await save(page), /expect log 1 2 3 4 5: 1 3 5/);
});

pageTest("each step of each lesson has a caption, and can be saved", async (page) => {
  for (let lesson = 1; lesson <= 6; ++lesson) {
    await startLesson(page, lesson);
    while (await page.isVisible("#next")) {
      await click(page, "#next");
      assert.match(await text(page, "#caption"), /\(\d\/\d\)\. .{20}/);
      assert.ok(await page.isHidden("#error"));
    }
    assert.equal(await page.isVisible("#violations"), lesson === 6);
    assert.equal((await save(page)).includes('expect violation "linearizable reads"'), lesson === 6);
  }
});

pageTest("the keyboard handles one message, and the timeline shows its hops", async (page) => {
  await page.keyboard.press("s");
  for (const id of ["inspect-3", "drop-0", "duplicate-0", "deliver-0"]) {
    await settle(page);
    await page.press(`#${id}`, "Enter");
  }
  await page.keyboard.press("t");
  await settle(page);
  assert.match(await text(page, "#fields"), /term=1/);
  assert.match(await drillOf(page), /step\ndrop message 1\nduplicate message 2\ndeliver message 2\n$/);
  await page.frameLocator("#timeline").locator('#details:has-text("Causes")').waitFor();
});

pageTest("a thousand random actions cause no error, and going back restores each state", async (page) => {
  const seed = Number(process.env.TROUPE_SEED ?? 1);
  await page.exposeFunction("checkSaved", async () => void (await save(page)));
  const { changes, failures } = await page.evaluate(async (random) => {
    const pick = <T>(all: ArrayLike<T>) => all[(random = (random * 48271) % 0x7fffffff) % all.length];
    const at = (selector: string) => document.querySelector<HTMLInputElement>(selector)!;
    const state = () => at("#text").value + ["#ring", "#logs", "#requests", "#events", "#time"].map((id) => at(id).textContent).join();
    const press = async (target: Element) => {
      target.dispatchEvent(new MouseEvent("click"));
      while (document.body.ariaBusy === "true") await new Promise((done) => setTimeout(done));
    };
    const kinds = ["#step", "#step", "#run", "#heal", ".replica", "#put, #get", "#process button", "#links button, .link", "#messages button", "#requests button"];
    const result = { changes: 0, failures: [] as string[] };
    for (let round = 0; round < 10; ++round) {
      const states: string[] = [];
      for (let actions = 0; actions < 100; ) {
        const target = pick(document.querySelectorAll(`:is(${pick(kinds)}):not(:disabled)`));
        if (!target) continue;
        const [earlier, drill] = [state(), at("#text").value];
        await press(target);
        ++actions;
        if (at("#text").value !== drill) states.push(earlier);
        if (!at("#error").hidden && !at("#error").textContent!.includes("; actual: ")) result.failures.push(`${at("#error").textContent}\n${drill}`);
      }
      await (window as any).checkSaved();
      result.changes += states.length;
      for (const earlier of states.reverse()) {
        await press(at("#back"));
        if (state() !== earlier) result.failures.push(`not restored: ${earlier}`);
      }
    }
    return result;
  }, seed);
  assert.deepEqual(failures, [], `TROUPE_SEED=${seed}`);
  assert.ok(changes > 700);
});

pageTest("markup stays text, a mistake changes nothing, and tabs are independent", async (page) => {
  const other = (await openPage(browser, program.url, screen)).page;
  await type(page, 'put x="</script><img src=x onerror=fail()>"');
  const drill = await drillOf(page);
  for (const [statement, error] of [["restart 1", /it is running/], ["<img>", /unexpected character/], ["run 60 min", /at most 30000 steps/]] as const) {
    await type(page, statement);
    assert.match(await text(page, "#error"), error);
    assert.equal(await drillOf(page), drill);
  }
  await click(other, "#step", "#step", "#step");
  await other.reload();
  await click(other, "#back");
  assert.match(await drillOf(other), /all\nstep 2\n$/);
  assert.match(await text(page, "#logs"), /<img src=x/);
  await page.fill("#text", drill.replace("5", "9"));
  await click(page, "#reload", "#show-timeline");
  assert.equal(await page.locator(".replica").count(), 9);
  await page.frameLocator("#timeline").locator("body[data-ready]").waitFor();
  for (const frame of page.frames()) assert.equal(await frame.locator("img").count(), 0);
});

test("the page keeps its text while the program is stopped", async (context) => {
  let own = await startPlayground("0", "../../test/drills/figure-7.txt");
  context.after(() => own.stop());
  const { page } = await openPage(browser, own.url, screen);
  await own.stop();
  await click(page, "#step");
  assert.match(await text(page, "#error"), /The program has stopped/);
  assert.ok((await save(page)).startsWith(readFileSync("../../test/drills/figure-7.txt", "utf8")));
  own = await startPlayground(own.port);
  await click(page, "#step");
  assert.match(await drillOf(page), /^# Figure 7.*\nstep\n$/s);
});

test("bad requests and a port that is taken get a clear error", async () => {
  const open = () => connect(Number(program.port), "127.0.0.1");
  const post = (headers: string, body = "start 1 replica") => `POST /frame HTTP/1.1\r\n${headers}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  const silent = readAll(open());
  const cases: [string, RegExp][] = [
    [post("Host: localhost:1\r\nOrigin: http://localhost:1"), / 200 /],
    [post("Host: localhost.example"), / 403 .*Host/s],
    [post("Host: 10.0.0.1"), / 403 .*Host/s],
    [post("Host: localhost:1\r\nOrigin: http://localhost:2"), / 403 .*other sites/s],
    [post("Host: localhost\r\nOrigin: null"), / 403 /],
    [post("Host: localhost", "#".repeat(300_000)), / 413 .*exceeds/s],
    [post("Host: localhost", `start 5 replicas\n${"run 60 min\n".repeat(1000)}`), / 422 .*drill:2: /s],
    [post("Host: localhost", `start 21 replicas\ntimeout all\n${"keep all as a\n".repeat(15_000)}`), / 422 .*too much/s],
    [post("Host: localhost", "\0"), / 422 .*invalid byte/s],
    [post("Host: localhost").slice(0, -1), / 400 .*incomplete/s],
    ["GET /../../etc/passwd HTTP/1.1\r\nHost: localhost\r\n\r\n", / 404 /],
    ["\x16\x03\r\n\r\n", / 400 .*Malformed/s],
  ];
  for (const [request, expected] of cases) assert.match(await readAll(open().end(request)), expected);
  assert.match(await silent, / 408 /);
  const { status, stderr } = spawnSync(simulator, ["play", "--port", program.port], { encoding: "utf8" });
  assert.equal(status, 2);
  assert.match(stderr, /^troupe-sim: .*already in use; choose another --port.*\n$/);
});
