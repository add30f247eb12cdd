// Options shared by all plots.

import type uPlot from "uplot";
import type { Theme } from "./theme";

/** Options for a non-interactive plot. */
export function staticPlot(width: number, height: number): Pick<uPlot.Options, "width" | "height" | "cursor" | "legend"> {
  return { width, height, cursor: { show: false }, legend: { show: false } };
}

/** A y axis with horizontal grid lines. */
export function yAxis(size: number, theme: Theme, values: (u: uPlot, v: number[]) => string[]): uPlot.Axis {
  return { scale: "y", size, font: "10.5px system-ui", stroke: theme.muted, grid: { stroke: theme.line, width: 1 }, ticks: { show: false }, values, space: 22 };
}

/** Ticks for a logarithmic axis: 0.1, 1, 10 and so on. */
export function decades(min: number, max: number): number[] {
  const all: number[] = [];
  const step = Math.log10(max / min) > 4 ? 2 : 1;
  for (let e = Math.round(Math.log10(min)); e <= Math.round(Math.log10(max)); e += step) all.push(Number(`1e${e}`));
  return all;
}
