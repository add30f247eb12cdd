// The part of the details panel that describes a client's request.

import { commandOf, minLoop, Outcome, Step, type Operation } from "../model/operations";
import { latencyOf } from "../model/requests";
import type { Trace } from "../model/trace";
import { abbreviate, formatDuration, formatTime, shortNames } from "../format";
import { definitionList, element, linkList } from "./dom";

const maxListed = 12;
/** Shown before the result. */
const outcomeLabels: Record<Outcome, string> = { [Outcome.unanswered]: "no reply", [Outcome.ok]: "", [Outcome.failed]: "failed" };

const redirectsOf = (op: Operation) => op.attempts.filter((a) => a.step === Step.redirected).length;

function outcomeLabel(op: Operation): string {
  if (op.isReplyUntraced) return "not in the trace, which is incomplete";
  return op.outcome === Outcome.unanswered && redirectsOf(op) >= op.sendCount ? "only a redirect, which the client has not followed" : outcomeLabels[op.outcome];
}

export function describeRequest(trace: Trace, op: Operation | undefined): HTMLElement[] {
  if (!op) return [];
  const fields: [string, string][] = [["command", commandOf(op)], ["client", op.client]];
  if (op.value) fields.push(["value", op.value]);
  if (op.expected) fields.push(["expected", op.expected]);
  fields.push(["reply", [outcomeLabel(op), op.result].filter(Boolean).join(": ") || "ok, no value"]);
  const mids = op.mids.length > 3 ? [op.mids[0], "…", op.mids.at(-1)] : op.mids;
  fields.push([mids.length > 1 ? "MIDs" : "MID", mids.join(", ")]);
  if (op.outcome !== Outcome.unanswered) fields.push(["latency", op.isTimed ? formatDuration(latencyOf(op)) : "unknown: the trace has only its reply"]);
  if (op.longestDelay.text) fields.push(["longest part", `${formatDuration(op.longestDelay.time)}: ${op.longestDelay.text}`]);
  if (!Number.isNaN(op.linearizationTime)) fields.push(["linearized at", `${formatTime(op.linearizationTime)}${op.index > 0 ? `, entry ${op.index}` : ""}`]);
  if (trace.isForeign && op.mids.length >= minLoop) fields.push(["attempts", `${op.sendCount}; only the first and the last two are drawn`]);
  else if (op.sendCount > 1) fields.push(["attempts", `${op.sendCount}, ${redirectsOf(op)} redirected`]);
  const title = op.highlight === 2 ? `Operation: ${trace.isForeign ? "wrong reply" : "not linearizable"}` : op.highlight === 1 ? "Operation: part of the counterexample" : "Operation";
  return [element("h3", op.highlight > 0 ? "error" : "", title), definitionList(fields)];
}

/** Lists some requests around the chosen one, each with its latency. */
export function requestList(trace: Trace, title: string, requests: Operation[], chosen: Operation | undefined, choose: (op: Operation) => void): HTMLElement[] {
  const first = Math.max(0, Math.min(requests.length - maxListed, requests.indexOf(chosen!) - maxListed / 2));
  const names = shortNames(trace.clients, 12);
  const list = linkList(requests.slice(first, first + maxListed).map((op) => ({
    when: op.isReplyUntraced || !op.isTimed ? "not traced" : op.outcome === Outcome.unanswered ? "no reply" : formatDuration(latencyOf(op)),
    text: `${names[trace.clients.indexOf(op.client)] ?? op.client}: ${op.fields ? abbreviate(commandOf(op), 40) : `${op.kind} ${abbreviate(op.key, 16)}`}`,
    isCurrent: op === chosen,
    follow: () => choose(op),
  })));
  list.classList.add("requests");
  return [element("h3", "", title), list];
}
