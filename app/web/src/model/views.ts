// The views that explain a run best. The viewer opens on the first one.

import { maxArrows } from "./arrows";
import type { AxisKind } from "./axis";
import { centred, electionSpan, leaderBookmark, withNeighbours, type Bookmark, type Range } from "./bookmarks";
import { isWrite, Outcome, type Operation } from "./operations";
import type { Sentence } from "./pack";
import type { Trace } from "./trace";
import { writeInQuestion } from "./values";

export interface NamedView extends Bookmark {
  /** The text of its button. `label` says what it shows. */
  name: string;
  /** The replicas whose actors it shows. */
  expanded: ReadonlySet<number>;
  /** By default, the one that suits the trace. */
  axis?: AxisKind;
}

/** Far below the limit for drawing, so that each arrow can be followed. */
const maxReadableArrows = 150;
const minSpan_ns = 2_000;

/** Most instructive first. Each has few enough messages to show them as arrows. */
export function bestViews(trace: Trace, violation: Bookmark | undefined): NamedView[] {
  const { failover, first } = wonElections(trace);
  const { culprit } = trace.operations;
  const write = trace.isForeign && culprit ? writeInQuestion(trace, culprit) : undefined;
  const views: [string, Bookmark | undefined][] = [
    ["Failure", violation],
    ["Finding", violation ? undefined : firstFinding(trace)],
    ["Failover", failover && withCampaigns(trace, failover)],
    ["First election", first],
    write ? ["The write", operationView(trace, write, "The write that the wrong reply is about")] : ["A write", typicalOperation(trace, isWrite)],
    ["A read", typicalOperation(trace, (op) => !isWrite(op) && op.kind !== "init")],
  ];
  // The messages of a single replica are between its actors. An operation passes through all actors of the one that replies.
  const expandedIn = (name: string, row: number) => new Set(trace.isForeign ? [] : trace.replicas.length === 1 ? [0] : name.startsWith("A ") && row >= 0 ? [trace.replica(row)] : []);
  const found = views.flatMap(([name, view]) => (view ? [{ ...view, name, expanded: expandedIn(name, view.row) }] : []));
  if (found.length === 0) found.push({ name: "Messages", expanded: expandedIn("Messages", -1), label: "The middle of the run", row: -1, time: middle(trace), range: [trace.first, trace.last] });
  // A violation is understood from what led to it, so it keeps as much of its range as can be drawn.
  const limitOf = (view: NamedView) => (view.name === "Failure" && !trace.isForeign ? maxArrows : maxReadableArrows);
  return found.map((view) => ({ ...view, range: readableRange(trace, view.time, view.range, limitOf(view)) }));
}

/** The end of the run, for the playground. It selects the last reply there, or else the last message of an actor. */
export function latestView(trace: Trace): NamedView {
  const rows = [...trace.begin.keys()].slice(-70);
  const row = rows.findLast((r) => trace.type(r) === "send_reply") ?? rows.findLast((r) => trace.actor(r) >= 0) ?? -1;
  const expanded = new Set(trace.replicas.length <= 3 || row < 0 ? trace.replicas.keys() : [trace.replica(row)]);
  return { name: "Latest", label: "", row, expanded, time: trace.last, range: [trace.begin[rows[0]], trace.last] };
}

/** Narrows a range towards `time` until its arrows can be followed. */
export function readableRange(trace: Trace, time: number, range: Range, limit = maxReadableArrows): Range {
  const margin = marginOf(trace);
  let [from, to] = [Math.max(range[0], trace.first - margin), Math.min(range[1], trace.last + margin)];
  while (to - from > minSpan_ns && trace.arrows.countIn(from, to) > limit) [from, to] = [time - (time - from) / 1.25, time + (to - time) / 1.25];
  return [from, to];
}

/** The time that can be shown before and after the run. */
export const marginOf = (trace: Trace) => Math.max((trace.last - trace.first) * 0.01, minSpan_ns);

function middle(trace: Trace): number {
  const { sent } = trace.arrows;
  return sent.length > 0 ? sent[sent.length >> 1] : (trace.first + trace.last) / 2;
}

function firstFinding(trace: Trace): Bookmark | undefined {
  const finding = trace.header.findings.find(({ row }) => row >= 0);
  return finding && sentenceBookmark(trace, finding, 20, 6);
}

/** The moment that a sentence tells of, with so many messages before and after it. */
export function sentenceBookmark(trace: Trace, { text, row, is_at_arrival }: Sentence, before: number, after: number): Bookmark {
  const { begin, end } = trace.row(row);
  const time = is_at_arrival && end > begin ? Math.ceil(end) : begin;
  return { time, row, label: text, range: withNeighbours(trace, [begin, time], before, after) };
}

/** Extends the view of an election to the campaigns that have failed just before it. They show why this one has won. */
function withCampaigns(trace: Trace, election: Bookmark): Bookmark {
  const bands = trace.states.bands.flat().filter((band) => band.from < election.time);
  const previous = trace.leaders.periods.findLast((period) => period.from < election.time)?.from ?? -Infinity;
  const [from, to] = election.range;
  const starts = bands.filter((band) => band.role.endsWith("candidate") && band.from > previous).map((band) => band.from - trace.arrows.medianLatency);
  return { ...election, range: [Math.min(from, ...starts.filter((start) => trace.arrows.countIn(start, to) <= maxReadableArrows)), to] };
}

/** The first election of the run, and the first one that replaces a leader, preferably after a fault. */
function wonElections(trace: Trace): { first?: Bookmark; failover?: Bookmark } {
  const [first, ...later] = trace.leaders.periods;
  const failover = later.find(({ from }) => trace.faults.some((fault) => fault.from < from)) ?? later[0];
  // A recording of a running cluster begins with a leader whose election it does not contain.
  return { first: first?.isFromBeforeTrace === false ? leaderBookmark(trace, first) : undefined, failover: failover && leaderBookmark(trace, failover) };
}

/** The successful operation with the median latency. */
function typicalOperation(trace: Trace, isWanted: (op: Operation) => boolean): Bookmark | undefined {
  const latency = (op: Operation) => op.done - op.call;
  const all = trace.operations.completed.filter((op) => op.outcome === Outcome.ok && isWanted(op)).sort((a, b) => latency(a) - latency(b));
  const op = all.at(all.length >> 1);
  return op && operationView(trace, op, `A typical ${op.kind}, from the request to the reply`);
}

function operationView(trace: Trace, op: Operation, label: string): Bookmark {
  const done = op.done === Infinity ? op.call : op.done;
  const row = op.attempts.at(-1)?.row ?? -1;
  // A foreign replica may replicate a write after it has replied.
  const range = trace.isForeign ? withNeighbours(trace, [op.call, done], 2, 14) : centred((op.call + done) / 2, 1.5 * (done - op.call) || electionSpan(trace));
  return { time: row >= 0 ? trace.begin[row] : done, row, label, range, request: op };
}
