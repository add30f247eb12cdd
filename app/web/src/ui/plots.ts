// Latency and message rate, on the lanes' time axis.

import uPlot from "uplot";
import { histogram, lowerBound } from "../model/sorted";
import { formatDuration } from "../format";
import type { Trace } from "../model/trace";
import type { View } from "../view";
import { yAxis, decades, staticPlot } from "./chart";
import type { Theme } from "./theme";

const height = 96;
/** Of both plots, with their border. */
export const plotsHeight = 2 * height + 5;
const labelSize = 16;
const bins = 160;
/** Above this limit, the plot shows the median and the maximum of each bin. */
const maxPoints = 1500;

export class Plots {
  private latency?: uPlot;
  private rate?: uPlot;
  private readonly line = document.querySelector<HTMLElement>("#plots .cursor")!;

  constructor(
    private readonly trace: Trace,
    private readonly gutter: number,
  ) {}

  drawCursor(view: View, width: number): void {
    const x = ((view.cursor - view.from) / (view.to - view.from)) * width;
    this.line.hidden = x < 0 || x > width;
    this.line.style.transform = `translateX(${this.gutter + x}px)`;
  }

  draw(view: View, width: number, theme: Theme, rebuild: boolean): void {
    if (!this.latency || !this.rate || rebuild) this.build(width, theme);
    this.latency!.setSize({ width: width + this.gutter, height });
    this.rate!.setSize({ width: width + this.gutter, height });
    this.latency!.setData(this.latencies(view), false);
    this.rate!.setData(this.rates(view), false);
    const x = { min: view.from / 1e9, max: view.to / 1e9 };
    this.latency!.batch(() => {
      this.latency!.setScale("x", x);
      this.latency!.setScale("y", this.rangeOfLatency());
    });
    this.rate!.batch(() => {
      this.rate!.setScale("x", x);
      this.rate!.setScale("y", { min: 0, max: Math.max(1, ...(this.rate!.data[1] as number[])) * 1.1 });
    });
  }

  private build(width: number, theme: Theme): void {
    this.latency?.destroy();
    this.rate?.destroy();
    const axis = (label: string, values: (u: uPlot, v: number[]) => string[]): uPlot.Axis => ({
      ...yAxis(this.gutter - labelSize, theme, values), label, labelSize, labelFont: "11px system-ui",
    });
    const common = (): Pick<uPlot.Options, "width" | "height" | "cursor" | "legend" | "padding"> => ({
      ...staticPlot(width + this.gutter, height), padding: [8, 0, 6, 0],
    });
    const hidden: uPlot.Axis = { show: false };
    const points = (stroke: string, size: number): uPlot.Series => ({ stroke, paths: () => null, points: { show: true, size, fill: stroke, width: 0 } });
    this.latency = new uPlot(
      {
        ...common(),
        scales: { x: { time: false, auto: false }, y: { distr: 3, auto: false } },
        axes: [hidden, { ...axis("latency", (_, v) => v.map((n) => formatDuration(n * 1e6).replace(/\.0+(?= )/, ""))), splits: (u) => decades(u.scales.y.min!, u.scales.y.max!), filter: (_, v) => v }],
        series: [{}, points(theme.client, 3.5), points(theme.error, 4), points(theme.warn, 3)],
      },
      [[], [], [], []],
      document.querySelector<HTMLElement>("#latency")!,
    );
    this.rate = new uPlot(
      {
        ...common(),
        scales: { x: { time: false, auto: false }, y: { auto: false } },
        axes: [hidden, axis("messages/s", (_, v) => v.map((n) => (n >= 1e6 ? `${n / 1e6}M` : n >= 1000 ? `${n / 1000}k` : String(n))))],
        series: [
          {},
          { stroke: theme.replication, width: 1.2, fill: `${theme.replication}33`, paths: uPlot.paths.stepped!({ align: 1 }), points: { show: false } },
          { stroke: theme.error, width: 0, fill: theme.error, paths: uPlot.paths.bars!({ align: 1, size: [1], gap: 0 }), points: { show: false } },
        ],
      },
      [[], [], []],
      document.querySelector<HTMLElement>("#rate")!,
    );
  }

  private latencies(view: View): uPlot.AlignedData {
    const { completed, replyTimes } = this.trace.operations;
    const begin = lowerBound(replyTimes, view.from);
    const end = lowerBound(replyTimes, view.to);
    const inView = completed.slice(begin, end);
    const latencyOf = (o: (typeof inView)[number]) => (o.done - o.call) / 1e6;
    if (inView.length <= maxPoints)
      return [
        inView.map((o) => o.done / 1e9),
        inView.map((o) => (o.highlight > 0 ? null : latencyOf(o))),
        inView.map((o) => (o.highlight > 0 ? latencyOf(o) : null)),
        inView.map(() => null),
      ];
    const times: number[] = [];
    const median: number[] = [];
    const worst: number[] = [];
    const size = Math.ceil(inView.length / bins);
    for (let i = 0; i < inView.length; i += size) {
      const part = inView.slice(i, i + size);
      const sorted = part.map(latencyOf).sort((a, b) => a - b);
      times.push(part[part.length >> 1].done / 1e9);
      median.push(sorted[sorted.length >> 1]);
      worst.push(sorted.at(-1)!);
    }
    return [times, median, times.map(() => null), worst];
  }

  private rangeOfLatency(): { min: number; max: number } {
    const values = this.latency!.data.slice(1).flatMap((column) => Array.from(column as number[])).filter((v) => v > 0);
    const min = values.reduce((a, b) => Math.min(a, b), 1);
    const max = values.reduce((a, b) => Math.max(a, b), min);
    return { min: 10 ** Math.floor(Math.log10(min)), max: 10 ** Math.max(Math.ceil(Math.log10(max)), Math.floor(Math.log10(min)) + 1) };
  }

  private rates(view: View): uPlot.AlignedData {
    const span = (view.to - view.from) / 1e9;
    const at = Array.from({ length: bins + 1 }, (_, i) => view.from / 1e9 + (span * i) / bins);
    const perSecond = (times: Float64Array) => {
      const counts = Array.from(histogram(times, view.from, view.to, bins), (n) => (n * bins) / span);
      return [...counts, counts.at(-1)!];
    };
    return [at, perSecond(this.trace.networkTimes), perSecond(this.trace.arrows.lostTimes).map((n) => (n === 0 ? null : n))];
  }
}
