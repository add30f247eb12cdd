// The legend. It lists only what the trace has, so that it fits in a few lines.

import { DeliveryOutcome } from "../model/arrows";
import { isWrite, Outcome, Step } from "../model/operations";
import type { Role } from "../model/states";
import type { Trace } from "../model/trace";
import { fillRole, roleLetters, roleNames } from "./bands";
import { element } from "./dom";
import { hatch, type Theme } from "./theme";

/** A constant SVG element, or a function that paints a box. */
type Sample = string | ((ctx: CanvasRenderingContext2D, width: number, height: number) => void);
type Item = [isShown: boolean, name: string, sample: Sample];

const filled = (colour: string, shape: string, width = 12) => `<svg width="${width}" height="12" style="fill:var(--${colour})">${shape}</svg>`;
const stroked = (colour: string, shape: string) => `<svg width="22" height="12" style="fill:none;stroke:var(--${colour});stroke-width:1.5">${shape}</svg>`;
const bar = (colour: string, opacity: number) => filled(colour, `<rect width="16" height="8" y="2" opacity="${opacity}"/>`, 16);
const tick = (colour: string) => filled(colour, '<rect x="1" y="1" width="2" height="10"/>', 4);
const box = (fill: (ctx: CanvasRenderingContext2D) => string | CanvasPattern): Sample => (ctx, width, height) => {
  ctx.fillStyle = fill(ctx);
  ctx.fillRect(0, 0, width, height);
};

function roleItems(trace: Trace, theme: Theme): Item[] {
  const bands = trace.states.bands.flat();
  const roles: Role[] = ["leader", "candidate", "pre_candidate", "follower", "learner", "leaderless", "down"];
  const nameOf = (role: Role) => (trace.isForeign && role === "leader" ? "claims to lead" : roleNames[role]);
  return [
    ...roles.map((role): Item => [bands.some((b) => b.role === role), `${roleLetters[role]} ${nameOf(role)}`, (ctx, width, height) => fillRole(ctx, { theme }, role, 0, 0, width, height)]),
    [bands.some((b) => b.term > 0), trace.isForeign ? "number: term, inferred" : "number: term", ""],
    [bands.some((b) => b.paused), "paused", (ctx, width, height) => fillRole(ctx, { theme }, "unknown", 0, 0, width, height)],
    [trace.faults.some((f) => f.kind === "partition"), "partitioned", bar("warn", 0.15)],
    [trace.leaders.changes.some(({ hasRival }) => hasRival), "two leaders", filled("candidate", '<rect width="16" height="3" y="5"/>', 16)],
    [trace.isForeign && trace.output.some((o) => o.rows.length > 0), "output", tick("muted")],
  ];
}

function messageItems(trace: Trace): Item[] {
  const hasValues = trace.isForeign && trace.operations.all.some(isWrite);
  const has = (...outcomes: DeliveryOutcome[]) => outcomes.some((outcome) => trace.arrows.outcomes.includes(outcome));
  return [
    [true, "election", filled("election", '<path d="M6 1L11 6L6 11L1 6Z"/>')],
    [true, "replication", filled("replication", '<circle cx="6" cy="6" r="3.6"/>')],
    [true, "client", filled("client", '<rect x="2.6" y="2.6" width="6.8" height="6.8"/>')],
    [!trace.isForeign, "storage", filled("storage", '<path d="M6 1.6L10.6 10H1.4Z"/>')],
    [!trace.isForeign, "timer", tick("muted")],
    [trace.actorPaths.tracks.length > 0, "your actors, and their path", filled("value", '<path d="M6 10.4L10.6 2H1.4Z"/>')],
    [true, "other", filled("muted", '<circle cx="6" cy="6" r="2.4"/>')],
    [has(DeliveryOutcome.lost, DeliveryOutcome.dead), "lost", stroked("error", '<path d="M0 6H17M13 2L21 10M21 2L13 10"/>')],
    [has(DeliveryOutcome.duplicated), "duplicated", stroked("replication", '<path d="M0 4H22M0 8H22"/>')],
    [has(DeliveryOutcome.late), "delayed", stroked("replication", '<path stroke-dasharray="6 3" d="M0 6H24"/>')],
    [has(DeliveryOutcome.inFlight), "never handled", stroked("replication", '<path stroke-dasharray="1 3" d="M0 6H24"/>')],
    [!trace.isForeign, "causes and effects", stroked("accent", '<path d="M0 6H24"/>')],
    [hasValues, "brings the value", stroked("value", '<path stroke-width="2.5" d="M0 6H24"/>')],
    [hasValues, "has received it", bar("value", 0.3)],
  ];
}

function operationItems(trace: Trace, theme: Theme): Item[] {
  const { all } = trace.operations;
  return [
    [all.length > 0, "write", bar("client", 0.85)],
    [all.length > 0, "read", bar("client", 0.45)],
    [all.some((op) => op.attempts.some((a) => a.step === Step.redirected || a.step === Step.failed)), "redirected or refused", tick("warn")],
    [all.some((op) => op.outcome !== Outcome.ok && !op.isReplyUntraced), "no result", box((ctx) => hatch(ctx, theme.warn, false, 5))],
    [all.some((op) => op.isReplyUntraced), "reply not in the trace", bar("inactive", 1)],
    [all.some((op) => op.highlight > 0), "wrong reply", bar("error", 1)],
    [all.some((op) => op.linearizationRow >= 0), "takes effect", filled("foreground", '<path d="M6 2L10 6L6 10L2 6Z"/>')],
  ];
}

export function renderLegend(container: HTMLElement, trace: Trace, theme: Theme): void {
  const items = [...roleItems(trace, theme), ...messageItems(trace), ...operationItems(trace, theme)].filter(([isShown]) => isShown);
  container.replaceChildren(...items.map(([, name, sample]) => {
    const item = element("span");
    if (typeof sample === "string") item.innerHTML = sample;
    else sample(Object.assign(item.appendChild(element("canvas")), { width: 16, height: 11 }).getContext("2d")!, 16, 11);
    item.append(name);
    return item;
  }));
}
