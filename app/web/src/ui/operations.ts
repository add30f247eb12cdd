// Draws client operations as bars from call to reply, with their linearization points.

import { isNormal, isWrite, Outcome, Step, type ClientHistory, type Operation } from "../model/operations";
import { lowerBound } from "../model/sorted";
import { abbreviate } from "../format";
import { sizes } from "./layout";
import { faded, type Scene } from "./timeline";
import { hatch } from "./theme";

const minWidth = 2;
/** Above this density, successful operations are sampled. */
const maxPerPixel = 0.5;

interface Bar {
  op: Operation;
  left: number;
  right: number;
  top: number;
}

export function drawOperations(scene: Scene): void {
  const { ctx, trace, layout } = scene;
  layout.clients.forEach((client, i) => {
    const top = layout.clientsTop + i * sizes.client;
    ctx.fillStyle = scene.theme.line;
    ctx.fillRect(0, Math.round(top + sizes.client / 2), scene.width, 1);
    const bars = barsOf(scene, trace.operations.clientRows.get(client)!, top);
    for (const bar of bars) drawBar(scene, bar);
    ctx.globalAlpha = 1;
    labelBars(scene, bars);
  });
}

/** In the order of drawing. The chosen operation is on top. */
function barsOf(scene: Scene, history: ClientHistory, top: number): Bar[] {
  const { view, x, width } = scene;
  const begin = lowerBound(history.calls, view.from - history.maxLatency);
  const end = lowerBound(history.calls, view.to);
  const step = Math.max(1, Math.floor((end - begin) / (width * maxPerPixel)));
  const sampled: number[] = [];
  for (let i = begin; i < end; i += step) if (isNormal(history.list[i])) sampled.push(i);
  const chosen = scene.focus.operation ? history.list.indexOf(scene.focus.operation) : -1;
  const others = [...sampled, ...history.abnormal].filter((i) => i !== chosen);
  return (chosen < 0 ? others : [...others, chosen]).filter((i) => i < end && endOf(scene, history, i) >= view.from).map((i) => {
    const left = Math.max(-4, x(history.calls[i]));
    return { op: history.list[i], left, right: Math.min(width + 4, Math.max(x(endOf(scene, history, i)), left + minWidth)), top };
  });
}

/** An operation without a reply is drawn up to the next call in its row. If the reply may be in a missing file, it ends
 * where it has taken effect. */
function endOf({ trace }: Scene, history: ClientHistory, i: number): number {
  const { call, done, isReplyUntraced, linearizationTime } = history.list[i];
  if (isReplyUntraced && linearizationTime >= call) return linearizationTime;
  return done === Infinity ? Math.min(history.nextCalls[i], trace.last) : done;
}

/** `put k=v`, `get k → v`, `look{item: "tea"} → 2` */
export function summaryOf(op: Operation, length = 9): string {
  const [key, value, expected, result] = [op.key, op.value, op.expected, op.result].map((text) => abbreviate(text, length));
  const isEmptyRead = op.kind === "get" && op.outcome === Outcome.ok;
  const reply = op.outcome === Outcome.failed || op.result.includes(" ") ? abbreviate(op.result, 24) : result || (isEmptyRead ? '""' : "");
  const loop = op.mids.length >= 10 ? ` (${op.mids.length} attempts)` : "";
  if (op.fields) return `${op.kind}${abbreviate(op.fields, 4 * length)}${op.result && ` → ${abbreviate(op.result, 24)}`}`;
  return `${op.kind} ${key}${value && ` = ${value}`}${expected && ` if ${expected}`}${reply && ` → ${reply}`}${loop}`.trim();
}

const isEmphasized = ({ focus }: Scene, op: Operation) => op.highlight > 0 || op === focus.operation;

function drawBar(scene: Scene, { op, left, right, top }: Bar): void {
  const { ctx, theme, x, trace, focus } = scene;
  const height = sizes.client - 2;
  const y = top + 1;
  const alpha = focus.cone && !isEmphasized(scene, op) ? faded : 1;
  ctx.globalAlpha = alpha;
  if (op.highlight > 0) {
    ctx.fillStyle = theme.error;
    ctx.globalAlpha = op.highlight === 2 ? 1 : 0.5;
    ctx.fillRect(left, y, Math.max(right - left, 4), height);
  } else if (op.isReplyUntraced) {
    ctx.fillStyle = theme.inactive;
    ctx.fillRect(left, y, right - left, height);
  } else if (op.outcome !== Outcome.ok) {
    ctx.fillStyle = hatch(ctx, theme.warn, false, 5);
    ctx.fillRect(left, y, right - left, height);
  } else {
    ctx.fillStyle = theme.client;
    ctx.globalAlpha = alpha * (isWrite(op) ? 0.85 : 0.45);
    ctx.fillRect(left, y, right - left, height);
  }
  ctx.globalAlpha = alpha;
  if (right - left < 14) return;
  for (const a of op.attempts) {
    if (a.step !== Step.redirected && a.step !== Step.failed) continue;
    ctx.fillStyle = theme.warn;
    ctx.fillRect(x(trace.begin[a.row]) - 1, y - 1, 2, height + 2);
  }
  if (!Number.isNaN(op.linearizationTime)) diamond(ctx, theme.foreground, x(op.linearizationTime), y + height / 2, 4);
}

/** Puts each label on its bar, or else beside it, where no other bar is. */
function labelBars(scene: Scene, bars: Bar[]): void {
  const { labels, theme, focus } = scene;
  const others = focus.cone ? [] : bars.filter(({ op, left, right }) => !isEmphasized(scene, op) && right - left >= 14);
  const wanted = [...bars.filter(({ op }) => isEmphasized(scene, op)), ...others.reverse()];
  const middle = (bar: Bar) => bar.top + sizes.client / 2 + 0.5;
  const unplaced = wanted.filter((bar) => {
    const { op, left, right } = bar;
    const isSolid = op.highlight > 0 || op.outcome === Outcome.ok;
    const colour = op.highlight === 2 || (isNormal(op) && isWrite(op)) ? theme.background : theme.foreground;
    return !labels.place(summaryOf(op), { colour, isBold: isEmphasized(scene, op), isOnBar: isSolid, request: op }, [{ x: Math.max(left, 0) + 4, y: middle(bar), align: 0, right }]);
  });
  const placeBeside = (bar: Bar) => {
    const style = { colour: bar.op.highlight > 0 ? theme.error : theme.foreground, isBold: isEmphasized(scene, bar.op), request: bar.op };
    labels.place(summaryOf(bar.op), style, [{ x: bar.left - 4, y: middle(bar), align: 1 }, { x: bar.right + 4, y: middle(bar), align: 0 }]);
  };
  // The label of a wrong reply matters more than the bars that it covers.
  unplaced.filter(({ op }) => isEmphasized(scene, op)).forEach(placeBeside);
  if (unplaced.length > 0) for (const { left, right, top } of bars) labels.reserve(left, top + 1, right - left, sizes.client - 2);
  unplaced.filter(({ op }) => !isEmphasized(scene, op)).forEach(placeBeside);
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

/** The operation whose label is at this point, or else the one whose bar is on top there.
 * @param scene  must have been drawn */
export function operationAt(scene: Scene, px: number, py: number): Operation | undefined {
  const { layout, trace, labels } = scene;
  const client = layout.clients[Math.floor((py - layout.clientsTop) / sizes.client)];
  if (client === undefined || py < layout.clientsTop) return undefined;
  let best: Operation | undefined;
  let distance = 6;
  for (const { op, left, right } of barsOf(scene, trace.operations.clientRows.get(client)!, 0)) {
    const d = Math.max(left - px, px - right, 0);
    if (d <= distance) [best, distance] = [op, d];
  }
  return labels.requestAt(px, py) ?? best;
}
