// Finds requests for the user: the slowest ones, and those that an event carries.

import { centred, electionSpan } from "./bookmarks";
import { Outcome, type Operation } from "./operations";
import type { Trace } from "./trace";
import { jsonString } from "./typed_values";
import type { NamedView } from "./views";

const listedSlowest = 10;
const requestId = new RegExp(`"client":(${jsonString}),"MID":(${jsonString})`, "g");

export const latencyOf = (op: Operation) => op.done - op.call;

/** The successful requests with the longest latencies, from the longest. */
export function slowestRequests(trace: Trace): Operation[] {
  const successful = trace.operations.completed.filter((op) => op.outcome === Outcome.ok && op.kind !== "init");
  return successful.sort((a, b) => latencyOf(b) - latencyOf(a)).slice(0, listedSlowest);
}

/** Shows a request from its call to its reply. The axis is by time, because the other one would hide a wait. */
export function slowView(trace: Trace, op: Operation): NamedView {
  const row = op.attempts.at(-1)?.row ?? trace.rowAt(op.done);
  const range = centred((op.call + op.done) / 2, 1.2 * Math.round(latencyOf(op)) || electionSpan(trace));
  return { name: "Slowest", label: "The slowest request, from its call to its reply", time: trace.begin[row], row, range, request: op, axis: "time", expanded: new Set() };
}

/** The requests that an event is about. A batch has several.
 * @param content  of that event */
export function requestsIn(trace: Trace, row: number, content: string): Operation[] {
  const named = [...content.matchAll(requestId)].map(([, client, mid]) => trace.operations.find(JSON.parse(client), JSON.parse(mid)));
  return [...new Set([...trace.operations.allInRow(row), ...named])].filter((op) => op !== undefined);
}
