// Where to look at a failed run.

import { electionSpan, centred, withNeighbours, type Bookmark } from "./bookmarks";
import { Outcome } from "./operations";
import type { Trace } from "./trace";

/** The moment that shows the first violation. Undefined if the run has none. */
export function firstViolation(trace: Trace): Bookmark | undefined {
  const { state, summary, rows } = trace.header.verdict;
  const label = trace.withNames(summary);
  if (state !== "violation") return undefined;
  const { culprit } = trace.operations;
  const row = rows.at(-1) ?? culprit?.attempts.at(-1)?.row ?? -1;
  const time = row >= 0 ? trace.begin[row] : trace.last;
  const path = row >= 0 ? trace.actorPaths.find(row, trace.operations.findByRow(row)) : undefined;
  if (path) return { time, row, label, range: [Math.min(time, trace.begin[path[0].row]), time] };
  if (!trace.isForeign) {
    const latency = culprit && culprit.done !== Infinity ? culprit.done - culprit.call : 0;
    return { time, row, label, range: centred(time, Math.max(electionSpan(trace), 4 * latency)) };
  }
  const stalled = label.startsWith("no progress") ? firstStalledRequest(trace, time) : undefined;
  if (stalled !== undefined) {
    const sent = trace.begin[stalled];
    return { time: sent, row: stalled, label, range: withNeighbours(trace, [sent, sent], 4, 36) };
  }
  const last = label.startsWith("hang") && trace.replica(row) >= 0 ? lastMessageOf(trace, trace.replica(row), time) : time;
  return { time, row, label, range: withNeighbours(trace, [culprit?.call ?? last, time], 20, 2) };
}

/** The row of the first request after the last write or read that succeeded. */
function firstStalledRequest(trace: Trace, time: number): number | undefined {
  const before = trace.operations.all.filter((op) => op.call <= time && op.kind !== "init");
  const stalled = before[before.findLastIndex((op) => op.outcome === Outcome.ok) + 1] ?? before.findLast((op) => op.outcome !== Outcome.ok);
  return stalled?.attempts[0]?.row;
}

/** When the replica last sent a message before this time. A hang is noticed only later. */
function lastMessageOf(trace: Trace, replica: number, time: number): number {
  return trace.tracks[replica][0].times.findLast((sent) => sent <= time) ?? time;
}
