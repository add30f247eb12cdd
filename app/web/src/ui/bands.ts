// Draws role bands and fault intervals.

import type { Band, Role } from "../model/states";
import { abbreviate } from "../format";
import { sizes } from "./layout";
import type { Scene } from "./timeline";
import { hatch, type Theme } from "./theme";

export const roleLetters: Record<Role, string> = {
  leader: "L", candidate: "C", pre_candidate: "P", follower: "F", learner: "N", leaderless: "–", running: "", down: "×", unknown: "?",
};
export const roleNames: Record<Role, string> = {
  leader: "leader", candidate: "candidate", pre_candidate: "pre-candidate", follower: "follower", learner: "learner",
  leaderless: "names no leader", running: "running", down: "down", unknown: "unknown",
};

function clip(scene: Scene, from: number, to: number): [number, number] {
  const left = Math.max(-2, scene.x(from));
  return [left, Math.max(left + 1, Math.min(scene.width + 2, scene.x(to)))];
}

export function drawFaultShading(scene: Scene): void {
  const { ctx, theme, layout, view } = scene;
  for (const fault of scene.trace.faults) {
    if (fault.to < view.from || fault.from > view.to || fault.kind === "other") continue;
    const [left, right] = clip(scene, fault.from, fault.to);
    for (const lane of layout.lanes.filter((l) => fault.replicas.length === 0 || fault.replicas.includes(l.replica))) {
      ctx.fillStyle = theme.shade;
      ctx.fillRect(left, lane.body - 1, right - left, lane.bottom - lane.body + 1);
      if (fault.kind !== "partition") {
        ctx.fillStyle = hatch(ctx, theme.line, fault.kind === "kill", fault.kind === "kill" ? 9 : 7);
        ctx.fillRect(left, lane.body, right - left, lane.bottom - lane.body);
      }
    }
  }
}

/** Marks the period in which a process has ended, if the trace does not have the time. */
export function drawUncertainEnds(scene: Scene): void {
  const { ctx, theme, layout, view, trace, labels } = scene;
  for (const { row, replica } of trace.notes) {
    if (replica < 0) continue;
    const { sent: begin, begin: end } = trace.row(row);
    if (end <= begin || end < view.from || begin > view.to) continue;
    const [left, right] = clip(scene, begin, end);
    const { top, body, bottom } = layout.lanes[replica];
    const shading = ctx.createLinearGradient(left, 0, right, 0);
    shading.addColorStop(0, theme.background);
    shading.addColorStop(1, theme.inactive);
    ctx.fillStyle = shading;
    ctx.fillRect(left, top, right - left, sizes.band - 1);
    ctx.fillStyle = theme.error;
    for (const edge of [left, right - 1.5]) ctx.fillRect(edge, top, 1.5, bottom - top);
    ctx.fillRect(left, (top + body) / 2 - 1, right - left, 1.5);
    const y = body + 7;
    labels.place("ended in this range", { colour: theme.error, isBold: true }, [{ x: Math.max(left, 0) + 5, y, align: 0, right }, { x: right + 5, y, align: 0 }, { x: left - 5, y, align: 1 }]);
  }
}

/** Labels the replicas that a partition has cut off. */
export function drawPartitionSides(scene: Scene): void {
  const { ctx, theme, layout, view, labels, width } = scene;
  for (const fault of scene.trace.faults) {
    if (fault.kind !== "partition" || fault.to < view.from || fault.from > view.to) continue;
    const [left, right] = clip(scene, fault.from, fault.to);
    for (const lane of layout.lanes.filter(({ replica }) => fault.replicas.includes(replica))) {
      ctx.fillStyle = theme.warn;
      for (const edge of [left, right - 1.5]) ctx.fillRect(edge, lane.body, 1.5, lane.bottom - lane.body);
      if (right - Math.max(left, 0) > 64) labels.place("partitioned", { colour: theme.warn, isBold: true }, [{ x: Math.min(right, width) - 5, y: lane.body + 6, align: 1 }]);
    }
  }
}

/** Draws the fault rows above the lanes. */
export function drawFaultRows(scene: Scene): void {
  const { ctx, theme, layout, view } = scene;
  ctx.font = "10.5px system-ui, sans-serif";
  ctx.textBaseline = "middle";
  for (const n of scene.trace.notes) {
    const at = scene.trace.begin[n.row];
    if (n.replica >= 0 || n.event === "end" || n.event === "statement" || n.text.startsWith("leader is ") || at < view.from || at > view.to) continue;
    ctx.fillStyle = n.event === "violation" ? theme.error : theme.muted;
    ctx.fillRect(scene.x(at) - 0.75, layout.faultsTop, 1.5, sizes.fault - 2);
  }
  const textEnds: number[] = [];
  for (const [fault, row] of layout.faultRows) {
    if (fault.to < view.from || fault.from > view.to) continue;
    const [left, right] = clip(scene, fault.from, fault.to);
    const y = layout.faultsTop + (row + 1) * sizes.fault;
    const colour = fault.kind === "partition" ? theme.warn : theme.muted;
    ctx.fillStyle = colour;
    ctx.globalAlpha = fault.kind === "partition" ? 0.22 : 0.12;
    ctx.fillRect(left, y, right - left, sizes.fault - 2);
    ctx.globalAlpha = 1;
    ctx.fillRect(left, y, 1.5, sizes.fault - 2);
    if (right - left < 30 || left < (textEnds[row] ?? -Infinity)) continue;
    ctx.fillStyle = theme.foreground;
    textEnds[row] = left + drawClipped(ctx, fault.label, Math.max(4, left + 5), y + sizes.fault / 2 - 0.5, right - Math.max(0, left) - 8);
  }
}

/** Returns the width used. */
function drawClipped(ctx: CanvasRenderingContext2D, text: string, x: number, y: number, width: number): number {
  if (width < 14) return 0;
  ctx.save();
  ctx.beginPath();
  ctx.rect(x, y - 10, width, 20);
  ctx.clip();
  ctx.fillText(text, x, y);
  ctx.restore();
  return Math.min(width, ctx.measureText(text).width) + 8;
}

export function drawBands(scene: Scene): void {
  for (const lane of scene.layout.lanes) {
    for (const band of scene.trace.states.bands[lane.replica]) {
      if (band.to < scene.view.from || band.from > scene.view.to) continue;
      drawBand(scene, band, lane.top);
    }
  }
}

function drawBand(scene: Scene, band: Band, top: number): void {
  const [left, right] = clip(scene, band.from, band.to);
  paintBand(scene.ctx, scene.theme, band, left, right, top, sizes.band - 1);
}

export function paintBand(ctx: CanvasRenderingContext2D, theme: Theme, band: Band, left: number, right: number, top: number, height: number): void {
  const role = band.paused ? "unknown" : band.role;
  fillRole(ctx, { theme }, role, left, top, right - left - (band.claim === undefined || right - left < 6 ? 0 : 1), height);
  const isDark = role === "leader";
  ctx.font = `${isDark ? 600 : 500} 11px system-ui, sans-serif`;
  const text = textsFor(band).find((t) => ctx.measureText(t).width + 8 < right - Math.max(0, left));
  if (!text) return;
  ctx.textBaseline = "middle";
  ctx.textAlign = "left";
  const x = Math.max(left, 0) + 5;
  if (!isDark && role !== "follower" && role !== "running") {
    // Text on hatching needs a solid background.
    ctx.fillStyle = theme.background;
    ctx.fillRect(x - 2, top + 2, ctx.measureText(text).width + 4, height - 4);
  }
  ctx.fillStyle = isDark ? theme.background : theme.foreground;
  ctx.fillText(text, x, top + height / 2 + 0.5);
}

export function fillRole(ctx: CanvasRenderingContext2D, { theme }: Pick<Scene, "theme">, role: Role, x: number, y: number, width: number, height: number): void {
  if (role === "leader") {
    ctx.fillStyle = theme.leader;
    ctx.fillRect(x, y, width, height);
  } else if (role === "candidate" || role === "pre_candidate" || role === "leaderless") {
    ctx.fillStyle = theme.candidate;
    ctx.globalAlpha = role === "candidate" ? 0.45 : 0.18;
    ctx.fillRect(x, y, width, height);
    ctx.globalAlpha = 1;
    ctx.fillStyle = hatch(ctx, theme.candidate, false, role === "candidate" ? 5 : 8);
    ctx.fillRect(x, y, width, height);
  } else if (role === "follower" || role === "learner" || role === "running") {
    ctx.fillStyle = theme.follower;
    ctx.fillRect(x, y, width, height);
  } else {
    ctx.fillStyle = hatch(ctx, theme.inactive, role === "down", 7);
    ctx.fillRect(x, y, width, height);
    ctx.strokeStyle = theme.inactive;
    ctx.lineWidth = 1;
    ctx.strokeRect(x + 0.5, y + 0.5, Math.max(0, width - 1), height - 1);
  }
}

/** From the longest to the shortest. */
function textsFor({ role, term, claim, paused }: Band): string[] {
  if (paused) return ["paused"];
  const hasTerm = role !== "down" && role !== "unknown" && (claim === undefined || term > 0);
  const name = claim === undefined ? roleNames[role] : claimedRole(role, claim);
  const letter = roleLetters[role];
  return hasTerm ? [`${name} · term ${term}`, `${letter} ${term}`, letter] : [name, letter];
}

/** A foreign replica's role is only what its messages say. */
export function claimedRole(role: Role, leader: string): string {
  return role === "leader" ? "claims to lead" : role === "follower" ? `follows ${abbreviate(leader)}` : roleNames[role];
}
