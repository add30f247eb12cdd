// A minimap of the whole run: leaders, faults and the visible range. It is as wide as the time axis, so that both have
// the same scale when the whole run is shown. Otherwise a funnel leads from the visible range to the axis.

import { brushX, type BrushBehavior, type D3BrushEvent } from "d3-brush";
import { scaleLinear } from "d3-scale";
import { select } from "d3-selection";
import { formatRoughDuration, shortNames } from "../format";
import type { Trace } from "../model/trace";
import type { View } from "../view";
import { fillRole } from "./bands";
import { find } from "./dom";
import type { Timeline } from "./timeline";
import { hatch } from "./theme";

const height = 42;
const funnelHeight = 20;
const leaderTop = 4;
const leaderHeight = 16;

export class Overview {
  private readonly canvas = document.querySelector<HTMLCanvasElement>("#overview canvas")!;
  private readonly svg = select(document.querySelector<SVGSVGElement>("#overview svg")!);
  private readonly brush: BrushBehavior<unknown>;
  private readonly x = scaleLinear();
  private width = 0;
  private isSyncing = false;

  constructor(
    private readonly trace: Trace,
    private readonly timeline: Timeline,
    private readonly violation: number,
  ) {
    find("#run-length").textContent = formatRoughDuration(trace.last - trace.first);
    this.brush = brushX().on("brush end", (event: D3BrushEvent<unknown>) => {
      if (this.isSyncing || !event.sourceEvent || !event.selection) return;
      const [left, right] = event.selection as [number, number];
      timeline.show(this.x.invert(left), this.x.invert(right));
    });
  }

  draw(view: View, changed: Set<keyof View>): void {
    const { width } = this.timeline;
    if (width !== this.width || changed.has("expanded")) this.resize(width);
    if (!changed.has("from") && !changed.has("to") && !changed.has("axis")) return;
    const [first, last] = this.timeline.fullRange();
    this.canvas.parentElement!.classList.toggle("whole", view.axis === "time" && view.to - view.from >= (last - first) * 0.999);
    const left = this.x(view.from);
    const right = Math.max(this.x(view.to), left + 3);
    find("#funnel polygon").setAttribute("points", `${left},0 ${right},0 ${width},${funnelHeight} 0,${funnelHeight}`);
    this.isSyncing = true;
    this.svg.select<SVGGElement>("g").call(this.brush.move, [left, right]);
    this.isSyncing = false;
  }

  private resize(width: number): void {
    this.width = width;
    this.x.domain(this.timeline.fullRange()).range([0, width]);
    this.brush.extent([[0, 0], [width, height]]);
    this.svg.attr("width", width).attr("height", height).select<SVGGElement>("g").call(this.brush);
    const ratio = devicePixelRatio || 1;
    this.canvas.width = Math.round(width * ratio);
    this.canvas.height = Math.round(height * ratio);
    const ctx = this.canvas.getContext("2d")!;
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    this.drawAll(ctx);
  }

  /** A gap between the bars is a time without a leader. Those of two leaders at once are underlined. */
  private drawLeaders(ctx: CanvasRenderingContext2D): void {
    const { trace, x, timeline: { theme } } = this;
    const names = shortNames(trace.replicas, 10);
    ctx.font = "600 10.5px system-ui, sans-serif";
    for (const [i, { leader, hasRival, from, to }] of trace.leaders.changes.entries()) {
      if (!leader) continue;
      const [left, right] = [x(from), Math.max(x(to), x(from) + 2)];
      const goesOn = trace.leaders.changes[i + 1]?.leader === leader;
      fillRole(ctx, { theme }, "leader", left, leaderTop, right - left + (goesOn ? 1 : -1), leaderHeight);
      ctx.fillStyle = theme.candidate;
      if (hasRival) ctx.fillRect(left, leaderTop + leaderHeight - 3, right - left, 3);
      const texts = [trace.replicas[leader.replica], names[leader.replica]].flatMap((name) => (leader.term > 0 ? [`${name} · term ${leader.term}`, name] : [name]));
      const fitting = texts.find((text) => ctx.measureText(text).width < right - left - 10);
      ctx.fillStyle = theme.background;
      if (fitting) ctx.fillText(fitting, left + 5, leaderTop + leaderHeight / 2 + 0.5);
    }
  }

  private drawAll(ctx: CanvasRenderingContext2D): void {
    const { theme } = this.timeline;
    const { trace, x } = this;
    ctx.clearRect(0, 0, this.width, height);
    ctx.fillStyle = theme.surface;
    ctx.fillRect(0, leaderTop, this.width, leaderHeight);
    ctx.textBaseline = "middle";
    this.drawLeaders(ctx);
    const names = shortNames(trace.replicas, 10);
    let textEnd = 0;
    ctx.font = "10.5px system-ui, sans-serif";
    for (const s of trace.faults) {
      if (s.kind === "other") continue;
      const [left, right] = [x(s.from), x(s.to)];
      ctx.fillStyle = s.kind === "partition" ? theme.warn : hatch(ctx, theme.muted, s.kind === "kill", 4);
      ctx.fillRect(left, 23, Math.max(2, right - left), 4);
      ctx.fillStyle = theme.foreground;
      ctx.fillRect(left, 22, 1, 8);
      const text = s.kind === "partition" ? "partition" : `${s.replicas.map((r) => names[r]).join(" ")} ${s.label}`;
      if (left < textEnd) continue;
      ctx.fillText(text, Math.min(left, this.width - ctx.measureText(text).width), 36);
      textEnd = left + ctx.measureText(text).width + 8;
    }
    if (this.violation >= 0) {
      ctx.fillStyle = theme.error;
      ctx.fillRect(x(this.violation) - 1.5, 0, 3, height);
    }
  }
}
