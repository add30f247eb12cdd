// What the timeline emphasizes for a selected event.

import type { ActorPath } from "./actor_paths";
import { causalCone, type CausalCone } from "./causal_cone";
import { isWrite, type Operation } from "./operations";
import type { Trace } from "./trace";
import { followValue, writeInQuestion, type FollowedValue } from "./values";

export interface Focus {
  /** Events outside it fade. A trace of foreign replicas has no causes, and so no cone. */
  cone?: CausalCone;
  /** The operation that the selected event belongs to. */
  operation?: Operation;
  /** The value of the selected write, or else the one that a wrong reply is about. */
  value?: FollowedValue;
  /** The way through the user's own actors on which the event or its operation lies. */
  path?: ActorPath;
  /** Whether the row is in the cone or on the path, or a part of the operation. */
  has(row: number): boolean;
}

/** @param selected  a row, or -1
 * @param chosen  which of that row's operations is meant */
export function focusOn(trace: Trace, selected: number, chosen?: Operation): Focus {
  const operation = selected >= 0 ? (chosen ?? trace.operations.findByRow(selected)) : undefined;
  if (trace.isForeign) {
    const { culprit } = trace.operations;
    const write = operation && operation !== culprit && isWrite(operation) ? operation : culprit && writeInQuestion(trace, culprit);
    const has = (row: number) => row === selected || (operation?.attempts.some((attempt) => attempt.row === row) ?? false);
    return { operation, value: write && followValue(trace, write), has };
  }
  if (selected < 0) return { has: () => false };
  const cone = causalCone(trace, selected);
  // The causes of a reply are only its critical path. The effects of the request add the rest of the operation.
  const cones = [cone, ...(operation?.attempts.slice(-4) ?? []).map((attempt) => causalCone(trace, attempt.row))];
  const path = trace.actorPaths.find(selected, operation);
  const steps = new Set(path?.map(({ row }) => row));
  return { cone, operation, path, has: (row) => steps.has(row) || cones.some((c) => c.has(row)) };
}
