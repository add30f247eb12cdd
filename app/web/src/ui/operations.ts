// Draws client operations as bars from call to reply, with their linearization points.

import { Outcome, Step, type ClientHistory, type Operation } from "../model/operations";
import { lowerBound } from "../model/sorted";
import { sizes } from "./layout";
import type { Scene } from "./timeline";
import { hatch } from "./theme";

const minWidth = 2;
/** Above this density, successful operations are sampled. */
const maxPerPixel = 0.5;

export function drawOperations(scene: Scene): void {
  const { trace, layout } = scene;
  layout.clients.forEach((client, i) => {
    const y = layout.clientsTop + i * sizes.client;
    scene.ctx.fillStyle = scene.theme.line;
    scene.ctx.fillRect(0, Math.round(y + sizes.client / 2), scene.width, 1);
    const history = trace.operations.clientRows.get(client);
    if (history) drawClient(scene, history, y);
  });
}

function drawClient(scene: Scene, history: ClientHistory, top: number): void {
  const { from, to } = scene.view;
  const begin = lowerBound(history.calls, from - history.maxLatency);
  const end = lowerBound(history.calls, to);
  const step = Math.max(1, Math.floor((end - begin) / (scene.width * maxPerPixel)));
  for (let i = begin; i < end; i += step) drawOperation(scene, history.list[i], top, endOf(scene, history, i), hasLabelSpace(history, i));
  for (const i of history.abnormal) if (history.calls[i] < to) drawOperation(scene, history.list[i], top, endOf(scene, history, i), hasLabelSpace(history, i));
}

/** Whether the operation overlaps neither neighbour, which leaves space for a label. */
function hasLabelSpace(history: ClientHistory, i: number): boolean {
  return history.list[i].done <= history.nextCalls[i] && (i === 0 || history.list[i - 1].done <= history.calls[i]);
}

/** An operation without a reply is drawn up to the next call in its row. */
function endOf({ trace }: Scene, history: ClientHistory, i: number): number {
  const { done } = history.list[i];
  return done === Infinity ? Math.min(history.nextCalls[i], trace.last) : done;
}

function drawOperation({ ctx, theme, x, width, view, trace }: Scene, op: Operation, top: number, end: number, hasLabelSpace: boolean): void {
  if (end < view.from) return;
  const left = Math.max(-4, x(op.call));
  const right = Math.min(width + 4, Math.max(x(end), left + minWidth));
  const height = sizes.client - 5;
  const y = top + 2.5;
  const failed = op.outcome === Outcome.unanswered || op.outcome === Outcome.failed;
  const isRead = !failed && op.index === 0; // reads have no log entry
  if (op.highlight > 0) {
    // A counterexample is never dimmed.
    const alpha = ctx.globalAlpha;
    ctx.fillStyle = theme.error;
    ctx.globalAlpha = op.highlight === 2 ? 1 : 0.5;
    ctx.fillRect(left, y - 1, Math.max(right - left, 4), height + 2);
    ctx.globalAlpha = alpha;
  } else if (failed) {
    ctx.fillStyle = hatch(ctx, theme.warn, false, 5);
    ctx.fillRect(left, y, right - left, height);
    ctx.fillStyle = theme.warn;
    ctx.fillRect(left, y - 1, 2, height + 2);
  } else {
    ctx.fillStyle = theme.client;
    ctx.globalAlpha *= isRead ? 0.45 : 0.85;
    ctx.fillRect(left, y, right - left, height);
    ctx.globalAlpha /= isRead ? 0.45 : 0.85;
  }
  if (right - left < 14) return;
  for (const a of op.attempts) {
    if (a.step !== Step.redirected && a.step !== Step.failed) continue;
    ctx.fillStyle = theme.warn;
    ctx.fillRect(x(trace.begin[a.row]) - 1, y - 2, 2, height + 4);
  }
  if (!Number.isNaN(op.linearizationTime)) diamond(ctx, theme.foreground, x(op.linearizationTime), y + height / 2, 4);
  if (hasLabelSpace && right - left > 90) {
    ctx.font = "10px system-ui, sans-serif";
    ctx.textBaseline = "middle";
    ctx.fillStyle = op.highlight === 2 || !isRead ? theme.background : theme.foreground;
    const text = `${op.kind} ${op.key.slice(0, 6)}`;
    if (Math.abs(x(op.linearizationTime) - left - 30) > 40 || Number.isNaN(op.linearizationTime)) ctx.fillText(text, Math.max(left, 0) + 5, y + height / 2 + 0.5);
  }
}

function diamond(ctx: CanvasRenderingContext2D, colour: string, x: number, y: number, s: number): void {
  ctx.fillStyle = colour;
  ctx.beginPath();
  ctx.moveTo(x, y - s);
  ctx.lineTo(x + s, y);
  ctx.lineTo(x, y + s);
  ctx.lineTo(x - s, y);
  ctx.fill();
}

/** The operation at this point, if any. */
export function operationAt(scene: Scene, px: number, py: number): Operation | undefined {
  const { layout, trace, x } = scene;
  const client = layout.clients[Math.floor((py - layout.clientsTop) / sizes.client)];
  if (client === undefined || py < layout.clientsTop) return undefined;
  const history = trace.operations.clientRows.get(client)!;
  let best: Operation | undefined;
  let distance = 6;
  history.list.forEach((op, i) => {
    const d = Math.max(x(op.call) - px, px - x(endOf(scene, history, i)), 0);
    if (d < distance) [best, distance] = [op, d];
  });
  return best;
}
