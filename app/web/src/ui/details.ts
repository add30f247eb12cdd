// The details panel for the selected event.

import { DeliveryOutcome } from "../model/arrows";
import type { CausalCone } from "../model/causal_cone";
import type { Focus } from "../model/focus";
import { Outcome, type Operation, Step } from "../model/operations";
import type { Bookmark } from "../model/bookmarks";
import type { State } from "../model/states";
import { isClient, Kind, type Row } from "../model/records";
import type { Trace } from "../model/trace";
import { formatDuration, formatTime, indentJson } from "../format";
import { element, definitionList } from "./dom";
import { outputList, scrollOutput } from "./output";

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

  async draw(row: number, { cone, operation }: Focus): Promise<void> {
    const generation = ++this.generation;
    if (row < 0) {
      this.container.replaceChildren(element("p", "hint", "Click an event, an arrow or an operation. Arrow keys step through events. Press ? for all shortcuts."));
      return;
    }
    const record = this.trace.row(row);
    const contents = await this.trace.contents(row);
    if (generation !== this.generation) return; // the selection changed while loading
    const note = this.trace.noteOf(row);
    const parts = [
      ...(this.isViolationRow(row) && !this.trace.isForeign ? [element("p", "violation", this.violation!.label)] : []),
      element("h2", "", titleOf(record)),
      ...contents.decisions.map((sentence) => element("p", "decision", sentence)),
      this.trace.isForeign ? element("p", "hint", this.sentence(record)) : this.fields(record),
      ...(note && !this.trace.isOutput(row) ? [element("p", "note", record.type === "statement" ? note : this.trace.withNames(note))] : []),
      ...(this.trace.isForeign ? [] : this.describe(operation ?? this.operationIn(contents.content))),
      ...this.content(record, contents.content),
      ...this.output(record),
      ...(cone ? [...this.stateChange(record), ...this.links(cone, record)] : this.describe(operation)),
    ];
    this.container.replaceChildren(...parts);
    scrollOutput(this.container);
  }

  private content(record: Row, json: string): HTMLElement[] {
    if (!json || json === "{}") return [];
    if (record.kind === Kind.network) return [element("pre", "content", indentJson(String(JSON.parse(json).body ?? "")))];
    const withNames = json.replace(/"(?:from|to|leader|id|voted_for)":"([0-9A-F]{4})"/g, (field, id: string) => (this.trace.nameOf(id) === id ? field : `${field} (${this.trace.nameOf(id)})`));
    return [element("h3", "", "Content"), element("pre", "content", indentJson(withNames))];
  }

  /** What the replica of this event printed. A message belongs to its sender, and a request to its receiver. */
  private output(record: Row): HTMLElement[] {
    const replica = record.kind === Kind.network ? this.trace.replicas.indexOf(isClient(record.from) ? record.to : record.from) : record.replica;
    return replica >= 0 ? outputList(this.trace, replica, record.row, this.select) : [];
  }

  private isViolationRow(row: number): boolean {
    return this.violation !== undefined && (row === this.violation.row || this.trace.header.verdict.rows.includes(row));
  }

  /** Where and when, in one line, which leaves the space to a foreign replica's message and output. */
  private sentence(record: Row): string {
    const arrow = this.trace.arrows.findByRow(record.row);
    const place = `${arrow ? `${arrow.from} → ${arrow.to}` : (this.trace.replicas[record.replica] ?? "cluster")} at ${formatTime(record.begin)}`;
    if (!arrow) return place;
    if (arrow.outcome === DeliveryOutcome.dead) return `${place}, dropped: ${record.outcome === "full" ? "the receiver's buffer was full" : "the receiver was down"}`;
    if (arrow.outcome === DeliveryOutcome.lost) return `${place}, ${record.outcome === "lost" ? "lost" : "dropped by a partition"}`;
    return record.end > record.begin ? `${place}, delivered after ${formatDuration(record.end - record.begin)}` : `${place}, delivered`;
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

  private operationIn(content: string): Operation | undefined {
    const mid = /"MID":"([^"]*)"/.exec(content)?.[1];
    return mid ? this.trace.operations.findByMid(mid) : undefined;
  }

  private describe(op: Operation | undefined): HTMLElement[] {
    if (!op) return [];
    const fields: [string, string][] = [["command", `${op.kind} ${op.key}`], ["client", op.client]];
    if (op.value) fields.push(["value", op.value]);
    if (op.expected) fields.push(["expected", op.expected]);
    fields.push(["reply", [outcomeLabels[op.outcome], op.result].filter(Boolean).join(": ") || "ok, no value"]);
    if (op.outcome !== Outcome.unanswered) fields.push(["latency", formatDuration(op.done - op.call)]);
    if (op.longestDelay.text) fields.push(["longest part", `${formatDuration(op.longestDelay.time)}: ${op.longestDelay.text}`]);
    if (!Number.isNaN(op.linearizationTime)) fields.push(["linearized at", `${formatTime(op.linearizationTime)}${op.index > 0 ? `, entry ${op.index}` : ""}`]);
    const redirects = op.attempts.filter((a) => a.step === Step.redirected).length;
    const requests = op.attempts.filter((a) => a.step === Step.requested).length;
    if (this.trace.isForeign && op.mids.length > 1) fields.push(["attempts", `${op.mids.length}; only the first and the last two are drawn`]);
    else if (op.mids.length > 1 || requests > 1) fields.push(["attempts", `${Math.max(op.mids.length, requests)}, ${redirects} redirected`]);
    const heading = element("h3", op.highlight > 0 ? "error" : "", op.highlight === 2 ? `Operation: ${this.trace.isForeign ? "wrong reply" : "not linearizable"}` : op.highlight === 1 ? "Operation: part of the counterexample" : "Operation");
    return [heading, definitionList(fields)];
  }

  /** The Raft state before and after the event. */
  private stateChange(record: Row): HTMLElement[] {
    if (record.replica < 0 || this.trace.isOutput(record.row)) return [];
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
