// Draws the messages that actors handled: as glyphs, or as a histogram if they are too dense.

import type { Track } from "../model/actor_paths";
import { lowerBound } from "../model/sorted";
import { actorY, sizes } from "./layout";
import { faded, type Scene } from "./timeline";
import { categoryColour, categoryOf, type Category } from "./theme";

const pixelsPerEvent = 3;
const pixelsPerBin = 3;

export function drawEvents(scene: Scene): void {
  for (const lane of scene.layout.lanes) {
    const tracks = scene.trace.tracks[lane.replica];
    if (lane.expanded) tracks.forEach((track, actor) => drawTrack(scene, [track], actorY(lane, actor), sizes.actor));
    else drawTrack(scene, tracks, actorY(lane, 0), lane.bottom - lane.body - lane.output - lane.ownActors);
  }
}

/** Draws these tracks on one line. */
export function drawTrack(scene: Scene, tracks: Track[], y: number, height: number): void {
  const { ctx, theme, view, x, width } = scene;
  ctx.fillStyle = theme.line;
  ctx.fillRect(0, Math.round(y), width, 1);
  const inView = tracks.reduce((n, t) => n + lowerBound(t.times, view.to) - lowerBound(t.times, view.from), 0);
  if (inView === 0) return;
  if (inView * pixelsPerEvent > width) return drawHistogram(scene, tracks.map((t) => t.times), y, height);
  for (const t of tracks) {
    const end = lowerBound(t.times, view.to);
    for (let i = lowerBound(t.times, view.from); i < end; ++i) {
      ctx.globalAlpha = scene.focus.cone && !scene.focus.has(t.rows[i]) ? faded : 1;
      drawGlyph(scene, t.rows[i], x(t.times[i]), y);
    }
  }
  ctx.globalAlpha = 1;
}

function drawHistogram(scene: Scene, tracks: Float64Array[], y: number, trackHeight: number): void {
  const { ctx, theme, x, width } = scene;
  const bins = Math.ceil(width / pixelsPerBin);
  const before = Array.from({ length: bins + 1 }, (_, i) => tracks.reduce((n, times) => n + lowerBound(times, x.invert(i * pixelsPerBin)), 0));
  const sum = before.slice(1).map((n, i) => n - before[i]);
  const max = sum.reduce((a, b) => Math.max(a, b), 1);
  const maxHeight = trackHeight - 8;
  ctx.fillStyle = theme.replication;
  ctx.globalAlpha *= 0.65;
  sum.forEach((n, i) => {
    if (n === 0) return;
    // Use a square-root scale, so that a peak does not hide the other bins.
    const height = Math.max(2, maxHeight * Math.sqrt(n / max));
    ctx.fillRect(i * pixelsPerBin, y - height / 2, pixelsPerBin - 0.5, height);
  });
  ctx.globalAlpha /= 0.65;
}

/** Each category has its own shape, so that it is recognisable without colour. */
export function drawGlyph(scene: Scene, row: number, x: number, y: number, size = 3.2): void {
  const { ctx, theme, trace } = scene;
  const category = categoryOf(trace, row);
  ctx.fillStyle = categoryColour(theme, category);
  ctx.beginPath();
  shape(ctx, category, x, y, size);
  ctx.fill();
}

function shape(ctx: CanvasRenderingContext2D, category: Category, x: number, y: number, s: number): void {
  switch (category) {
    case "election":
      ctx.moveTo(x, y - s * 1.4);
      ctx.lineTo(x + s * 1.4, y);
      ctx.lineTo(x, y + s * 1.4);
      ctx.lineTo(x - s * 1.4, y);
      ctx.closePath();
      return;
    case "client":
      ctx.rect(x - s, y - s, 2 * s, 2 * s);
      return;
    case "storage":
      ctx.moveTo(x, y - s * 1.2);
      ctx.lineTo(x + s * 1.2, y + s);
      ctx.lineTo(x - s * 1.2, y + s);
      ctx.closePath();
      return;
    case "own":
      ctx.moveTo(x, y + s * 1.2);
      ctx.lineTo(x + s * 1.2, y - s);
      ctx.lineTo(x - s * 1.2, y - s);
      ctx.closePath();
      return;
    case "timer":
      ctx.rect(x - 0.75, y - s * 1.3, 1.5, s * 2.6);
      return;
    case "replication":
      ctx.arc(x, y, s, 0, 7);
      return;
    case "other":
      ctx.arc(x, y, s * 0.7, 0, 7);
  }
}
