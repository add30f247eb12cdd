// What all plots have in common.

import type uPlot from "uplot";
import type { Theme } from "./theme";

/** A plot that only shows. */
export function still(width: number, height: number): Pick<uPlot.Options, "width" | "height" | "cursor" | "legend"> {
  return { width, height, cursor: { show: false }, legend: { show: false } };
}

/** At the left, with lines across the plot. */
export function axisAt(size: number, theme: Theme, values: (u: uPlot, v: number[]) => string[]): uPlot.Axis {
  return { scale: "y", size, font: "10.5px system-ui", stroke: theme.muted, grid: { stroke: theme.line, width: 1 }, ticks: { show: false }, values, space: 22 };
}

/** 0.1, 1, 10 and so on: what lies between says nothing. */
export function decades(min: number, max: number): number[] {
  const all: number[] = [];
  const step = Math.log10(max / min) > 4 ? 2 : 1;
  for (let e = Math.round(Math.log10(min)); e <= Math.round(Math.log10(max)); e += step) all.push(Number(`1e${e}`));
  return all;
}
