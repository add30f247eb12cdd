// The details panel for the selected event.

import type { CausalCone } from "../model/causal_cone";
import { Outcome, type Operation, Step } from "../model/operations";
import type { Bookmark } from "../model/bookmarks";
import type { State } from "../model/states";
import { Kind, type Row } from "../model/records";
import type { Trace } from "../model/trace";
import { formatDuration, formatTime } from "../format";
import { element, definitionList } from "./dom";

const maxLinks = 12;
/** Shown before the result. */
const outcomeLabels: Record<Outcome, string> = { [Outcome.unanswered]: "no reply", [Outcome.ok]: "", [Outcome.failed]: "failed" };

export class Details {
  private readonly container = document.querySelector<HTMLElement>("#details")!;
  private generation = 0;

  constructor(
    private readonly trace: Trace,
    private readonly select: (row: number) => void,
    private readonly violation: Bookmark | undefined,
  ) {}

  async draw(row: number, cone: CausalCone | undefined): Promise<void> {
    const generation = ++this.generation;
    if (row < 0 || !cone) {
      this.container.replaceChildren(element("p", "hint", "Click an event, an arrow or an operation. Arrow keys step through events. Press ? for all shortcuts."));
      return;
    }
    const record = this.trace.row(row);
    const contents = await this.trace.contents(row);
    if (generation !== this.generation) return; // the selection changed while loading
    const note = this.trace.noteOf(row);
    const parts = [
      ...(this.isViolationRow(row) ? [element("p", "violation", this.violation!.label)] : []),
      element("h2", "", titleOf(record)),
      this.fields(record),
      ...(note ? [element("p", "note", note)] : []),
      ...this.operation(record, contents.content),
      ...(contents.content && contents.content !== "{}" ? [element("h3", "", "Content"), jsonBlock(contents.content)] : []),
      ...this.stateChange(record),
      ...this.links(cone, record),
    ];
    this.container.replaceChildren(...parts);
  }

  private isViolationRow(row: number): boolean {
    return this.violation !== undefined && (row === this.violation.row || this.trace.header.verdict.rows.includes(row));
  }

  private fields(record: Row): HTMLElement {
    const where = record.kind === Kind.network ? `${record.from} → ${record.to}` : record.kind === Kind.message ? `${this.trace.replicas[record.replica]} / ${record.to}` : (this.trace.replicas[record.replica] ?? "cluster");
    const fields: [string, string][] = [["time", formatTime(record.begin)], ["location", where]];
    if (record.kind === Kind.message) {
      fields.push(["from", record.from], ["queued", `${formatDuration(record.begin - record.sent)}${record.depth > 0 ? `, mailbox depth ${record.depth}` : ""}`]);
      fields.push(["duration", formatDuration(record.end - record.begin)]);
    }
    if (record.outcome) fields.push(["outcome", record.outcome]);
    if (record.mid) fields.push(["MID", record.mid]);
    return definitionList(fields);
  }

  private operation(record: Row, content: string): HTMLElement[] {
    const mid = record.mid || /"MID":"([^"]*)"/.exec(content)?.[1];
    const operation = mid ? this.trace.operations.findByMid(mid) : undefined;
    return operation ? this.describe(operation) : [];
  }

  private describe(op: Operation): HTMLElement[] {
    const fields: [string, string][] = [["command", `${op.kind} ${op.key}`], ["client", op.client]];
    if (op.value) fields.push(["value", op.value]);
    fields.push(["reply", [outcomeLabels[op.outcome], op.result].filter(Boolean).join(": ") || "ok, no value"]);
    if (op.outcome !== Outcome.unanswered) fields.push(["latency", formatDuration(op.done - op.call)]);
    if (!Number.isNaN(op.linearizationTime)) fields.push(["linearized at", `${formatTime(op.linearizationTime)}${op.index > 0 ? `, entry ${op.index}` : ""}`]);
    const redirects = op.attempts.filter((a) => a.step === Step.redirected).length;
    const requests = op.attempts.filter((a) => a.step === Step.requested).length;
    if (op.mids.length > 1 || requests > 1) fields.push(["attempts", `${Math.max(op.mids.length, requests)}, ${redirects} redirected`]);
    const heading = element("h3", op.highlight > 0 ? "error" : "", op.highlight === 2 ? "Operation: not linearizable" : op.highlight === 1 ? "Operation: part of the counterexample" : "Operation");
    return [heading, definitionList(fields)];
  }

  /** The Raft state before and after the event. */
  private stateChange(record: Row): HTMLElement[] {
    if (record.replica < 0) return [];
    const before = this.trace.states.at(record.replica, record.row - 1);
    const after = this.trace.states.at(record.replica, record.row);
    const table = element("table", "change");
    table.innerHTML = "<thead><tr><th></th><th>before</th><th>after</th></tr></thead><tbody></tbody>";
    const body = table.querySelector("tbody")!;
    const [a, b] = [stateFields(before), stateFields(after)];
    a.forEach(([name, value], i) => {
      const row = body.insertRow();
      row.className = value === b[i][1] ? "" : "changed";
      row.append(element("th", "", name));
      row.insertCell().textContent = value;
      row.insertCell().textContent = b[i][1];
    });
    return [element("h3", "", `State of ${this.trace.replicas[record.replica]}`), table];
  }

  private links(cone: CausalCone, record: Row): HTMLElement[] {
    const causes = cone.causes.slice(0, -1).slice(-maxLinks);
    const effects = cone.effects.slice(0, maxLinks);
    const before = cone.causes.length - 1;
    return [
      element("h3", "", `Causes (${before})`),
      ...(before > causes.length ? [element("p", "hint", `last ${causes.length}:`)] : []),
      this.linkList(causes, record.begin),
      element("h3", "", `Effects (${cone.effects.length}${cone.truncated ? "+" : ""}), excluding timers`),
      this.linkList(effects, record.begin),
    ];
  }

  private linkList(rows: number[], since: number): HTMLElement {
    const all = element("ol", "links");
    for (const row of rows) {
      const record = this.trace.row(row);
      const button = element("button", "", "");
      const offset = record.begin - since;
      button.append(element("span", "when", `${offset < 0 ? "−" : "+"}${formatDuration(Math.abs(offset))}`), element("span", "", `${locationOf(this.trace, record)} ${titleOf(record)}`));
      button.addEventListener("click", () => this.select(row));
      const item = element("li");
      item.append(button);
      all.append(item);
    }
    return all;
  }
}

function locationOf(trace: Trace, record: Row): string {
  if (record.kind === Kind.network) return `${record.from}→${record.to}`;
  return record.replica < 0 ? "cluster" : `${trace.replicas[record.replica]}${record.kind === Kind.message ? `/${record.to}` : ""}`;
}

export function titleOf(record: Row): string {
  const name = record.inner ? `${record.type}: ${record.inner}` : record.type;
  return `${record.outcome && record.outcome !== "sent" ? `${record.outcome} ` : ""}${name} #${record.id}`;
}

function stateFields(s: State): [string, string][] {
  if (s.row < 0) return [["state", s.role === "down" ? "down" : "unknown"]];
  return [
    ["role", s.role], ["term", String(s.term)], ["vote", s.vote === "FFFF" ? "–" : s.vote],
    ["leader", s.leader === "FFFF" ? "–" : s.leader], ["last entry", `${s.lastIndex} at term ${s.lastTerm}`],
    ["commit", String(s.commit)], ["applied", String(s.applied)],
    ["lease until", s.leaseUntil > 0 ? formatTime(s.leaseUntil) : "–"],
  ];
}

/** Pretty-prints JSON. */
function jsonBlock(json: string): HTMLElement {
  const pre = element("pre", "content");
  try {
    pre.textContent = JSON.stringify(JSON.parse(json), null, 1).replaceAll(/^( +)/gm, (spaces) => spaces + spaces);
  } catch {
    pre.textContent = json; // truncated or malformed
  }
  return pre;
}
