// The last minutes: who led, how much was asked, and how long answers took. All on one axis of time.

import uPlot from "uplot";
import { length } from "../format";
import { paintBand } from "../ui/bands";
import { axisAt, decades, still } from "../ui/chart";
import { element, find } from "../ui/dom";
import { readTheme, type Theme } from "../ui/theme";
import { bandsOf, isHeard, padded, type News } from "./news";

const laneHeight = 24;
const bandHeight = 18;
const chartHeight = 170;
/** Room for half of the last label. */
const rightEdge = 12;
const minute = 60;
/** Of microseconds: an answer that takes less waits for nobody. */
const leastDecade = 1;

/** As in the style sheet; one for each server, as long as there are enough. */
export const colourOfServer = (n: number) => `--term-${n % 6}`;

export class Past {
  private rate?: uPlot;
  private latency?: uPlot;
  /** What the plots were made for. */
  private made = "";
  /** In seconds. */
  private span = 0;

  draw(news: News): void {
    this.span = Math.min(news.span, Math.max(minute, ...news.servers.map((s) => s.roles.length)));
    const theme = readTheme();
    const width = find("#past").clientWidth;
    const gutter = parseFloat(getComputedStyle(document.documentElement).getPropertyValue("--gutter"));
    this.drawLanes(news, theme, width - gutter - rightEdge);
    const wanted = `${news.servers.map((s) => s.id).join()} ${theme.ink} ${gutter}`;
    if (wanted !== this.made) this.build(news, theme, width, gutter);
    this.made = wanted;
    this.fill(news, width);
  }

  private drawLanes(news: News, theme: Theme, width: number): void {
    const canvas = find<HTMLCanvasElement>("#lanes");
    const height = news.servers.length * laneHeight;
    const ratio = devicePixelRatio || 1;
    [canvas.style.width, canvas.style.height] = [`${width}px`, `${height}px`];
    [canvas.width, canvas.height] = [Math.round(width * ratio), Math.round(height * ratio)];
    const ctx = canvas.getContext("2d")!;
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    const x = (second: number) => width * (1 + second / this.span);
    const names = news.servers.map((s, i) => {
      for (const b of bandsOf(s, news.terms)) paintBand(ctx, theme, b, x(b.from), x(b.to), i * laneHeight, bandHeight);
      const name = element("div", "", s.name);
      name.style.top = `${i * laneHeight}px`;
      return name;
    });
    find("#gutter").replaceChildren(...names);
  }

  private build(news: News, theme: Theme, width: number, gutter: number): void {
    this.rate?.destroy();
    this.latency?.destroy();
    const colour = (i: number) => theme.terms[i % theme.terms.length];
    const time: uPlot.Axis = {
      stroke: theme.muted, font: "11px system-ui", size: 18, gap: 4, grid: { stroke: theme.line, width: 1 }, ticks: { show: false },
      splits: (u) => minutes(u.scales.x.min!), filter: (_, v) => v, values: (_, v) => v.map((s) => (s === 0 ? "now" : `${s / minute} min`)),
    };
    const options = (): uPlot.Options => ({ ...still(width, chartHeight), padding: [8, rightEdge, 0, 0], series: [{}] });
    const line = (i: number, thickness: number): uPlot.Series => ({ stroke: colour(i), width: thickness, points: { show: false }, spanGaps: false });
    this.rate = new uPlot(
      {
        ...options(),
        scales: { x: { time: false, range: () => [-this.span, 0] }, y: { range: (_, __, most) => [0, Math.max(10, most * 1.1)] } },
        axes: [time, axisAt(gutter, theme, (_, v) => v.map((n) => (n >= 1000 ? `${n / 1000}k` : String(n))))],
        series: [{}, ...news.servers.map((_, i) => line(i, 1.8))],
      },
      [[]],
      find("#rate"),
    );
    this.latency = new uPlot(
      {
        ...options(),
        scales: { x: { time: false, range: () => [-this.span, 0] }, y: { distr: 3, range: (_, least, most) => wholeDecades(least, most) } },
        axes: [time, { ...axisAt(gutter, theme, (_, v) => v.map((us) => length(us * 1000).replace(/\.0+(?= )/, ""))), splits: (u) => decades(u.scales.y.min!, u.scales.y.max!), filter: (_, v) => v }],
        series: [{}, ...news.servers.map((_, i) => line(i, 2)), ...news.servers.map((_, i) => line(i, 0.8))],
      },
      [[]],
      find("#latency"),
    );
  }

  private fill(news: News, width: number): void {
    const { span } = this;
    const { servers } = news;
    const seconds = Array.from({ length: span }, (_, i) => i + 1 - span);
    // Where nothing was answered nothing took any time, and a logarithm has no place for it.
    const times = (list: number[]) => padded(list, span).map((us) => us || null);
    const heard = (s: (typeof servers)[number]) => padded(s.commands, span).map((n, i) => (s.roles.at(i - span) === "x" ? null : n));
    this.rate!.setSize({ width, height: chartHeight });
    this.latency!.setSize({ width, height: chartHeight });
    this.rate!.setData([seconds, ...servers.map(heard)]);
    this.latency!.setData([seconds, ...servers.map((s) => times(s.median_us)), ...servers.map((s) => times(s.tail_us))]);
    const all = servers.filter(isHeard).reduce((sum, s) => sum + (s.commands.at(-1) ?? 0), 0);
    find("#rate-now").textContent = `${all.toLocaleString("en").replaceAll(",", " ")} now`;
  }
}

/** Without the first, where the other axis has its lowest label. */
function minutes(first: number): number[] {
  return Array.from({ length: Math.ceil(-first / minute) }, (_, i) => -i * minute);
}

/** Of microseconds. */
function wholeDecades(least: number | null, most: number | null): [number, number] {
  if (!least || !most) return [100, 10_000];
  const from = Math.max(leastDecade, Math.floor(Math.log10(least)));
  return [10 ** from, 10 ** Math.max(Math.ceil(Math.log10(most)), from + 1)];
}
