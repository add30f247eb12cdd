// The horizontal axis: by time, or by the order of events.

import type { Trace } from "./trace";
import { upperBound } from "./sorted";

export type AxisKind = "time" | "events";

/** A strictly increasing map from times to positions. Equal distances between positions get equal widths. */
export interface Axis {
  position(time: number): number;
  time(position: number): number;
  /** The distance between the edges of the view at maximum zoom. */
  minSpan: number;
}

export const timeAxis: Axis = { position: (time) => time, time: (position) => position, minSpan: 2_000 };

/** The steps before the first and after the last event. */
const marginSteps = 4;

/** Gives one step to each event and each arrival of a message. Lines that a replica prints in a row share a step. */
export function eventAxis(trace: Trace, [first, last]: [number, number]): Axis {
  const continuesOutput = (row: number) => row > 0 && trace.isOutput(row) && trace.isOutput(row - 1) && trace.replica(row) === trace.replica(row - 1);
  const events = trace.begin.filter((_, row) => !continuesOutput(row) && !trace.operations.foldedRows.has(row));
  // The arrival at one of Troupe's replicas is an event already.
  const arrivals = trace.isForeign ? trace.arrows.arrived.filter((time) => time < trace.last) : [];
  const margins = Array.from({ length: marginSteps }, (_, i) => i / marginSteps).flatMap((part) => [first + (trace.first - first) * part, last - (last - trace.last) * part]);
  const all = new Float64Array(events.length + arrivals.length + margins.length);
  all.set(events);
  all.set(arrivals, events.length);
  all.set(margins, events.length + arrivals.length);
  const times = all.sort().filter((time, i) => time !== all[i - 1]);
  const clamp = (step: number) => Math.max(0, Math.min(times.length - 2, step));
  return {
    position(time) {
      const step = clamp(upperBound(times, time) - 1);
      return step + (time - times[step]) / (times[step + 1] - times[step]);
    },
    time(position) {
      const step = clamp(Math.floor(position));
      return times[step] + (position - step) * (times[step + 1] - times[step]);
    },
    minSpan: 4,
  };
}
