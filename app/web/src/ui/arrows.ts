// Draws messages as arrows.

import { DeliveryOutcome, maxArrows, pathFraction, type Arrow } from "../model/arrows";
import { lowerBound } from "../model/sorted";
import { endpointY, rowY } from "./layout";
import type { Scene } from "./timeline";
import { categoryColour, categoryOf } from "./theme";

export interface Line {
  x1: number;
  y1: number;
  x2: number;
  y2: number;
}

export function lineOf(scene: Scene, arrow: Arrow): Line | undefined {
  const y1 = endpointY(scene.layout, scene.trace, arrow.from);
  const end = endpointY(scene.layout, scene.trace, arrow.to);
  if (y1 < 0 || end < 0) return undefined;
  return { x1: scene.x(arrow.sent), y1, x2: scene.x(arrow.arrived), y2: y1 + (end - y1) * pathFraction(arrow.outcome) };
}

/** Returns true if there were too many arrows to draw. */
export function drawArrows(scene: Scene): boolean {
  const { arrows } = scene.trace;
  const { from, to } = scene.view;
  if (arrows.countIn(from, to) > maxArrows) {
    drawLost(scene);
    return true;
  }
  for (const i of arrows.within(from, to)) {
    const arrow = arrows.at(i);
    const line = lineOf(scene, arrow);
    if (line) drawArrow(scene, arrow, line);
  }
  drawActorMessages(scene);
  return false;
}

function drawArrow({ ctx, theme }: Scene, arrow: Arrow, { x1, y1, x2, y2 }: Line): void {
  const isLost = arrow.outcome === DeliveryOutcome.lost || arrow.outcome === DeliveryOutcome.dead;
  ctx.strokeStyle = ctx.fillStyle = isLost ? theme.error : categoryColour(theme, categoryOf(arrow.type, arrow.type));
  ctx.lineWidth = 1;
  ctx.setLineDash(arrow.outcome === DeliveryOutcome.late ? [6, 3] : arrow.outcome === DeliveryOutcome.inFlight ? [1, 3] : []);
  ctx.beginPath();
  ctx.moveTo(x1, y1);
  ctx.lineTo(x2, y2);
  ctx.stroke();
  ctx.setLineDash([]);
  const length = Math.hypot(x2 - x1, y2 - y1) || 1;
  const [ux, uy] = [(x2 - x1) / length, (y2 - y1) / length];
  if (arrow.outcome === DeliveryOutcome.duplicated) {
    // A duplicated message is drawn as a double line.
    ctx.beginPath();
    ctx.moveTo(x1 + uy * 2.5, y1 - ux * 2.5);
    ctx.lineTo(x2 + uy * 2.5, y2 - ux * 2.5);
    ctx.stroke();
  }
  if (isLost) return cross(ctx, x2, y2, 4);
  if (arrow.outcome === DeliveryOutcome.inFlight) return;
  ctx.beginPath();
  ctx.moveTo(x2, y2);
  ctx.lineTo(x2 - ux * 7 - uy * 3, y2 - uy * 7 + ux * 3);
  ctx.lineTo(x2 - ux * 7 + uy * 3, y2 - uy * 7 - ux * 3);
  ctx.fill();
}

function cross(ctx: CanvasRenderingContext2D, x: number, y: number, size: number): void {
  ctx.lineWidth = 1.8;
  ctx.beginPath();
  ctx.moveTo(x - size, y - size);
  ctx.lineTo(x + size, y + size);
  ctx.moveTo(x - size, y + size);
  ctx.lineTo(x + size, y - size);
  ctx.stroke();
}

/** Draws a cross for each lost message, skipping overlapping crosses. */
function drawLost(scene: Scene): void {
  const { arrows } = scene.trace;
  const occupied = new Set<number>();
  const size = 6;
  scene.ctx.strokeStyle = scene.theme.error;
  for (const i of lostWithin(scene)) {
    const arrow = arrows.at(i);
    // A cross between lanes would be ambiguous, so draw it on the replica's lane.
    const isToReplica = scene.trace.replicas.includes(arrow.to);
    const y = endpointY(scene.layout, scene.trace, isToReplica ? arrow.to : arrow.from);
    const x = scene.x(arrow.sent);
    const cell = Math.round(x / size) * 4096 + Math.round(y);
    if (y < 0 || occupied.has(cell)) continue;
    occupied.add(cell);
    cross(scene.ctx, x, y, 2.5);
  }
}

/** Samples the lost messages, to bound the work per pixel. */
function* lostWithin({ trace, view, width }: Scene): Generator<number> {
  const { lost, lostTimes } = trace.arrows;
  const begin = lowerBound(lostTimes, view.from);
  const end = lowerBound(lostTimes, view.to);
  const step = Math.max(1, Math.floor((end - begin) / (width * 8)));
  for (let i = begin; i < end; i += step) yield lost[i];
}

/** Draws the messages between the actors of expanded replicas. */
function drawActorMessages(scene: Scene): void {
  const { ctx, trace, layout, view, theme, x } = scene;
  ctx.lineWidth = 1;
  ctx.strokeStyle = theme.muted;
  for (const lane of layout.lanes) {
    if (!lane.expanded) continue;
    for (const track of trace.tracks[lane.replica]) {
      const begin = lowerBound(track.times, view.from);
      const end = lowerBound(track.times, view.to);
      if (end - begin > maxArrows) continue;
      for (let i = begin; i < end; ++i) {
        const cause = trace.causes[track.rows[i]];
        if (cause < 0 || trace.kind(cause) !== 0 || trace.replica(cause) !== lane.replica) continue;
        if (trace.row(track.rows[i]).from === "timer") continue;
        ctx.globalAlpha *= 0.5;
        ctx.beginPath();
        ctx.moveTo(x(trace.begin[cause]), rowY(layout, trace, cause));
        ctx.lineTo(x(track.times[i]), rowY(layout, trace, track.rows[i]));
        ctx.stroke();
        ctx.globalAlpha *= 2;
      }
    }
  }
}
