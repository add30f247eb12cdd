// The decisions of Raft that explain a message, or a part of the run.

import { actorIndex, Kind } from "./records";
import type { Trace } from "./trace";

export interface Decision {
  row: number;
  text: string;
}

/** From a step of Raft to the one that receives its message: through the log store, two network actors and the network. */
const maxHops = 8;
const maxReceivers = 8;
/** A longer view has too many decisions to list. */
const maxRowsInView = 5_000;
const routine = /^\S+ (stores the entries|commits up to|follows|makes a read wait)/;

const isOn = (trace: Trace, row: number, actor: string) => trace.kind(row) === Kind.message && trace.actor(row) === actorIndex(actor);
const isUnderway = (trace: Trace, row: number) => trace.kind(row) === Kind.network || isOn(trace, row, "network");

async function decisionsIn(trace: Trace, rows: number[]): Promise<Decision[]> {
  const contents = await Promise.all(rows.map((row) => trace.contents(row)));
  return contents.flatMap(({ decisions }, i) => decisions.map((text) => ({ row: rows[i], text })));
}

/** The sender's step. If that has only sent what waited for the disk, it is the step that began the write. */
function sendingStep(trace: Trace, row: number): number[] {
  let step = trace.causes[row];
  for (let hops = 0; step >= 0 && hops < maxHops; ++hops, step = trace.causes[step]) {
    if (isOn(trace, step, "raft") && trace.row(step).from !== "log_store") return [step];
    if (!isUnderway(trace, step) && !isOn(trace, step, "raft") && !isOn(trace, step, "log_store")) break;
  }
  return [];
}

function receivingSteps(trace: Trace, row: number, hops = 0): number[] {
  if (!isUnderway(trace, row) || hops > maxHops) return hops > 0 && isOn(trace, row, "raft") ? [row] : [];
  return [...trace.effectsOf(row).subarray(0, maxReceivers)].flatMap((effect) => receivingSteps(trace, effect, hops + 1));
}

/** For any event of a message between replicas: why it was sent, and what its receiver has made of it. */
export async function reasonsOf(trace: Trace, row: number): Promise<{ sender: Decision[]; receiver: Decision[] }> {
  const isMessage = isUnderway(trace, row) || (isOn(trace, row, "raft") && trace.type(row) === "received");
  const [sender, receiver] = await Promise.all([sendingStep, receivingSteps].map((steps) => decisionsIn(trace, isMessage ? steps(trace, row) : [])));
  return { sender, receiver };
}

/** The decisions in a period, other than those of every write and read. */
export async function decisionsBetween(trace: Trace, from: number, to: number): Promise<Decision[]> {
  const [first, last] = [trace.rowAt(from) + 1, trace.rowAt(to)];
  const rows = last - first > maxRowsInView ? [] : Array.from({ length: last - first + 1 }, (_, i) => first + i);
  return (await decisionsIn(trace, rows.filter((row) => isOn(trace, row, "raft")))).filter(({ text }) => !routine.test(text));
}
