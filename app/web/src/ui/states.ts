// The panel with each replica's Raft state and log at the cursor.

import type { Leadership } from "../model/leaders";
import type { State } from "../model/states";
import type { Trace } from "../model/trace";
import type { FollowedValue } from "../model/values";
import { abbreviate, formatDuration, formatTime, shortNames } from "../format";
import type { View } from "../view";
import { claimedRole, roleLetters, roleNames } from "./bands";
import { element, find } from "./dom";
import { termColour, type Theme } from "./theme";

const cell = 17;
const labelWidth = 44;
const headerHeight = 16;
/** A longer name gets a line of its own in the table, so that the numbers keep their room. */
const maxInlineName = 6;
const stateFields = { role: "role", term: "term", vote: "vote", commit: "commit", applied: "applied", lease: "lease" };

export class StatePanel {
  private readonly table = document.querySelector<HTMLTableSectionElement>("#states tbody")!;
  private readonly title = document.querySelector<HTMLElement>("#cursor-time")!;
  private readonly leader = document.querySelector<HTMLElement>("#leader")!;
  private readonly leaderNote = find("#leader-note");
  private readonly canvas = document.querySelector<HTMLCanvasElement>("#matrix")!;
  private readonly range = document.querySelector<HTMLElement>("#matrix-range")!;
  /** The number of entries by which the log matrix is scrolled back. */
  private scrollOffset = 0;
  private readonly hasTerms: boolean;

  constructor(private readonly trace: Trace) {
    this.hasTerms = trace.states.bands.flat().some((band) => band.term > 0);
    const fields = trace.isForeign ? { role: "says", term: this.hasTerms ? "term" : "", value: "" } : stateFields;
    find("#states thead tr").append(...Object.values(fields).map((title) => element("th", "", title)));
    find("#log").hidden = trace.isForeign;
    find("#claims-hint").hidden = !trace.isForeign;
    // The command-line tools also call a replica by its id.
    const ids = trace.header.replicas.map((id, r) => (trace.replicas[r].includes(id) ? "" : id));
    find("#states").classList.toggle("long-names", trace.replicas.some((name, r) => name.length + ids[r].length > maxInlineName));
    trace.replicas.forEach((name, r) => {
      const row = this.table.insertRow();
      row.dataset.replica = name;
      row.appendChild(Object.assign(element("th", "", name), { scope: "row" })).append(element("small", "", ids[r]));
      for (const field of Object.keys(fields)) row.insertCell().dataset.field = field;
    });
  }

  draw(view: View, theme: Theme, value: FollowedValue | undefined): void {
    // The selection breaks ties between events with the same timestamp.
    const row = view.selected >= 0 && this.trace.begin[view.selected] === view.cursor ? view.selected : this.trace.rowAt(view.cursor);
    this.title.textContent = formatTime(view.cursor);
    const states = this.trace.replicas.map((_, r) => this.trace.states.at(r, row));
    if (this.trace.isForeign) return this.drawClaims(states, view.cursor, value);
    this.drawLeader(this.trace.leaders.at(row), states);
    states.forEach((state, r) => this.fill(this.table.rows[r], state, view.cursor));
    this.drawMatrix(states, row, theme);
  }

  shift(by: number): void {
    this.scrollOffset = Math.max(0, this.scrollOffset + by);
  }

  private drawLeader(now: Leadership | undefined, states: State[]): void {
    const isKnown = now ? now.outage !== "" : states.every((state) => state.role !== "unknown");
    this.leader.textContent = now?.leader ? `${this.trace.replicas[now.leader.replica]} is leader at term ${now.leader.term}` : isKnown ? "no leader" : "leader unknown";
    this.leaderNote.textContent = now?.leader?.isInferred ? "No file has its role. Its appends show that it leads."
      : now?.outage ? `${now.end === Infinity ? "To the end" : `For ${formatDuration(now.to - now.from)}`}: ${now.outage}.` : "";
  }

  private drawClaims(states: State[], now: number, value: FollowedValue | undefined): void {
    const leaders = this.trace.replicas.filter((_, r) => states[r].role === "leader");
    this.leader.textContent = leaders.length === 0 ? "" : `${leaders.join(" and ")} ${leaders.length > 1 ? "claim" : "claims"} to lead`;
    find("#states thead th:last-child").textContent = value ? `received ${abbreviate(value.write.value)}` : "";
    states.forEach((state, r) => {
      const row = this.table.rows[r];
      const receipt = value?.receipts.find((found) => found.replica === r && found.from <= now && now <= found.to);
      const texts = [
        `${claimedRole(state.role, state.leader)}${state.paused ? ", paused" : ""}`,
        this.hasTerms ? String(state.term || "–") : "",
        receipt ? formatTime(receipt.from) : !value ? "" : state.role === "down" ? "–" : "no",
      ];
      row.className = state.role;
      texts.forEach((text, i) => (row.cells[i + 1].textContent = text));
    });
  }

  private fill(row: HTMLTableRowElement, state: State, now: number): void {
    const known = state.row >= 0;
    const set = (field: string, text: string, title = "") => {
      const cell = row.querySelector<HTMLElement>(`[data-field=${field}]`)!;
      if (cell.textContent !== text) cell.textContent = text;
      if (cell.title !== title) cell.title = title;
    };
    const { replicas } = this.trace;
    const vote = known && state.vote !== "FFFF" && state.vote !== "" ? state.vote : "–";
    row.className = state.paused ? "paused" : state.role;
    set("role", state.paused ? "paused" : `${roleLetters[state.role]} ${roleNames[state.role]}`, `${state.paused ? "before its pause: " : ""}${roleNames[state.role]}`);
    set("term", known || state.role === "leader" ? String(state.term) : "–");
    set("vote", shortNames(replicas, 7)[replicas.indexOf(vote)] ?? abbreviate(vote, 7), vote);
    set("commit", known ? String(state.commit) : "–");
    set("applied", known ? String(state.applied) : "–");
    set("lease", state.leaseUntil > Math.max(0, now) ? formatDuration(state.leaseUntil - now) : "–");
  }

  private drawMatrix(states: State[], row: number, theme: Theme): void {
    const { replicas, logs } = this.trace;
    const all = replicas.map((_, r) => logs.at(r, row));
    const width = this.canvas.parentElement!.clientWidth;
    const columns = Math.max(1, Math.floor((width - labelWidth) / cell));
    // Raft's own log can be longer than what it has passed to its disk, or than what the trace shows of that.
    const written = all.map((log, r) => log.last || this.trace.states.initialLastIndex(r));
    const ends = states.map((state, r) => Math.max(all[r].last, state.role === "down" ? 0 : state.lastIndex));
    const newest = Math.max(0, ...ends);
    this.scrollOffset = Math.min(this.scrollOffset, Math.max(0, newest - columns));
    const last = newest - this.scrollOffset;
    const first = Math.max(1, last - columns + 1);
    this.range.textContent = newest === 0 ? "empty" : `entries ${first} to ${last} of ${newest}`;
    const ctx = this.resizeCanvas(width, headerHeight + replicas.length * (cell + 2) + 2);
    ctx.textBaseline = "middle";
    ctx.font = "10px system-ui, sans-serif";
    ctx.fillStyle = theme.muted;
    ctx.textAlign = "center";
    for (let index = first; index <= last; ++index)
      if (index % 5 === 0) ctx.fillText(String(index), labelWidth + (index - first + 0.5) * cell, headerHeight / 2);
    const gaps = new Set<string>();
    shortNames(replicas, 6).forEach((name, r) => {
      const y = headerHeight + r * (cell + 2);
      ctx.textAlign = "left";
      ctx.fillStyle = theme.muted;
      ctx.font = "11px ui-monospace, monospace";
      ctx.fillText(name, 2, y + cell / 2 + 0.5);
      ctx.globalAlpha = states[r].role === "down" ? 0.45 : 1;
      for (let index = first; index <= last; ++index) {
        const x = labelWidth + (index - first) * cell;
        if (index <= all[r].snapshot) {
          ctx.fillStyle = theme.line;
          ctx.fillRect(x, y + cell / 2 - 2, cell, 4);
          continue;
        }
        const term = all[r].termOf(index);
        if (term > 0) drawCell(ctx, theme, x, y, term, index <= states[r].commit, index <= states[r].applied);
        else if (index <= ends[r]) gaps.add(drawGap(ctx, theme, x, y, index > written[r]));
      }
      ctx.globalAlpha = 1;
    });
    find("#log-gaps").textContent = [...gaps].join(" ");
  }

  private resizeCanvas(width: number, height: number): CanvasRenderingContext2D {
    const ratio = devicePixelRatio || 1;
    this.canvas.style.height = `${height}px`;
    this.canvas.width = Math.round(width * ratio);
    this.canvas.height = Math.round(height * ratio);
    const ctx = this.canvas.getContext("2d")!;
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    ctx.clearRect(0, 0, width, height);
    return ctx;
  }
}

/** Draws an entry whose write the trace does not have, and returns what that means. */
function drawGap(ctx: CanvasRenderingContext2D, theme: Theme, x: number, y: number, isUnwritten: boolean): string {
  ctx.save();
  Object.assign(ctx, { strokeStyle: theme.muted, fillStyle: theme.muted, lineWidth: 1, textAlign: "center" });
  ctx.setLineDash([2, 2]);
  if (isUnwritten) ctx.strokeRect(x + 1.5, y + 1.5, cell - 3, cell - 3);
  else ctx.fillText("?", x + cell / 2, y + cell / 2);
  ctx.restore();
  return isUnwritten ? "Dashed: not yet written to the disk." : "?: written before the trace began.";
}

/** Stored entries are outlined, committed ones filled, and applied ones underlined. The number is the term. */
function drawCell(ctx: CanvasRenderingContext2D, theme: Theme, x: number, y: number, term: number, committed: boolean, applied: boolean): void {
  const colour = termColour(theme, term);
  const size = cell - 2;
  ctx.fillStyle = ctx.strokeStyle = colour;
  ctx.lineWidth = 1.2;
  if (committed) ctx.fillRect(x + 1, y + 1, size, size);
  else ctx.strokeRect(x + 1.6, y + 1.6, size - 1.2, size - 1.2);
  ctx.fillStyle = committed ? theme.background : theme.foreground;
  ctx.textAlign = "center";
  ctx.font = "600 10px system-ui, sans-serif";
  ctx.fillText(String(term), x + cell / 2, y + cell / 2);
  if (!applied) return;
  ctx.fillStyle = committed ? theme.background : theme.foreground;
  ctx.fillRect(x + 3, y + cell - 4, size - 4, 1.5);
}
