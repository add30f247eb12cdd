// The playground, in a browser and against hostile requests.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as readAll } from "node:stream/consumers";
import { test } from "node:test";
import { merged } from "../src/play/events";
import { stagesOf } from "../src/play/lesson";
import { isInSight, openPage, text } from "./browser";
import { withMouse } from "./mouse";
import { browser, drillOf, leaders, load, pageTest, program, save, slider, slideTo } from "./play_suite";
import { click, lessons, screen, settle, simulator, startLesson, startPlayground, type } from "./playground";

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
  assert.match(await text(page, "#requests"), /waiting: it is in no log now/);
  await click(page, "#back", "#run", ".replica.leader", "#isolate", "#put");
  assert.equal(await page.locator("line.cut").count(), 8);
  assert.match(await text(page, "#requests"), /no replyin 1 of 5 logs, not known to be committed/);
  await click(page, "#run", "#heal", "#run");
  assert.match(await text(page, "#requests"), /lost from every log. That is allowed/);
  assert.match(await text(page, "#events"), /discards its entries from index 2 on: the leader's entry 2 is from term 2/);
  assert.match(await save(page), /expect value "x" at 1 2 3 4 5: ""/);
});

pageTest("figure 8 can be left for its case (e), and resumed", async (page) => {
  await startLesson(page, 6, 5);
  assert.equal(await page.locator('.entry:not(.committed):has-text("x=1")').count(), 4);
  await click(page, "#run");
  assert.match(await text(page, "#requests"), /ok, from 1committed/);
  await click(page, '#next:text("Return")', "#next", "#next");
  assert.equal(await page.locator('.entry:has-text("x=1")').count(), 0);
  assert.match(await save(page), /expect log 1 2 3 4 5: 1 3 5/);
});

pageTest("figure 7 shows the next indexes going back, and its main events stay in view on a projector", async (page) => {
  await page.setViewportSize({ width: 1024, height: 768 });
  await startLesson(page, 5, 1);
  const nextIndexes = async () => (await page.locator(".row:not(.heading) .next-index").allTextContents()).join(" ").trim();
  assert.equal(await nextIndexes(), "11 11 11 11 11 11");
  await click(page, "#inspect-0");
  assert.match(await text(page, "#messages"), /AppendEntries 11.*prevLogIndex=10 prevLogTerm=6/s);
  await click(page, "#next", "#next");
  assert.equal(await nextIndexes(), "10 5 12 12 8 7");
  await click(page, "#next", "#next");
  assert.equal(await nextIndexes(), "12 12 12 12 6 4");
  await startLesson(page, 6, 7);
  assert.ok(await isInSight(page, "#events li:nth-child(3)"));
  assert.match((await page.locator("#events li").allTextContents()).slice(0, 3).join(), /Each of 1, 2, 3 and 4 discards its entries/);
});

test("equal events are merged as far as each replica's order allows", () => {
  const merge = (...texts: string[]) => merged(texts.map((text) => ({ time: 0, text }))).map((event) => event.text);
  assert.deepEqual(merge("1 follows", "1 stores", "2 follows", "2 stores"), ["Each of 1 and 2 follows", "Each of 1 and 2 stores"]);
  assert.deepEqual(merge("1 stores", "2 discards", "2 stores"), ["2 discards", "Each of 1 and 2 stores"]);
  assert.deepEqual(merge("1 stores", "1 commits", "2 discards", "2 stores"), ["1 stores", "1 commits", "2 discards", "2 stores"]);
});

pageTest("each step of each lesson has a caption, and can be saved", async (page) => {
  for (let lesson = 1; lesson <= lessons.length; ++lesson) {
    await startLesson(page, lesson);
    while (await page.isVisible("#next")) {
      await click(page, "#next");
      assert.match(await text(page, "#caption"), /\(\d\/\d\)\. .{20}/);
      assert.ok(await page.isHidden("#error"));
    }
    assert.equal(await page.isVisible("#violations"), lesson === 7);
    assert.equal((await save(page)).includes('expect violation "linearizable reads"'), lesson === 7);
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
  const { changes, lost, failures } = await page.evaluate(async (random) => {
    const pick = <T>(all: ArrayLike<T>) => all[(random = (random * 48271) % 0x7fffffff) % all.length];
    const at = (selector: string) => document.querySelector<HTMLInputElement>(selector)!;
    const state = () => at("#text").value + ["#ring", "#logs :is(.entry, .commit, .values)", "#requests", "#events", "#notes", "#time"].flatMap((selector) => [...document.querySelectorAll(selector)].map((e) => e.textContent)).join();
    const press = async (target: Element) => {
      target.dispatchEvent(new MouseEvent("click"));
      while (document.body.ariaBusy === "true") await new Promise((done) => setTimeout(done));
    };
    const kinds = ["#step", "#step", "#run", "#heal", ".replica", "#put, #get", "#process button", "#links button, .link", "#messages button", "#requests button", "#membership button", "#wait"];
    // The requests are listed newest first. A wiped disk may change any fate, and so may a client that asks again.
    const fates = () => [...document.querySelectorAll("#requests .hint")].map((fate) => /^(lost|committed)/.exec(fate.textContent!)?.[0]).reverse();
    const result = { changes: 0, lost: 0, failures: [] as string[] };
    for (let round = 0; round < 10; ++round) {
      const states: string[] = [];
      let isWiped = false;
      // Chance alone rarely strands a put at a leader that is then replaced.
      const opening = round % 2 === 1 ? ["#run", ".replica.leader", "#isolate", "#put", "#run", "#put"] : [];
      for (let actions = 0; actions < 100; ) {
        const target = pick(document.querySelectorAll(`:is(${opening.shift() ?? pick(kinds)}):not(:disabled)`));
        if (!target || (target.id === "wipe" && round % 3 > 0)) continue;
        const [earlier, drill, earlierFates] = [state(), at("#text").value, fates()];
        const retried = target.id.startsWith("follow-") ? earlierFates.length - 1 - Number(target.id.slice(7)) : -1;
        await press(target);
        ++actions;
        isWiped ||= target.id === "wipe";
        result.lost += fates().filter((fate) => fate === "lost").length;
        if (!isWiped && earlierFates.some((fate, i) => fate && i !== retried && fates()[i] !== fate ))
          result.failures.push(`a fate has changed: ${earlierFates} to ${fates()}\n${at("#text").value}`);
        if (at("#text").value !== drill) states.push(earlier);
        if (!at("#error").hidden && !at("#error").textContent!.includes("Nothing can happen, because")) result.failures.push(`${at("#error").textContent}\n${drill}`);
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
  assert.ok(lost > 0, "no request was ever called lost");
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

pageTest("after a crash of the leader, a follower that is timed out wins; beside a live one, it is told why not", async (page) => {
  for (let seed = 1; seed <= 40; ++seed) {
    await load(page, `start 5 replicas\nseed ${seed}\nset replication all\nrun 3 s\ncrash leader\n`);
    const follower = await page.locator(".replica.follower .number").nth(seed % 4).textContent();
    await click(page, `#replica-${follower}`, "#timeout", "#deliver-all");
    assert.deepEqual(await leaders(page), [follower], `seed ${seed}`);
  }
  await click(page, ".replica.follower", "#timeout");
  await withMouse(page, "deliver pre_vote_request");
  assert.match(await text(page, "#event-section"), /sticks to its leader/);
  await click(page, '#messages button:has-text(": no")');
  assert.match(await text(page, "#fields"), /refuses \d its pre-vote: it heard from a leader only .* ago \(thesis 4.2.3\)/);
});

pageTest("each event of each lesson has a reason and its source, and each difference from the paper has one note", async (page) => {
  const notes = new Set<string>();
  for (let lesson = 1; lesson <= lessons.length; ++lesson) {
    const own: string[] = [];
    for (await startLesson(page, lesson); ; await click(page, "#next")) {
      for (const event of await page.locator("#events .fresh").allTextContents()) assert.match(event, /: .+ \((sections?|thesis|figure) \d[^)]*\)\.$/);
      own.push(...(await page.locator("#notes p").allTextContents()));
      if (await page.isHidden("#next")) break;
    }
    assert.equal(new Set(own).size, own.length);
    for (const note of own) notes.add(note);
  }
  await load(page, "start 3 replicas\nelect 1\ndeliver all\n");
  await click(page, "#replica-1", "#isolate", "#run");
  assert.match(await text(page, "#notes"), /Check-quorum/);
  assert.equal(notes.size, 4);
});

pageTest("the page draws votes, election timeouts, next and match indexes, and the entries of an append", async (page) => {
  await startLesson(page, 3, 3);
  const votes = (replica: number) => page.locator(`#replica-${replica} .vote title`).allTextContents();
  assert.deepEqual(await votes(1), ["1: granted", "2: refused", "3: granted", "4: refused", "5: pending"]);
  const timeouts = (await page.locator(".candidate .time").allTextContents()).map(parseFloat);
  assert.ok(timeouts[0] !== timeouts[1] && timeouts.every((seconds) => seconds >= 1 && seconds <= 1.6), String(timeouts));
  await startLesson(page, 2, 4);
  assert.deepEqual(await page.locator(".follower .match-index").allTextContents(), ["2", "1"]);
  assert.deepEqual(await page.locator(".follower .next-index").allTextContents(), ["3", "2"]);
  const centre = async (selector: string) => page.locator(selector).last().evaluate((e) => Math.round(e.getBoundingClientRect().x + e.getBoundingClientRect().width / 2));
  assert.equal(await centre(".follower .match"), await centre(".follower .entry"));
  await click(page, '#messages button:has-text("AppendEntries 2")');
  assert.match(await text(page, "#fields"), /Entry 2 of term 1: put x=1/);
});

pageTest("the page draws snapshots, learners and removed replicas", async (page) => {
  await startLesson(page, 8, 1);
  assert.equal(await page.locator("#logs .follower .snapshot, #logs .leader .snapshot").count(), 2);
  assert.match(await text(page, "#events"), /Each of 1 and 2 takes a snapshot up to index 2/);
  await startLesson(page, 9, 1);
  assert.match(await text(page, "#replica-4.learner"), /learner/);
  await click(page, ...Array<string>(4).fill("#next"));
  assert.match(await text(page, "#replica-2.none"), /no member/);
  assert.match(await text(page, "#logs .leader .log"), /add 4.*promote 4.*remove 2/);
  await type(page, "add 5 at leader");
  assert.match(await text(page, "#error"), /begin with "start 5 replicas" and "voters 1..4"/);
});

pageTest("a put that a router still holds is not called lost", async (page) => {
  await load(page, "start 3 replicas\nrun 3 s\nelect 2\nclient A puts x=3 at 1\ndeliver append_request from 2 to 1\n");
  assert.match(await text(page, "#requests"), /waiting/);
  for (const statement of ["crash 2", "elect 1", "run 3 s"]) await type(page, statement);
  assert.match(await text(page, "#requests"), /okcommitted$/);
});

pageTest("each lesson can be repeated with the mouse", async (page) => {
  const state = async () => (await Promise.all(["#ring", "#logs", "#requests"].map((id) => text(page, id)))).join("\n");
  for (const [i, lesson] of lessons.entries()) {
    await startLesson(page, i + 1, stagesOf(lesson).length - 1);
    const expected = await state();
    await startLesson(page, i + 1);
    for (const line of lesson.slice(stagesOf(lesson)[0].length).split("\n")) if (/^(?!expect)\w/.test(line)) await withMouse(page, line);
    assert.match(await text(page, "#caption"), /You have left the lesson/);
    assert.equal(await state(), expected, `lesson ${i + 1}`);
  }
});

pageTest("a step of a lesson is animated, and the slider moves through the run", async (page) => {
  await startLesson(page, 4, 1);
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await page.selectOption("#speed", "250");
  await click(page, "#next");
  assert.equal(await text(page, "#replica-3 text >> nth=1"), "pre-candidate");
  assert.ok(await page.evaluate(() => document.getAnimations().length > 0));
  await page.waitForSelector("#replica-3.candidate");
  await page.waitForSelector('#requests :text-is("committed") >> nth=1');
  await page.waitForSelector('#play:has-text("Play")');
  assert.match(await text(page, "#caption"), /\(3\/5\)/);

  const slide = (key: string) => page.press("#slider", key).then(() => settle(page));
  await slide("End");
  assert.match(await text(page, "#caption"), /\(5\/5\)/);
  await slide("Home");
  assert.deepEqual(await leaders(page), []);
  await load(page, "start 3 replicas\nstep 300\n");
  const end = await text(page, "#time");
  await slide("Home");
  await slide("ArrowRight");
  await slide("ArrowRight");
  await click(page, "#replica-3", "#power");
  assert.equal(await drillOf(page), "start 3 replicas\nstep 2\ncrash 3\n");
  await click(page, "#back");
  await slide("End");
  assert.equal(await text(page, "#time"), end);
});

pageTest("there is help, Up recalls a statement, and the right arrow goes on in a lesson", async (page) => {
  await type(page, "help");
  assert.ok((await page.isVisible("#help")) && (await page.isHidden("#error")));
  await page.keyboard.press("Escape");
  await type(page, "crash 2");
  await page.press("#statement", "ArrowUp");
  assert.equal(await page.inputValue("#statement"), "crash 2");
  await page.focus("#start");
  await startLesson(page, 2);
  await page.keyboard.press("ArrowRight");
  await settle(page);
  assert.match(await text(page, "#caption"), /^The life of a put \(2\//);
});

pageTest("nothing scrolls sideways, figure 7 is whole, and a large screen gets large logs", async (page) => {
  const figure7 = readFileSync("../../test/drills/figure-7.txt", "utf8");
  const overflowing = () => page.evaluate(() => [document.documentElement, ...document.querySelectorAll("body, header, #logs, #events, #messages, #requests, #caption, #controls, aside")]
    .filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.id || e.tagName));
  for (const [width, height] of [[1024, 768], [683, 384], [512, 384], [960, 540]]) { // the last three are zoomed to 200 %
    await page.setViewportSize({ width, height });
    for (const drill of [figure7, "start 9 replicas\nput x=1\npropose 80 at leader\nstep 3\n", ...lessons]) {
      await load(page, drill);
      assert.deepEqual(await overflowing(), [], `${width}: ${drill.slice(0, 30)}`);
    }
  }
  const entryHeight = async (size: typeof screen) => {
    await page.setViewportSize(size);
    await load(page, figure7.slice(0, figure7.indexOf("deliver all")));
    assert.equal(await page.locator(".entry").count(), 11 + 9 + 4 + 11 + 12 + 7 + 11);
    for (const selector of ["#logs .row:nth-child(6) .entry", "#logs .entry", "#logs .next"]) assert.ok(await isInSight(page, selector), selector);
    return (await page.locator(".entry").first().boundingBox())!.height;
  };
  assert.ok((await entryHeight({ width: 1920, height: 1080 })) > 1.35 * (await entryHeight(screen)));
});

test("an exported file plays the lessons, or a drill, without the program or a network", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "troupe-recording-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const open = async (...drill: string[]) => {
    const file = join(folder, `page-${drill.length}.html`);
    assert.equal(spawnSync(simulator, ["play", "--export", file, ...drill]).status, 0);
    return { ...(await openPage(browser, `file://${file}`, screen)), bytes: statSync(file).size };
  };
  const { page, errors, requests, bytes } = await open();
  assert.ok(bytes <= 2_000_000, `${bytes} bytes`);
  assert.match(await page.innerText("#banner"), /This is a recording/);
  assert.ok(await page.isHidden("#controls"));
  for (const [i, lesson] of lessons.entries()) {
    await startLesson(page, i + 1, stagesOf(lesson).length - 1);
    assert.ok((await page.isHidden("#next")) && (await page.isHidden("#error")));
  }
  await startLesson(page, 6, 5);
  assert.match(await text(page, "#caption"), /Yet 1 does not commit it/);
  assert.match(await text(page, "#events"), /1 does not commit entry 2 yet: .*\(section 5.4.2\)/);
  await page.press("#slider", "Home");
  await settle(page);
  assert.match(await text(page, "#caption"), /\(1\/8\)/);
  assert.deepEqual([errors, requests], [[], [page.url().split("#")[0]]]);

  writeFileSync(join(folder, "own.txt"), '# </script>\r\nstart 3 replicas\nput x="</script><img src=x>"');
  const own = await open(join(folder, "own.txt"));
  await click(own.page, "#next");
  assert.match(await text(own.page, "#logs"), /<img src=x>/);
  assert.deepEqual([own.errors, await own.page.locator("img").count()], [[], 0]);
});

test("the page keeps its text while the program is stopped", async (context) => {
  let own = await startPlayground("0", "../../test/drills/figure-7.txt");
  context.after(() => own.stop());
  const { page } = await openPage(browser, own.url, screen);
  await slideTo(page, (await slider(page))[1]);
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
    [post("Host: LOCALHOST"), / 200 /],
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
