// Navigation targets: elections and failures.

import type { Fault } from "./faults";
import { Outcome } from "./operations";
import type { Trace } from "./trace";

export interface Bookmark {
  time: number;
  row: number;
  label: string;
  /** The width of the time range to show, in nanoseconds. */
  span: number;
}

export interface Election extends Bookmark {
  isWon: boolean;
  /** Whether the trace shows the replica before it had this role. */
  hasCampaign: boolean;
}

/** Scales the time range with the network latency. */
function spanFor(trace: Trace, min_ns: number, messages: number): number {
  return Math.max(min_ns, messages * trace.arrows.medianLatency);
}
export const electionSpan = (trace: Trace) => spanFor(trace, 1e6, 25);
export const failureSpan = (trace: Trace) => spanFor(trace, 2e7, 50);

/** One bookmark per elected leader, and one per candidate in a term without a leader. */
export function elections(trace: Trace): Election[] {
  const all: Election[] = [];
  const won = new Set<number>();
  trace.states.bands.forEach((bands, replica) => {
    for (const [n, b] of bands.entries())
      if (b.role === "leader") {
        won.add(b.term);
        all.push({ time: b.from, row: -1, label: `${trace.replicas[replica]} is leader at term ${b.term}`, span: electionSpan(trace), isWon: true, hasCampaign: n > 0 && bands[n - 1].role !== "unknown" });
      }
  });
  trace.states.bands.forEach((bands, replica) => {
    for (const b of bands)
      if (b.role === "candidate" && !won.has(b.term))
        all.push({ time: b.from, row: -1, label: `${trace.replicas[replica]} failed election at term ${b.term}`, span: electionSpan(trace), isWon: false, hasCampaign: true });
  });
  return all.sort((a, b) => a.time - b.time);
}

export function faultLabel(trace: Trace, fault: Fault): string {
  const isNamed = fault.kind === "partition" || fault.kind === "other"; // the label names the replicas
  return isNamed ? fault.label : `${fault.replicas.map((r) => trace.replicas[r]).join(" ")} ${fault.label}`;
}

/** Crashes, pauses and partitions, and requests that failed or got no reply. */
export function failures(trace: Trace): Bookmark[] {
  const all: Bookmark[] = trace.faults
    .filter((s) => s.kind !== "other")
    .map((s) => ({ time: s.from, row: s.row, label: faultLabel(trace, s), span: failureSpan(trace) }));
  for (const op of trace.operations.all)
    if (op.outcome === Outcome.unanswered || op.outcome === Outcome.failed) {
      const outcome = op.outcome === Outcome.failed ? "failed" : "got no reply";
      all.push({ time: op.call, row: op.attempts[0]?.row ?? -1, label: `${op.kind} ${op.mids.at(-1)} from ${op.client} ${outcome}`, span: failureSpan(trace) });
    }
  return all.sort((a, b) => a.time - b.time);
}
