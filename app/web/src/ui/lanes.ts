// Canvas composition and hit testing.

import { maxArrows } from "../model/arrows";
import type { CausalCone } from "../model/causal_cone";
import { lowerBound } from "../model/sorted";
import { Kind } from "../model/records";
import { drawOwnActors, drawPath } from "./actor_paths";
import { drawArrows, drawReceipts } from "./arrows";
import { drawBands, drawFaultShading, drawPartitionSides, drawFaultRows, drawUncertainEnds } from "./bands";
import { drawEvents, drawGlyph } from "./events";
import { actorY, lineOf, outputY, ownActorsY, rowY } from "./layout";
import type { Scene } from "./timeline";
import { drawOperations } from "./operations";
import { drawOutput } from "./output";

/** Returns true if arrows were omitted. */
export function drawLanes(scene: Scene, matches: readonly number[]): boolean {
  const { ctx, width, layout, focus, labels } = scene;
  ctx.clearRect(0, 0, width, layout.height);
  drawFaultShading(scene);
  drawFaultRows(scene);
  drawBands(scene);
  drawUncertainEnds(scene);
  drawPartitionSides(scene);
  drawReceipts(scene);
  drawOutput(scene);
  drawOperations(scene);
  drawCursor(scene);
  drawEvents(scene);
  drawOwnActors(scene);
  if (focus.path) drawPath(scene, focus.path);
  const arrowsOmitted = drawArrows(scene);
  if (matches.length > 0) drawMatches(scene, matches);
  // The causes of a step may lead to another request of the same batch, which would cross the path.
  if (focus.cone && !focus.path?.some(({ row }) => row === scene.view.selected)) drawCone(scene, focus.cone);
  labels.draw(scene.theme);
  drawSelection(scene);
  return arrowsOmitted;
}

function drawCursor({ ctx, theme, view, x, layout }: Scene): void {
  const at = x(view.cursor);
  ctx.fillStyle = theme.accent;
  ctx.fillRect(Math.round(at) - 0.5, 0, 1.5, layout.height);
}

/** Circles the search matches, at most once per pixel. */
function drawMatches(scene: Scene, matches: readonly number[]): void {
  const { ctx, theme, trace, view, x } = scene;
  ctx.strokeStyle = theme.accent;
  ctx.lineWidth = 1.5;
  const begin = lowerBound(matches, trace.rowAt(view.from));
  const occupied = new Set<string>();
  const step = Math.max(1, Math.floor(matches.length / 200_000));
  for (let i = begin; i < matches.length && trace.begin[matches[i]] <= view.to; i += step) {
    const y = rowY(scene, matches[i]);
    const at = Math.round(x(trace.begin[matches[i]]));
    const key = `${at} ${y}`;
    if (y < 0 || occupied.has(key)) continue;
    occupied.add(key);
    ctx.beginPath();
    ctx.arc(at, y, 6, 0, 7);
    ctx.stroke();
  }
}

function drawCone(scene: Scene, cone: CausalCone): void {
  const { ctx, theme, trace, view } = scene;
  // Causes are in chronological order.
  const times = cone.causes.map((row) => trace.begin[row]);
  const begin = Math.max(0, lowerBound(times, view.from) - 1);
  const end = Math.min(cone.causes.length, lowerBound(times, view.to) + 1);
  ctx.strokeStyle = theme.accent;
  ctx.lineWidth = 2;
  for (const row of cone.causes.slice(begin, end)) drawStep(scene, row);
  ctx.lineWidth = 1.2;
  const effects = cone.effects.filter((row) => trace.begin[row] >= view.from && trace.begin[trace.causes[row]] <= view.to);
  for (const row of effects) drawStep(scene, row);
  for (const row of [...cone.causes.slice(begin, end), ...effects]) if (trace.kind(row) !== Kind.network) mark(scene, row, 3.8);
}

function drawSelection(scene: Scene): void {
  const { ctx, theme, trace, view, x } = scene;
  const y = view.selected >= 0 ? rowY(scene, view.selected) : -1;
  if (y < 0) return;
  ctx.strokeStyle = theme.accent;
  ctx.lineWidth = 2.5;
  ctx.beginPath();
  ctx.arc(x(trace.begin[view.selected]), y, 9, 0, 7);
  ctx.stroke();
}

function drawStep(scene: Scene, row: number): void {
  const { ctx, trace, x } = scene;
  let cause = trace.causes[row];
  // A message is recorded before the handler that sends it, so a line through it would run backwards.
  const isEarly = (other: number) => trace.kind(other) === Kind.network && trace.begin[other] < trace.begin[trace.causes[other]];
  if (cause < 0 || isEarly(row)) return;
  if (isEarly(cause)) cause = trace.causes[cause];
  const [y1, y2] = [rowY(scene, cause), rowY(scene, row)];
  if (y1 < 0 || y2 < 0) return;
  ctx.beginPath();
  ctx.moveTo(x(trace.begin[cause]), y1);
  ctx.lineTo(x(trace.begin[row]), y2);
  ctx.stroke();
}

function mark(scene: Scene, row: number, size: number): void {
  const y = rowY(scene, row);
  if (y >= 0) drawGlyph(scene, row, scene.x(scene.trace.begin[row]), y, size);
}

/** The row at this point, or -1. */
export function rowAt(scene: Scene, px: number, py: number): number {
  const { trace, layout, x, view } = scene;
  const hitRadius = 9;
  const [from, to] = [x.invert(px - hitRadius), x.invert(px + hitRadius)];
  let best = -1;
  let distance = hitRadius * hitRadius;
  const consider = (row: number, d: number) => {
    // By time, the events of one instant coincide. The first of them wins.
    if (d < distance - 0.1) [best, distance] = [row, d];
  };
  trace.actorPaths.tracks.forEach(({ rows, times }, i) => {
    const dy = ownActorsY(layout, i < trace.replicas.length ? i : -1) - py;
    if (Math.abs(dy) <= hitRadius) for (let at = lowerBound(times, from); times[at] < to; ++at) consider(rows[at], (x(times[at]) - px) ** 2 + dy * dy);
  });
  if (best >= 0) return best;
  for (const lane of layout.lanes) {
    if (py < lane.top || py > lane.bottom) continue;
    if (lane.output > 0 && Math.abs(py - outputY(lane)) <= lane.output / 2) {
      // The text of a line lies to the right of its mark.
      const { rows, times } = trace.output[lane.replica];
      const last = lowerBound(times, x.invert(px + 3)) - 1;
      if (last >= 0 && times[last] >= view.from) return rows[last];
    }
    trace.actors.forEach((_, actor) => {
      const dy = actorY(lane, actor) - py;
      if (Math.abs(dy) > (lane.expanded ? hitRadius : 22)) return;
      const track = trace.tracks[lane.replica][actor];
      const end = lowerBound(track.times, to);
      // Sample the events if there are thousands in range.
      const begin = Math.max(lowerBound(track.times, from), lowerBound(track.times, view.from));
      const step = Math.max(1, Math.floor((end - begin) / 500));
      for (let i = begin; i < end; i += step) {
        const dx = x(track.times[i]) - px;
        consider(track.rows[i], dx * dx + (lane.expanded ? dy * dy : Math.max(0, Math.abs(dy) - 6) ** 2));
      }
    });
  }
  if (best < 0 && trace.arrows.countIn(view.from, view.to) <= maxArrows)
    for (const i of trace.arrows.within(view.from, view.to)) {
      const arrow = trace.arrows.at(i);
      const line = lineOf(scene, arrow);
      if (line) consider(arrow.row, distanceTo(px, py, line) ** 2 + 9);
    }
  if (best < 0)
    for (const n of trace.notes) {
      const y = rowY(scene, n.row);
      consider(n.row, (x(trace.begin[n.row]) - px) ** 2 + (y - py) ** 2);
    }
  return best;
}

function distanceTo(px: number, py: number, l: { x1: number; y1: number; x2: number; y2: number }): number {
  const [dx, dy] = [l.x2 - l.x1, l.y2 - l.y1];
  const along = Math.max(0, Math.min(1, ((px - l.x1) * dx + (py - l.y1) * dy) / (dx * dx + dy * dy || 1)));
  return Math.hypot(l.x1 + along * dx - px, l.y1 + along * dy - py);
}
