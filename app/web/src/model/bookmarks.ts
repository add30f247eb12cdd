// Navigation targets: elections, faults, and requests that have not succeeded.

import type { Fault } from "./faults";
import type { LeaderPeriod } from "./leaders";
import { Outcome, type Operation } from "./operations";
import { lowerBound, upperBound } from "./sorted";
import type { Trace } from "./trace";

export type Range = [from: number, to: number];

export interface Bookmark {
  time: number;
  row: number;
  label: string;
  /** The times to show. */
  range: Range;
  /** The request that it is about. Its row may have others. */
  request?: Operation;
}

/** Scales the time range with the network latency. */
function spanFor(trace: Trace, min_ns: number, messages: number): number {
  return Math.max(min_ns, messages * trace.arrows.medianLatency);
}
export const electionSpan = (trace: Trace) => spanFor(trace, 1e6, 25);
const faultSpan = (trace: Trace) => spanFor(trace, 2e7, 50);

export const centred = (time: number, span: number): Range => [time - span / 2, time + span / 2];

/** Widens a range by some messages on either side. */
export function withNeighbours(trace: Trace, [from, to]: Range, before: number, after: number): Range {
  const { sent } = trace.arrows;
  return [sent[lowerBound(sent, from) - before] ?? -Infinity, sent[upperBound(sent, to) + after] ?? Infinity];
}

/** A foreign replica may take any time for a step of its protocol, so its ranges are measured in messages. */
function around(trace: Trace, time: number, span: number): Range {
  return trace.isForeign ? withNeighbours(trace, [time, time], 20, 16) : centred(time, span);
}

/** Like `around`, but it shows a whole period, which may be far longer than the usual span. */
function covering(trace: Trace, from: number, to: number): Range {
  const span = Math.max(faultSpan(trace), (to - from) / 5);
  return [around(trace, from, span)[0], around(trace, to, span)[1]];
}

export function leaderBookmark(trace: Trace, { replica, term, from, reason }: LeaderPeriod): Bookmark {
  const label = `${trace.replicas[replica]} ${trace.isForeign ? "claims to lead" : "is leader"}${term > 0 ? ` at term ${term}` : ""}${reason && `: ${reason}`}`;
  // The votes precede the new leader, and a crowd of waiting clients follows it.
  const range = trace.isForeign ? around(trace, from, 0) : centred(from - electionSpan(trace) / 5, electionSpan(trace) / 2);
  return { time: from, row: -1, label, range };
}

/** One bookmark per elected leader, and one per candidate in a term without a leader. */
export function elections(trace: Trace): Bookmark[] {
  const all = trace.leaders.periods.map((period) => leaderBookmark(trace, period));
  const won = new Set(trace.leaders.periods.map(({ term }) => term));
  trace.states.bands.forEach((bands, replica) => {
    for (const b of bands)
      if (b.role === "candidate" && !b.paused && !won.has(b.term))
        all.push({ time: b.from, row: -1, label: `${trace.replicas[replica]} failed election at term ${b.term}`, range: centred(b.from, electionSpan(trace)) });
  });
  return all.sort((a, b) => a.time - b.time);
}

export function faultLabel(trace: Trace, fault: Fault): string {
  const isNamed = fault.kind === "partition" || fault.kind === "other"; // the label names the replicas
  return isNamed ? fault.label : `${fault.replicas.map((r) => trace.replicas[r]).join(" ")} ${fault.label}`;
}

export function faults(trace: Trace): Bookmark[] {
  return trace.faults.map((s) => ({ time: s.from, row: s.row, label: faultLabel(trace, s), range: covering(trace, Math.min(s.earliest, s.from), s.from) }));
}

function requestBookmark(trace: Trace, op: Operation): Bookmark {
  const range = covering(trace, op.call, op.done === Infinity ? op.call : op.done);
  return { time: op.call, row: trace.operations.firstRowOf(op), label: `${op.kind} ${op.mids.at(-1)} from ${op.client}`, request: op, range };
}

/** The requests that are known to have got no reply. */
export function unanswered(trace: Trace): Bookmark[] {
  return trace.operations.all.filter((op) => op.outcome === Outcome.unanswered && !op.isReplyUntraced).map((op) => requestBookmark(trace, op));
}

/** The retries of a user's actors that have led to a second entry. Each shows the whole path of its client. */
export function committedTwice(trace: Trace): Bookmark[] {
  return trace.actorPaths.duplicates.map(({ row, text }) => {
    const path = trace.actorPaths.find(row)!;
    return { time: trace.begin[row], row, label: text, range: [trace.begin[path[0].row], trace.begin[path.at(-1)!.row]] };
  });
}

/** The requests whose last reply is an error, such as a node's timeout. */
export function failed(trace: Trace): Bookmark[] {
  return trace.operations.all.filter((op) => op.outcome === Outcome.failed).map((op) => requestBookmark(trace, op));
}
