// The causal cone of an event: its transitive causes and effects.

import type { Records } from "./records";

export interface CausalCone {
  /** From the earliest known cause to the event itself. */
  causes: number[];
  effects: number[];
  has(row: number): boolean;
  /** Whether `effects` was truncated at `maxEffects`. */
  truncated: boolean;
}

const maxEffects = 4000;

/** Does not follow timers into their effects: each heartbeat schedules the next one, so the cone would cover the
 * rest of the trace. */
export function causalCone(trace: Records, row: number): CausalCone {
  const causes: number[] = [];
  const seen = new Set<number>();
  for (let at = row; at >= 0 && !seen.has(at); at = trace.causes[at]) {
    causes.push(at);
    seen.add(at);
  }
  causes.reverse();
  const effects: number[] = [];
  const queue = [row];
  let truncated = false;
  while (queue.length > 0 && !truncated) {
    for (const effect of trace.effectsOf(queue.shift()!)) {
      const { from, outcome } = trace.row(effect);
      if (seen.has(effect) || from === "timer" || outcome === "timer") continue;
      truncated = effects.length >= maxEffects;
      if (truncated) break;
      seen.add(effect);
      effects.push(effect);
      queue.push(effect);
    }
  }
  return { causes, effects, truncated, has: (r) => seen.has(r) };
}
