import assert from "node:assert/strict";
import { test } from "node:test";
import { DeliveryOutcome } from "../src/model/arrows";
import { clientRows, maxRows } from "../src/model/client_rows";
import { causalCone } from "../src/model/causal_cone";
import { eventAxis } from "../src/model/axis";
import { indentJson } from "../src/format";
import { Log } from "../src/model/logs";
import { elections } from "../src/model/bookmarks";
import type { Operation } from "../src/model/operations";
import { parseQuery, search } from "../src/model/query";
import { histogram, lowerBound, upperBound } from "../src/model/sorted";
import { Kind } from "../src/model/records";
import type { Trace } from "../src/model/trace";
import { fromFragment, toFragment } from "../src/view";
import { buildTrace } from "./trace_builder";

const ms = 1e6;
const terms = (log: Log) => Array.from({ length: log.last }, (_, i) => log.termOf(i + 1));

test("lowerBound and upperBound delimit the equal values", () => {
  const values = [1, 3, 3, 5];
  assert.deepEqual([0, 1, 3, 4, 6].map((v) => lowerBound(values, v)), [0, 0, 1, 3, 4]);
  assert.deepEqual([0, 1, 3, 4, 6].map((v) => upperBound(values, v)), [0, 1, 3, 3, 4]);
});

test("histogram counts each time in exactly one bin, and none outside", () => {
  assert.deepEqual([...histogram([0, 1, 2, 2.5, 9, 10, 11], 0, 10, 5)], [2, 2, 0, 0, 1]);
});

test("overwriting a log entry discards the entries after it", () => {
  const log = new Log();
  log.append(1, 3, 1);
  log.append(4, 2, 2);
  assert.deepEqual(terms(log), [1, 1, 1, 2, 2]);
  log.append(3, 1, 3);
  assert.deepEqual(terms(log), [1, 1, 3]);
  log.truncate(1);
  assert.deepEqual(terms(log), [1]);
  log.append(2, 3, 4);
  log.append(2, 1, 3);
  log.append(3, 1, 4);
  log.append(2, 1, 4);
  assert.deepEqual(terms(log), [1, 4]);
});

test("a snapshot replaces the entries up to its index", () => {
  const log = new Log();
  log.append(1, 4, 1);
  log.compact(2);
  assert.deepEqual([log.snapshot, log.last, ...terms(log)], [2, 4, 0, 0, 1, 1]);
  log.compact(9);
  log.append(10, 1, 4);
  assert.deepEqual([log.last, log.termOf(9), log.termOf(10)], [10, 0, 4]);
});

const operation = (client: string, call: number, done: number) => ({ client, call, done }) as Operation;

test("clients get one row each up to the limit, and share rows beyond it", () => {
  const few = [operation("a", 1, 5), operation("b", 2, 3), operation("a", 6, 7)];
  assert.deepEqual([...clientRows(few)], [["a", [few[0], few[2]]], ["b", [few[1]]]]);
  const twoAtATime = Array.from({ length: 1000 }, (_, i) => operation(`c${i}`, i, i + 2));
  const rows = clientRows(twoAtATime);
  assert.deepEqual([...rows.keys()], ["clients 1", "clients 2"]);
  assert.deepEqual([...rows.values()].map((list) => list.length), [500, 500]);
  const allAtOnce = Array.from({ length: 1000 }, (_, i) => operation(`c${i}`, i, i % 2 ? Infinity : 5000));
  assert.equal(clientRows(allAtOnce).size, maxRows);
});

test("the state at a row reflects the latest change, and a restart resets it", async () => {
  const note = (at: number, type: string) => ({ at, kind: Kind.note, replica: "0000", type });
  const state = (at: number, role: string, term: number) => ({ at, replica: "0000", to: "raft", type: "raft_tick", state: { role, term, lease: 50 * ms } });
  const trace = await buildTrace([
    note(0, "start"), state(1 * ms, "follower", 1), state(2 * ms, "leader", 2),
    { at: 3 * ms, replica: "0000", to: "router", type: "committed", applied: 7 },
    note(4 * ms, "crash"), note(6 * ms, "start"), state(7 * ms, "follower", 2),
  ]);
  const at = (row: number) => {
    const { role, term, applied } = trace.states.at(0, row);
    return [role, term, applied];
  };
  assert.deepEqual(at(0), ["unknown", 0, 0]);
  assert.deepEqual(at(1), ["follower", 1, 0]);
  assert.deepEqual(at(3), ["leader", 2, 7]);
  assert.deepEqual(at(4), ["down", 2, 7]);
  assert.equal(trace.states.at(0, 4).leaseUntil, 0);
  assert.deepEqual(at(5), ["unknown", 0, 0], "the state is unknown after a restart");
  assert.deepEqual(at(6), ["follower", 2, 0]);
  const bands = trace.states.bands[0].map((b) => [b.role, b.term, b.from / ms, b.to / ms]);
  assert.deepEqual(bands, [["unknown", 0, 0, 1], ["follower", 1, 1, 2], ["leader", 2, 2, 4], ["down", 2, 4, 6], ["unknown", 0, 6, 7]]);
});

test("the log at a row does not depend on the direction of the cursor", async () => {
  const write = (at: number, log: [number, number, number, number][]) => ({ at, replica: "0001", to: "log_store", type: "write", log });
  const trace = await buildTrace([write(1, [[0, 1, 2, 1]]), write(2, [[0, 3, 1, 2]]), write(3, [[1, 1, 0, 0], [0, 2, 1, 3]])]);
  const forward = [0, 1, 2].map((row) => terms(trace.logs.at(1, row)));
  const backward = [2, 1, 0].map((row) => terms(trace.logs.at(1, row))).reverse();
  assert.deepEqual(forward, [[1, 1], [1, 1, 2], [1, 3]]);
  assert.deepEqual(backward, forward);
});

const network = (at: number, from: string, to: string, outcome: string, cause?: number) => ({ at, kind: Kind.network, from, to, outcome, cause, type: "append_request" });
const datagram = (at: number, replica: string, cause: number) => ({ at, replica, from: "transport", to: "network", type: "datagram", cause });
const outcomes = (trace: Trace) => Array.from(trace.arrows.outcomes, (f) => DeliveryOutcome[f]);

test("arrows distinguish lost, duplicated, undeliverable and in-flight messages", async () => {
  const trace = await buildTrace([
    network(0, "0000", "0001", "sent"), network(1, "0000", "0001", "lost"), network(2, "0000", "0002", "duplicated"),
    network(3, "0000", "0001", "sent"), network(4, "0000", "0002", "sent"), network(5, "0000", "0002", "partitioned"),
    datagram(6, "0001", 0), datagram(7, "0002", 2), datagram(8, "0002", 2), network(9, "0000", "0001", "dead", 3),
  ]);
  assert.deepEqual(outcomes(trace), ["arrived", "lost", "duplicated", "duplicated", "dead", "inFlight", "lost"]);
  assert.deepEqual([...trace.arrows.lostTimes], [1, 3, 5]);
});

test("a message is late if it is reordered or much slower than the median", async () => {
  const rows = [network(0, "0000", "0001", "sent"), network(10, "0000", "0001", "sent"), datagram(20, "0001", 1), datagram(21, "0001", 0)];
  assert.deepEqual(outcomes(await buildTrace(rows)), ["late", "arrived"]);
  const steady = Array.from({ length: 4 }, (_, i) => [network(i * 100, "0000", "0001", "sent"), datagram(i * 100 + 10, "0001", 2 * i)]).flat();
  const slow = [...steady, network(400, "0000", "0002", "sent"), datagram(450, "0002", 8)];
  assert.deepEqual(outcomes(await buildTrace(slow)), ["arrived", "arrived", "arrived", "arrived", "late"]);
});

test("between real processes, an arrow connects sender and receiver directly", async () => {
  const outbound = { at: 1, replica: "0000", to: "network", type: "outbound", inner: "vote_request" };
  const trace = await buildTrace([outbound, network(2, "0000", "0001", "sent"), datagram(3, "0001", 0)]);
  assert.equal(trace.arrows.count, 1, "the simulator's network record adds no second arrow");
  const { from, to, sent, arrived, type } = trace.arrows.at(0);
  assert.deepEqual([from, to, sent, arrived, type], ["0000", "0001", 1, 3, "vote_request"]);
});

test("a range query finds overlapping arrows of any duration", async () => {
  const quick = Array.from({ length: 300 }, (_, i) => [network(i * 10, "0000", "0001", "sent"), datagram(i * 10 + 1, "0001", 2 * i + 1)]).flat();
  const trace = await buildTrace([network(0, "0000", "0002", "sent"), ...quick, datagram(5000, "0002", 0)]);
  const found = [...trace.arrows.within(2000, 2005)].map((i) => trace.arrows.at(i).to);
  assert.deepEqual(found.sort(), ["0001", "0002"]);
});

test("a causal cone contains all causes, and the effects up to the next timer", async () => {
  const m = (cause?: number, from = "raft") => ({ at: 1, replica: "0000", from, to: "raft", type: "x", cause });
  //                       0    1     2     3             4     5     6 (other branch)
  const trace = await buildTrace([m(), m(0), m(1), m(2, "timer"), m(2), m(3), m(0)]);
  const cone = causalCone(trace, 1);
  assert.deepEqual(cone.causes, [0, 1]);
  assert.deepEqual(cone.effects, [2, 4]);
  assert.deepEqual([0, 1, 2, 3, 4, 5, 6].map((row) => cone.has(row)), [true, true, true, false, true, false, false]);
});

test("partitions, crashes, pauses and chaos faults become intervals", async () => {
  const note = (at: number, type: string, note: string, replica?: string) => ({ at, kind: Kind.note, type, note, replica });
  const trace = await buildTrace([
    note(1, "fault", "part_hard 0000 0002"), note(2, "crash", "", "0001"), note(3, "fault", "part_end"),
    note(4, "start", "", "0001"), note(5, "pause", "", "0002"), note(6, "fault", "f3 at 0.2 s for 0.1 s: partition 0001"),
    note(7, "fault", "f4 at 0.2 s for 0.1 s: drop 6.5 % on links from 0000"), note(8, "resume", "", "0002"),
    note(9, "fault", "f3 ends"), note(10, "fault", "leader is 0000, according to 0000"), note(11, "end", ""),
  ], { pauses: [[2, 4, 7]] });
  const all = trace.faults.map((s) => [s.kind, s.from, s.to, s.replicas.join()]);
  assert.deepEqual(all, [
    ["partition", 1, 3, "1"], ["kill", 2, 4, "1"], ["pause", 5, 8, "2"], ["partition", 6, 9, "1"], ["other", 7, 11, "0"],
  ]);
  assert.equal(trace.faults[0].label, "partition: 0001 cut off from 0000 0002");
});

test("faults of the links last until they end, or until all faults end", async () => {
  const texts = ["loss 0.1", "delay 0.3", "loss ends", "part_leader 0000 0001", "all faults end; killed replicas stay down", "leader is 0000"];
  const trace = await buildTrace(texts.map((note, at) => ({ at, kind: Kind.note, type: "fault", note })));
  assert.deepEqual(trace.faults.map((s) => [s.kind, s.from, s.to]), [["other", 0, 2], ["other", 1, 4], ["partition", 3, 4]]);
});

test("crashes of real processes are derived from the simulator's notes", async () => {
  const trace = await buildTrace([
    { at: 1, replica: "0001", to: "raft", type: "start", state: { role: "leader", term: 1 } },
    { at: 2, kind: Kind.note, type: "fault", note: "kill_leader 0001" }, { at: 3, kind: Kind.note, type: "end", note: "" },
  ]);
  assert.deepEqual(trace.faults.map((s) => [s.kind, s.from, s.to, s.replicas.join()]), [["kill", 2, 3, "1"]]);
  assert.equal(trace.states.at(1, 1).role, "down");
});

test("election bookmarks include won and failed elections", async () => {
  const state = (at: number, replica: string, role: string, term: number) => ({ at, replica, to: "raft", type: "raft_tick", state: { role, term } });
  const trace = await buildTrace([
    state(1, "0000", "follower", 0), state(2, "0000", "candidate", 1), state(3, "0000", "candidate", 2), state(4, "0000", "leader", 2), state(5, "0001", "follower", 2),
  ], { leaders: [[0, 2, 3, -1]] });
  assert.deepEqual(elections(trace).map((m) => [m.time, m.label]), [[2, "0000 failed election at term 1"], [4, "0000 is leader at term 2"]]);
});

test("a query combines words and fields, and takes an unknown field for a word", async () => {
  assert.deepEqual(parseQuery(" type:vote_request term:3 Lost "), { words: ["Lost"], type: "vote_request", term: "3" });
  assert.deepEqual(parseQuery("user:1 key:user:2"), { words: ["user:1"], key: "user:2" });
  const trace = await buildTrace([
    { at: 1, replica: "0000", to: "raft", type: "received", inner: "vote_request" }, network(2, "0000", "0001", "lost"), { at: 3, replica: "0001", to: "raft", type: "raft_tick" },
  ]);
  const rowsFor = async (text: string) => {
    const rows: number[] = [];
    for await (const found of search(trace, parseQuery(text))) rows.push(...found.rows);
    return rows;
  };
  assert.deepEqual(await rowsFor("type:vote_request"), [0]);
  assert.deepEqual(await rowsFor("replica:0001"), [1, 2]);
  assert.deepEqual(await rowsFor("outcome:lost 0001"), [1]);
  assert.deepEqual(await rowsFor("raft_tick replica:0000"), []);
});

test("the axis by order gives each event one step, also within an instant", async () => {
  const trace = await buildTrace([5, 5, 5, 6, 900 * ms].map((at) => ({ at, replica: "0000", to: "raft", type: "x" })));
  const axis = eventAxis(trace, [-1000, 1000 * ms]);
  const positions = [...trace.begin].map(axis.position);
  assert.deepEqual(positions.map((p) => p - positions[0]), [0, 1, 2, 3, 4]);
  assert.deepEqual(positions.map((p) => trace.rowAt(axis.time(p))), [0, 1, 2, 3, 4]);
  assert.equal(trace.rowAt(5), 2, "a whole time follows all events of its instant");
});

test("JSON is indented even if it is truncated, and its strings and numbers are kept", () => {
  assert.equal(indentJson('{"a": 12345678901234567890, "b":{},"c":["x,\\"{", "cut, o'), '{\n  "a": 12345678901234567890,\n  "b": {},\n  "c": [\n    "x,\\"{",\n    "cut, o');
  assert.ok(indentJson("[".repeat(2000)).length < 60_000);
});

test("a view round-trips through the URL fragment", () => {
  const view = { axis: "events" as const, from: 1.5e9, to: 2.25e9, cursor: 2e9 + 123, selected: 4, request: 7, expanded: new Set([2, 0]), query: "term:3 a&b" };
  const restored = fromFragment(toFragment(view, (row) => row + 100), (id) => id - 100);
  assert.deepEqual(restored, { ...view, expanded: new Set([0, 2]) });
  assert.deepEqual(fromFragment("#from=x&to=3", () => -1), { selected: -1, request: -1, expanded: new Set(), query: "" }, "invalid parameters are ignored");
});
