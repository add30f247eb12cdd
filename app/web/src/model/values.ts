// Follows the value of a write through the messages of foreign replicas.

import { isDropped, type Arrow } from "./arrows";
import { isWrite, Outcome, type Operation } from "./operations";
import type { Trace } from "./trace";

/** An interval in which a process has received the value. It may not have kept it. */
export interface Receipt {
  replica: number;
  /** The message that brought the value. */
  row: number;
  from: number;
  to: number;
}

export interface FollowedValue {
  write: Operation;
  /** The write's request, and the messages that first bring its value to a replica or fail to. */
  carriers: Arrow[];
  receipts: Receipt[];
}

export function followValue(trace: Trace, write: Operation): FollowedValue {
  const values = trace.int32Column("carried_value");
  const rows = trace.int32Column("carried_row").filter((_, i) => trace.text(values[i]) === write.value);
  const carriers = [...write.attempts.slice(0, 1).map((attempt) => attempt.row), ...rows].flatMap((row) => trace.arrows.findByRow(row) ?? []);
  const receipts: Receipt[] = [];
  for (const arrow of carriers.filter((a) => !isDropped(a.outcome))) {
    const replica = trace.replicas.indexOf(arrow.to);
    const to = trace.faults.find((f) => f.kind === "kill" && f.replicas[0] === replica && f.from >= arrow.arrived)?.from ?? trace.last;
    if (replica >= 0 && !receipts.some((r) => r.replica === replica && r.to === to)) receipts.push({ replica, row: arrow.row, from: arrow.arrived, to });
  }
  return { write, carriers, receipts };
}

/** The write that a wrong reply should have seen: one that the explanation names, or else the last one to its key that
 * was acknowledged before the call. */
export function writeInQuestion(trace: Trace, wrong: Operation): Operation | undefined {
  if (isWrite(wrong) && trace.header.verdict.summary.startsWith("broken rule")) return wrong;
  const isMissed = (op: Operation | undefined) => op !== undefined && op !== wrong && isWrite(op) && op.key === wrong.key && op.value !== wrong.result;
  const named = trace.header.facts.concat(trace.header.findings).filter(({ row }) => row >= 0).map(({ row }) => trace.operations.findByRow(row));
  return named.find(isMissed) ?? trace.operations.completed.findLast((op) => isMissed(op) && op.outcome === Outcome.ok && op.done <= wrong.call && !op.result);
}
