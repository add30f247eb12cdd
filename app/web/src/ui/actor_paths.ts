// Shows a user's own actors: their tracks and the chosen path on the canvas, and that path in the details panel.

import type { ActorPath, PathStep } from "../model/actor_paths";
import { Kind } from "../model/records";
import type { Trace } from "../model/trace";
import { abbreviate, formatDuration, formatTime } from "../format";
import { element, linkList } from "./dom";
import { drawGlyph, drawTrack } from "./events";
import { ownActorsY, rowY, sizes } from "./layout";
import type { Scene } from "./timeline";

const [maxStepsBefore, maxStepsAfter] = [40, 20];
const maxDrawnSteps = 700;
const maxDuplicates = 5;

export function drawOwnActors(scene: Scene): void {
  const { trace, layout } = scene;
  trace.actorPaths.tracks.forEach((track, i) => drawTrack(scene, [track], ownActorsY(layout, i < trace.replicas.length ? i : -1), sizes.ownActors));
}

export function drawPath(scene: Scene, path: ActorPath): void {
  const { ctx, theme, trace, view, x, labels } = scene;
  const inView = path.filter(({ row, previous }) => trace.begin[row] >= view.from && trace.begin[previous < 0 ? row : previous] <= view.to);
  if (inView.length > maxDrawnSteps) return;
  ctx.strokeStyle = theme.value;
  ctx.lineWidth = 1.8;
  for (const { row, previous } of inView) {
    if (previous < 0 || trace.kind(row) === Kind.note) continue;
    ctx.beginPath();
    ctx.moveTo(x(trace.begin[previous]), rowY(scene, previous));
    ctx.lineTo(x(trace.begin[row]), rowY(scene, row));
    ctx.stroke();
  }
  // Labels go to the first that ask for them, and the handle's request only repeats the command.
  const isMinor = ({ row }: PathStep) => Number(trace.row(row).outcome === "start" || trace.row(row).to.startsWith("node_handle#"));
  for (const step of inView.filter(({ row }) => trace.kind(row) !== Kind.note).sort((a, b) => isMinor(a) - isMinor(b))) {
    const [left, y] = [x(trace.begin[step.row]), rowY(scene, step.row)];
    drawGlyph(scene, step.row, left, y, 3.8);
    const text = step.text || `${abbreviate(trace.row(step.row).to, 18)}: ${trace.actorPaths.handling(step.row).text || "start"}`;
    const places = [y - 8, y + 9].flatMap((middle) => [{ x: left + 5, y: middle, align: 0 }, { x: left - 5, y: middle, align: 1 }]);
    labels.place(abbreviate(text, 44), { colour: theme.value, isBold: true }, places);
  }
}

function describeStep(trace: Trace, { row, text }: PathStep): string {
  const { kind, to, outcome } = trace.row(row);
  if (kind !== Kind.actor) return text || `violation: ${trace.withNames(trace.noteOf(row))}`;
  const handling = trace.actorPaths.handling(row);
  return `${handling.machine}/${abbreviate(to, 40)} ${outcome}${handling.text && `: ${handling.text}`}`;
}

/** Lists the steps around the selected row, each with the time since the one before it. */
export function pathList(trace: Trace, path: ActorPath | undefined, selected: number, select: (row: number) => void): HTMLElement[] {
  if (!path) return [];
  const at = Math.max(0, path.findLastIndex(({ row }) => row <= selected));
  const steps = path.slice(Math.max(0, at - maxStepsBefore), at + maxStepsAfter);
  const timeOf = (i: number) => Math.ceil(trace.begin[steps[Math.max(0, i)].row]);
  const list = linkList(steps.map((step, i) => ({
    when: timeOf(i) > timeOf(i - 1) ? `+${formatDuration(timeOf(i) - timeOf(i - 1))}` : "",
    text: abbreviate(describeStep(trace, step), 160),
    isCurrent: step.row === selected,
    follow: () => select(step.row),
  })));
  list.classList.add("path");
  return [element("h3", "", `Path through the actors${steps.length < path.length ? `: ${steps.length} of ${path.length} steps` : ""}`), list];
}

/** Lists the last commands before this row that were committed twice. */
export function duplicateList(trace: Trace, before: number, select: (row: number) => void): HTMLElement[] {
  const duplicates = trace.actorPaths.duplicates.filter(({ row }) => row < before).slice(-maxDuplicates);
  const list = linkList(duplicates.map(({ row, text }) => ({ when: formatTime(trace.begin[row]), text: abbreviate(text, 200), follow: () => select(row) })));
  list.classList.add("duplicates");
  return duplicates.length > 0 ? [element("h3", "error", "Committed twice for one request of a client"), list] : [];
}
