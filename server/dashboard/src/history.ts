// Charts of recent roles, request rate, latency, errors and sync time.

import uPlot from "uplot";
import { formatDuration } from "../../../app/web/src/format";
import { paintBand } from "../../../app/web/src/ui/bands";
import { yAxis, decades, staticPlot } from "../../../app/web/src/ui/chart";
import { element, find } from "../../../app/web/src/ui/dom";
import { readTheme, type Theme } from "../../../app/web/src/ui/theme";
import { bandsOf, isReachable, padded, type ClusterStatus } from "./status";

const laneHeight = 24;
const bandHeight = 18;
const chartHeight = 140;
/** Space for half of the last axis label. */
const rightEdge = 14;
const axisWidth = 56;
const minute = 60;
/** The latency axis starts at no less than 10^minDecade microseconds. */
const minDecade = 1;

/** The CSS variable with a node's colour. Colours repeat after six nodes. */
export const nodeColour = (n: number) => `--term-${n % 6}`;

export class HistoryCharts {
  private plots?: Record<"rate" | "latency" | "errors" | "sync", uPlot>;
  /** The plots are rebuilt when this key changes. */
  private plotKey = "";
  /** In seconds. */
  private span = 0;

  draw(status: ClusterStatus): void {
    this.span = Math.min(status.span, Math.max(minute, ...status.servers.map((s) => s.roles.length)));
    find("#history-span").textContent = `the last ${this.span} s`;
    const theme = readTheme();
    const width = find("#history").clientWidth;
    const gutter = parseFloat(getComputedStyle(document.documentElement).getPropertyValue("--gutter"));
    this.drawLanes(status, theme, width - gutter - rightEdge);
    const plotKey = `${status.servers.map((s) => s.id).join()} ${theme.foreground}`;
    if (plotKey !== this.plotKey) this.build(status, theme);
    this.plotKey = plotKey;
    this.fill(status);
  }

  private drawLanes(status: ClusterStatus, theme: Theme, width: number): void {
    const canvas = find<HTMLCanvasElement>("#lanes");
    const height = status.servers.length * laneHeight;
    const ratio = devicePixelRatio || 1;
    [canvas.style.width, canvas.style.height] = [`${width}px`, `${height}px`];
    [canvas.width, canvas.height] = [Math.round(width * ratio), Math.round(height * ratio)];
    const ctx = canvas.getContext("2d")!;
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    const x = (second: number) => width * (1 + second / this.span);
    const names = status.servers.map((s, i) => {
      for (const b of bandsOf(s, status.terms)) paintBand(ctx, theme, b, x(b.from), x(b.to), i * laneHeight, bandHeight);
      const name = element("div", "", s.name);
      name.style.top = `${i * laneHeight}px`;
      return name;
    });
    find("#gutter").replaceChildren(...names);
  }

  private build(status: ClusterStatus, theme: Theme): void {
    for (const plot of Object.values(this.plots ?? {})) plot.destroy();
    const colour = (i: number) => theme.terms[i % theme.terms.length];
    const time: uPlot.Axis = {
      stroke: theme.muted, font: "11px system-ui", size: 18, gap: 4, grid: { stroke: theme.line, width: 1 }, ticks: { show: false },
      splits: (u) => timeTicks(u.scales.x.min!), filter: (_, v) => v, values: (_, v) => v.map((s) => (s === 0 ? "now" : s % minute === 0 ? `${s / minute} min` : `${s} s`)),
    };
    const line = (stroke: string, width: number): uPlot.Series => ({ stroke, width, points: { show: false, filter: isolatedSamples, size: 2 * width + 1, fill: stroke }, spanGaps: false });
    const plot = (id: string, y: uPlot.Scale, axis: uPlot.Axis, series: uPlot.Series[]) => {
      const scales: uPlot.Scales = { x: { time: false, range: () => [-this.span, 0] }, y };
      return new uPlot({ ...staticPlot(find(id).clientWidth, chartHeight), padding: [8, rightEdge, 0, 0], scales, axes: [time, axis], series: [{}, ...series] }, [[]], find(id));
    };
    const ratePlot = (id: string, series: uPlot.Series[]) =>
      plot(id, { range: (_, __, max) => [0, Math.max(10, max * 1.1)] }, yAxis(axisWidth, theme, (_, v) => v.map((n) => (n >= 1000 ? `${n / 1000}k` : String(n)))), series);
    const timePlot = (id: string, colours: string[]) => {
      const axis = yAxis(axisWidth, theme, (_, v) => v.map((us) => formatDuration(us * 1000).replace(/\.0+(?= )/, "")));
      const series = [...colours.map((c) => line(c, 2)), ...colours.map((c) => line(c, 0.8))];
      return plot(id, { distr: 3, range: (_, min, max) => wholeDecades(min, max) }, { ...axis, splits: (u) => decades(u.scales.y.min!, u.scales.y.max!), filter: (_, v) => v }, series);
    };
    const colours = status.servers.map((_, i) => colour(i));
    this.plots = {
      rate: ratePlot("#rate", colours.map((c) => line(c, 1.8))),
      latency: timePlot("#latency", colours),
      errors: ratePlot("#errors", [line(theme.error, 1.8)]),
      sync: timePlot("#sync", [colour(status.servers.findIndex((s) => s.is_self))]),
    };
  }

  private fill(status: ClusterStatus): void {
    const { span } = this;
    const { servers, local } = status;
    const plots = this.plots!;
    const seconds = Array.from({ length: span }, (_, i) => i + 1 - span);
    // Zero means that there were no replies, and cannot be shown on a logarithmic axis.
    const times = (list: number[]) => padded(list, span).map((us) => us || null);
    const rates = (s: (typeof servers)[number]) => padded(s.commands, span).map((n, i) => (s.roles.at(i - span) === "x" ? null : n));
    for (const plot of Object.values(plots)) plot.setSize({ width: plot.root.parentElement!.clientWidth, height: chartHeight });
    plots.rate.setData([seconds, ...servers.map(rates)]);
    plots.latency.setData([seconds, ...servers.map((s) => times(s.median_us)), ...servers.map((s) => times(s.tail_us))]);
    plots.errors.setData([seconds, padded(local.errors, span)]);
    plots.sync.setData([seconds, times(local.sync_median_us), times(local.sync_tail_us)]);
    const total = servers.filter(isReachable).reduce((sum, s) => sum + (s.commands.at(-1) ?? 0), 0);
    find("#rate-now").textContent = `${total.toLocaleString("en").replaceAll(",", " ")} now`;
  }
}

/** A sample between two gaps has no line, so it needs a dot. */
function isolatedSamples(plot: uPlot, series: number): number[] {
  const values = plot.data[series];
  return Array.from(values, (_, i) => i).filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null);
}

/** Omits the leftmost tick, which would collide with the lowest label of the y axis. */
function timeTicks(first: number): number[] {
  const step = -first > 2 * minute ? minute : minute / 2;
  return Array.from({ length: Math.ceil(-first / step) }, (_, i) => -i * step);
}

/** Rounds a range in microseconds outward to powers of ten. */
function wholeDecades(min: number | null, max: number | null): [number, number] {
  if (!min || !max) return [100, 10_000];
  const from = Math.max(minDecade, Math.floor(Math.log10(min)));
  return [10 ** from, 10 ** Math.max(Math.ceil(Math.log10(max)), from + 1)];
}
