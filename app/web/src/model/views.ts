// The views that explain a run best. The viewer opens on the first one.

import { maxArrows } from "./arrows";
import { elections, electionSpan, faultLabel, type Bookmark } from "./bookmarks";
import { Outcome, type Operation } from "./operations";
import type { Trace } from "./trace";

export interface NamedView extends Bookmark {
  /** The text of its button. `label` says what it shows. */
  name: string;
}

/** Far below the limit for drawing, so that each arrow can be followed. */
const maxReadableArrows = 150;
const minSpan_ns = 2_000;

/** Most instructive first. Each has few enough messages to show them as arrows. */
export function bestViews(trace: Trace, violation: Bookmark | undefined): NamedView[] {
  const { failover, first } = wonElections(trace);
  const views: [string, Bookmark | undefined][] = [
    ["Violation", violation],
    ["Failover", failover],
    ["First election", first],
    ["A write", typicalOperation(trace, isWrite)],
    ["A read", typicalOperation(trace, (op) => !isWrite(op))],
  ];
  const found = views.flatMap(([name, view]) => (view ? [{ ...view, name }] : []));
  if (found.length === 0) found.push({ name: "Messages", label: "The middle of the run", row: -1, time: middle(trace), span: trace.last - trace.first });
  // A violation is understood from what led to it, so it keeps as much of its range as can be drawn.
  return found.map((view) => ({ ...view, span: readableSpan(trace, view.time, view.span, view.name === "Violation" ? maxArrows : maxReadableArrows) }));
}

/** The largest fraction of `span` around `time` in which arrows can be followed. */
export function readableSpan(trace: Trace, time: number, span: number, limit = maxReadableArrows): number {
  const count = () => {
    const from = Math.max(trace.first, Math.min(time - span / 2, trace.last - span)); // the view ends where the run does
    return trace.arrows.countIn(from, from + span);
  };
  while (span > minSpan_ns && count() > limit) span /= 1.25;
  return span;
}

function middle(trace: Trace): number {
  const { sent } = trace.arrows;
  return sent.length > 0 ? sent[sent.length >> 1] : (trace.first + trace.last) / 2;
}

/** The first election of the run, and the first one that replaces a leader, preferably after a fault. */
function wonElections(trace: Trace): { first?: Bookmark; failover?: Bookmark } {
  // A recording of a running cluster begins with a leader whose election it does not contain.
  const won = elections(trace).filter((e) => e.isWon);
  const recorded = won.filter((e) => e.hasCampaign);
  const first = recorded[0] === won[0] ? recorded[0] : undefined;
  const faultBefore = (time: number) => trace.faults.findLast((fault) => fault.from < time);
  const later = recorded.filter((e) => e !== first);
  const failover = later.find((e) => faultBefore(e.time)) ?? later[0];
  const fault = failover && faultBefore(failover.time);
  return { first, failover: fault ? { ...failover, label: `${failover.label} (last fault: ${faultLabel(trace, fault)})` } : failover };
}

/** A trace of only the network has no log indexes, but then SET is the only write. */
function isWrite(op: Operation): boolean {
  return op.index > 0 || op.kind === "SET";
}

/** The successful operation with the median latency. */
function typicalOperation(trace: Trace, isWanted: (op: Operation) => boolean): Bookmark | undefined {
  const latency = (op: Operation) => op.done - op.call;
  const all = trace.operations.completed.filter((op) => op.outcome === Outcome.ok && isWanted(op)).sort((a, b) => latency(a) - latency(b));
  const op = all.at(all.length >> 1);
  if (!op) return undefined;
  const span = 2 * latency(op) || electionSpan(trace);
  return { time: (op.call + op.done) / 2, row: op.attempts.at(-1)?.row ?? -1, label: `A typical ${op.kind}, from the request to the reply`, span };
}
