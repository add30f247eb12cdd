// Draws messages as arrows.

import { DeliveryOutcome, isDropped, maxArrows, type Arrow } from "../model/arrows";
import { isClient } from "../model/records";
import { lowerBound } from "../model/sorted";
import { abbreviate } from "../format";
import { labelHeight } from "./labels";
import { actorY, endpointY, lineOf, rowY, type Line } from "./layout";
import { faded, type Scene } from "./timeline";
import { categoryColour, categoryOf } from "./theme";

/** Returns true if there were too many arrows to draw. */
export function drawArrows(scene: Scene): boolean {
  const { ctx, trace, view, focus } = scene;
  const isCrowded = trace.arrows.countIn(view.from, view.to) > maxArrows;
  if (isCrowded) drawLost(scene);
  const carriers = focus.value?.carriers.filter((arrow) => arrow.arrived >= view.from && arrow.sent <= view.to) ?? [];
  // The evidence of findings is drawn even in a crowd.
  const cited = new Set(trace.header.findings.map(({ row }) => row));
  const inView = isCrowded && cited.size === 0 ? [] : [...trace.arrows.within(view.from, view.to)].map((i) => trace.arrows.at(i));
  const others = inView.filter((a) => (!isCrowded || cited.has(a.row)) && !carriers.some((c) => c.row === a.row));
  const isInFocus = (arrow: Arrow) => focus.has(arrow.row) || cited.has(arrow.row);
  // Labels go to the first that ask for them.
  const labelled = new Set<string>();
  for (const arrow of [...others.filter(isInFocus), ...carriers, ...others.filter((a) => !isInFocus(a))]) {
    const line = lineOf(scene, arrow);
    if (!line) continue;
    const isCarrier = carriers.includes(arrow);
    const isFaded = focus.cone !== undefined && !isInFocus(arrow);
    const colour = colourOf(scene, arrow, isCarrier);
    ctx.globalAlpha = isFaded ? faded : 1;
    ctx.lineWidth = isCarrier || (!focus.cone && isInFocus(arrow)) ? 2.2 : 1;
    drawArrow(ctx, arrow, line, colour);
    // The copies of a broadcast share a label.
    const broadcast = `${arrow.from} ${arrow.type} ${Math.ceil(arrow.sent)}`;
    if (!isFaded && !labelled.has(broadcast) && labelArrow(scene, arrow, line, colour, isCarrier || isInFocus(arrow))) labelled.add(broadcast);
  }
  ctx.globalAlpha = 1;
  if (!isCrowded) drawActorMessages(scene);
  return isCrowded;
}

function colourOf({ trace, theme }: Scene, arrow: Arrow, isCarrier: boolean): string {
  const isWrongReply = trace.isForeign && arrow.row === trace.operations.culprit?.attempts.at(-1)?.row;
  if (isDropped(arrow.outcome) || isWrongReply) return theme.error;
  return isCarrier ? theme.value : categoryColour(theme, categoryOf(trace, arrow.row));
}

/** Puts the type beside the arrow, as close as possible to the replica that sends it, or that a client asks. */
function labelArrow({ labels, layout, width }: Scene, arrow: Arrow, { x1, y1, x2, y2 }: Line, colour: string, isBold: boolean): boolean {
  const offset = labelHeight / 2 + 3;
  const anchor = isClient(arrow.from) ? y2 : y1;
  const heights = layout.lanes.flatMap((lane) => [actorY(lane, 0) - offset, actorY(lane, 0) + offset]);
  const crossed = heights.filter((y) => (y - y1) * (y - y2) < 0).sort((a, b) => Math.abs(a - anchor) - Math.abs(b - anchor));
  const places = crossed.map((y) => ({ x: x1 + ((x2 - x1) * (y - y1)) / (y2 - y1), y })).filter(({ x }) => x > 0 && x < width);
  const beside = places.flatMap(({ x, y }) => [{ x: x + 4, y, align: 0 }, { x: x - 4, y, align: 1 }]);
  return labels.place(abbreviate(arrow.type, 24), { colour, isBold }, beside);
}

/** Underlays the track of each replica that has received the value in question. */
export function drawReceipts({ ctx, theme, layout, focus, x, width, labels }: Scene): void {
  ctx.fillStyle = theme.value;
  ctx.globalAlpha = 0.3;
  for (const { replica, from, to } of focus.value?.receipts ?? []) {
    const [left, right] = [Math.max(0, x(from)), Math.min(width, x(to))];
    const y = actorY(layout.lanes[replica], 0);
    if (right <= left) continue;
    ctx.fillRect(left, y - 2.5, right - left, 5);
    if (left === 0) labels.place(`received ${abbreviate(focus.value!.write.value)}`, { colour: theme.value, isBold: true }, [{ x: 4, y: y - 8, align: 0 }]);
  }
  ctx.globalAlpha = 1;
}

function drawArrow(ctx: CanvasRenderingContext2D, arrow: Arrow, { x1, y1, x2, y2 }: Line, colour: string): void {
  ctx.strokeStyle = ctx.fillStyle = colour;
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
  if (isDropped(arrow.outcome)) return cross(ctx, x2, y2, 4);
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
        ctx.globalAlpha = scene.focus.cone && !scene.focus.has(track.rows[i]) ? faded / 2 : 0.7;
        ctx.beginPath();
        ctx.moveTo(x(trace.begin[cause]), rowY(scene, cause));
        ctx.lineTo(x(track.times[i]), rowY(scene, track.rows[i]));
        ctx.stroke();
        ctx.globalAlpha = 1;
        const row = track.rows[i];
        if (!scene.focus.cone || scene.focus.has(row)) scene.labels.place(trace.type(row), { colour: theme.muted }, [{ x: x(track.times[i]), y: rowY(scene, row) + 9, align: 0.5 }]);
      }
    }
  }
}
