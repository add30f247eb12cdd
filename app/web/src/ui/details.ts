// The details panel for the selected event.

import { DeliveryOutcome } from "../model/arrows";
import type { CausalCone } from "../model/causal_cone";
import type { Focus } from "../model/focus";
import type { Operation } from "../model/operations";
import type { Bookmark } from "../model/bookmarks";
import { decisionsBetween, reasonsOf, type Decision } from "../model/reasons";
import { requestsIn } from "../model/requests";
import type { State } from "../model/states";
import { isClient, Kind, type Row } from "../model/records";
import type { Trace } from "../model/trace";
import { indentContent } from "../model/typed_values";
import { abbreviate, formatDuration, formatTime, indentJson, shortNames } from "../format";
import type { View } from "../view";
import { duplicateList, pathList } from "./actor_paths";
import { element, definitionList, linkList } from "./dom";
import { outputList, scrollOutput } from "./output";
import { describeRequest, requestList } from "./request";

const maxLinks = 12;
const maxDecisions = 30;

export interface DetailsActions {
  select(row: number, request?: Operation): void;
  showSlow(request: Operation): void;
}

export class Details {
  private readonly container = document.querySelector<HTMLElement>("#details")!;
  private generation = 0;
  private shown = "";

  constructor(
    private readonly trace: Trace,
    private readonly actions: DetailsActions,
    private readonly violation: Bookmark | undefined,
    private readonly slowest: Operation[],
  ) {}

  async draw(view: View, focus: Focus): Promise<void> {
    const generation = ++this.generation;
    const parts = await (view.selected < 0 ? this.overview(view) : this.event(view, focus));
    if (generation !== this.generation) return; // the selection changed while loading
    this.replace(parts, `${view.selected} ${view.request}`);
    scrollOutput(this.container);
  }

  /** Begins a new selection at the top, and keeps the keyboard in the panel although its button is gone. */
  private replace(parts: HTMLElement[], selection: string): void {
    const buttons = () => [...this.container.querySelectorAll("button")];
    const focused = buttons().findIndex((button) => button === document.activeElement);
    const isNew = selection !== this.shown;
    this.shown = selection;
    this.container.replaceChildren(...parts);
    if (isNew) this.container.parentElement!.scrollTop = 0;
    if (focused >= 0) ((isNew ? undefined : buttons()[focused]) ?? this.container).focus({ preventScroll: true });
  }

  /** Without a selection, the panel tells what Raft has decided in the visible period. */
  private async overview({ from, to }: View): Promise<HTMLElement[]> {
    const hint = element("p", "hint", "Click an event, an arrow or an operation. Arrow keys step through events. Press ? for all shortcuts.");
    const decisions = await decisionsBetween(this.trace, from, to);
    const title = `Decisions in view${decisions.length > maxDecisions ? `: the first ${maxDecisions} of ${decisions.length}` : ""}`;
    return [...this.decisionList(title, decisions.slice(0, maxDecisions)), hint];
  }

  private async event({ selected: row, request }: View, { cone, operation, path }: Focus): Promise<HTMLElement[]> {
    const { trace } = this;
    const record = trace.row(row);
    const [contents, reasons] = await Promise.all([trace.contents(row), reasonsOf(trace, row)]);
    const carried = trace.isForeign ? [] : requestsIn(trace, row, contents.content);
    const described = operation ?? carried[0];
    const requestParts = [
      ...describeRequest(trace, described),
      ...(request >= 0 && this.slowest.includes(described) ? requestList(trace, "The slowest requests (s, S)", this.slowest, described, this.actions.showSlow) : []),
      ...(carried.length > 1 ? requestList(trace, `The ${carried.length} requests of this event`, carried, described, (op) => this.actions.select(row, op)) : []),
    ];
    const select = (other: number) => this.actions.select(other);
    const steps = pathList(trace, path, row, select);
    const note = noteText(trace, row);
    const isRequestFirst = request >= 0;
    return [
      ...(this.isViolationRow(row) && !trace.isForeign ? [element("p", "violation", this.violation!.label)] : []),
      ...(this.isViolationRow(row) || (record.kind === Kind.note && record.type === "violation") ? duplicateList(trace, row, select) : []),
      element("h2", "", titleOf(record)),
      ...(record.kind === Kind.actor && trace.actorPaths.handling(row).text ? [element("pre", "content", trace.actorPaths.handling(row).text)] : []),
      ...(isRequestFirst ? requestParts : []),
      ...steps,
      ...contents.decisions.map((sentence) => element("p", "decision", sentence)),
      ...this.decisionList("At the receiver", reasons.receiver),
      ...this.decisionList("Why it was sent", reasons.sender),
      trace.isForeign ? element("p", "hint", this.sentence(record)) : this.fields(record),
      ...(note && !trace.isOutput(row) ? [element("p", "note", note)] : []),
      ...(isRequestFirst || trace.isForeign ? [] : requestParts),
      ...this.content(record, contents.content),
      ...this.output(record),
      ...(cone ? [...this.stateChange(record), ...this.links(cone, record)] : isRequestFirst ? [] : requestParts),
    ];
  }

  private decisionList(title: string, decisions: Decision[]): HTMLElement[] {
    const buttons = decisions.map(({ row, text }) => Object.assign(element("button", "decision", text), { onclick: () => this.actions.select(row) }));
    return buttons.length > 0 ? [element("h3", "", title), ...buttons] : [];
  }

  private content(record: Row, json: string): HTMLElement[] {
    if (!json || json === "{}") return [];
    if (record.kind === Kind.network) return [element("pre", "content", indentJson(String(JSON.parse(json).body ?? "")))];
    const withNames = json.replace(/"(?:from|to|leader|id|voted_for)":"([0-9A-F]{4})"/g, (field, id: string) => (this.trace.nameOf(id) === id ? field : `${field} (${this.trace.nameOf(id)})`));
    return [element("h3", "", "Content"), element("pre", "content", indentContent(withNames))];
  }

  /** What the replica of this event printed. A message belongs to its sender, and a request to its receiver. */
  private output(record: Row): HTMLElement[] {
    const replica = record.kind === Kind.network ? this.trace.replicas.indexOf(isClient(record.from) ? record.to : record.from) : record.replica;
    return replica >= 0 ? outputList(this.trace, replica, record.row, (row) => this.actions.select(row)) : [];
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

  private handlingFields(record: Row): HTMLElement {
    const { machine, senderMachine } = this.trace.actorPaths.handling(record.row);
    const fields: [string, string][] = [
      ["time", formatTime(record.begin)], ["location", `${machine} / ${record.to}`], ["from", [senderMachine, record.from].filter(Boolean).join(" / ")],
      ["queued", formatDuration(record.begin - record.sent)], ["MID", record.mid],
    ];
    return definitionList(fields.filter(([, value]) => value));
  }

  private fields(record: Row): HTMLElement {
    if (record.kind === Kind.actor) return this.handlingFields(record);
    const where = record.kind === Kind.network ? `${record.from} → ${record.to}` : record.kind === Kind.message ? `${this.trace.replicas[record.replica]} / ${record.to}` : (this.trace.replicas[record.replica] ?? "cluster");
    const time = record.kind === Kind.note && record.sent < record.begin ? `between ${formatTime(record.sent)} and ${formatTime(record.begin)}` : formatTime(record.begin);
    const fields: [string, string][] = [["time", time], ["location", where]];
    if (record.kind === Kind.message) {
      fields.push(["from", record.from], ["queued", `${formatDuration(record.begin - record.sent)}${record.depth > 0 ? `, mailbox depth ${record.depth}` : ""}`]);
      fields.push(["duration", formatDuration(record.end - record.begin)]);
    }
    if (record.outcome) fields.push(["outcome", record.outcome]);
    if (record.mid) fields.push(["MID", record.mid]);
    return definitionList(fields);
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
    for (const name of new Set([...a.keys(), ...b.keys()])) {
      const row = body.insertRow();
      row.className = a.get(name) === b.get(name) ? "" : "changed";
      row.append(element("th", "", name), element("td", "", a.get(name) ?? "?"), element("td", "", b.get(name) ?? "?"));
    }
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
    return linkList(rows.map((row) => {
      const record = this.trace.row(row);
      const offset = record.begin - since;
      return { when: `${offset < 0 ? "−" : "+"}${formatDuration(Math.abs(offset))}`, text: `${locationOf(this.trace, record)} ${titleOf(record)}`, follow: () => this.actions.select(row) };
    }));
  }
}

function locationOf(trace: Trace, record: Row): string {
  const names = shortNames(trace.replicas, 10);
  if (record.kind === Kind.network) return [record.from, record.to].map((end) => names[trace.replicas.indexOf(end)] ?? end).join("→");
  if (record.kind === Kind.actor) return `${names[record.replica] ?? trace.actorPaths.handling(record.row).machine}/${abbreviate(record.to, 20)}`;
  return record.replica < 0 ? "cluster" : `${names[record.replica]}${record.kind === Kind.message ? `/${record.to}` : ""}`;
}

/** The text of a note, with the members' names. Empty for any other row. */
export function noteText(trace: Trace, row: number): string {
  const note = trace.noteOf(row);
  if (trace.isOutput(row) || trace.type(row) === "statement") return note;
  return trace.faults.find((fault) => fault.row === row && note.startsWith("part_"))?.label ?? trace.withNames(note);
}

export function titleOf(record: Row): string {
  if (record.kind === Kind.actor) return `${record.outcome === "late" ? "late response" : record.outcome}${record.type && `: ${abbreviate(record.type, 60)}`} #${record.id}`;
  const name = record.inner ? `${record.type}: ${record.inner}` : record.type;
  return `${record.outcome && record.outcome !== "sent" ? `${record.outcome} ` : ""}${name} #${record.id}`;
}

/** Has only the role if the rest is not known, as before a start and after a kill. */
function stateFields(s: State): Map<string, string> {
  if (s.row < 0) return new Map([["role", s.role]]);
  return new Map([
    ["role", s.role], ["term", String(s.term)], ["vote", s.vote === "FFFF" ? "–" : s.vote],
    ["leader", s.leader === "FFFF" ? "–" : s.leader], ["last entry", `${s.lastIndex} at term ${s.lastTerm}`],
    ["commit", String(s.commit)], ["applied", String(s.applied)],
    ["lease until", s.leaseUntil > 0 ? formatTime(s.leaseUntil) : "–"],
  ]);
}
