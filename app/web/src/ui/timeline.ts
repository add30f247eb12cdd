// The time axis and the canvas. Handles panning and zooming, and provides the scene to the drawing functions.

import { axisTop } from "d3-axis";
import { scaleLinear, type ScaleLinear } from "d3-scale";
import { pointer, select, type Selection } from "d3-selection";
import { zoom, zoomIdentity, type D3ZoomEvent, type ZoomBehavior } from "d3-zoom";
import { eventAxis, timeAxis, type Axis, type AxisKind } from "../model/axis";
import type { Range } from "../model/bookmarks";
import type { Focus } from "../model/focus";
import type { Trace } from "../model/trace";
import { marginOf } from "../model/views";
import { formatTime } from "../format";
import type { View, ViewStore } from "../view";
import { Labels } from "./labels";
import { fitLayout, type Layout } from "./layout";
import { plotsHeight } from "./plots";
import { readTheme, type Theme } from "./theme";

export interface Scene {
  ctx: CanvasRenderingContext2D;
  trace: Trace;
  view: View;
  layout: Layout;
  theme: Theme;
  width: number;
  x: Scale;
  focus: Focus;
  labels: Labels;
}

/** Maps times to pixels. */
export interface Scale {
  (time: number): number;
  invert(pixel: number): number;
}

/** The opacity of what lies outside a causal cone. */
export const faded = 0.3;

export class Timeline {
  theme: Theme = readTheme();
  layout: Layout;
  width = 0;
  /** Maps the positions of the whole run to pixels. */
  private readonly fullScale: ScaleLinear<number, number> = scaleLinear();
  private eventAxis?: Axis;
  private readonly zoom: ZoomBehavior<HTMLCanvasElement, unknown>;
  private readonly canvas: Selection<HTMLCanvasElement, unknown, null, undefined>;
  private readonly ticks = select(document.querySelector<SVGGElement>("#axis g")!);
  private isSyncing = false;

  constructor(
    private readonly trace: Trace,
    private readonly store: ViewStore,
    readonly element: HTMLCanvasElement,
  ) {
    this.layout = this.fitLayout(store.current);
    this.canvas = select(element);
    this.zoom = zoom<HTMLCanvasElement, unknown>()
      .filter((event: Event) => !(event as MouseEvent).button && !(event instanceof WheelEvent && event.shiftKey))
      .on("zoom", (event: D3ZoomEvent<HTMLCanvasElement, unknown>) => {
        if (this.isSyncing) return;
        const [from, to] = event.transform.rescaleX(this.fullScale).domain().map(this.axis().time);
        store.set({ from, to });
      });
    this.canvas.call(this.zoom).on("dblclick.zoom", null);
    element.addEventListener("wheel", (event) => event.shiftKey && this.pan(event), { passive: false });
    const observer = new ResizeObserver(() => this.resize());
    observer.observe(element.parentElement!);
    observer.observe(element.closest("#timeline")!);
    observer.observe(document.querySelector("#funnel")!); // a long caption takes a second line
    this.resize();
  }

  fullRange(): [number, number] {
    return [this.trace.first - marginOf(this.trace), this.trace.last + marginOf(this.trace)];
  }

  /** The nearest range that can be shown. */
  private clamp(from: number, to: number, kind: AxisKind): [number, number] {
    const axis = this.axis(kind);
    const [first, last] = this.fullRange().map(axis.position);
    const [left, right] = [from, to].map((time) => Math.max(first, Math.min(last, axis.position(time))));
    return this.clampPositions(axis, left, right);
  }

  /** The range that shows a bookmark. By order, idle time takes no space, so it gets a margin. */
  frame([from, to]: Range, kind: AxisKind): Range {
    const axis = this.axis(kind);
    const [left, right] = this.clamp(from, to, kind).map(axis.position);
    const margin = kind === "time" ? 0 : (right - left) * 0.04;
    return this.clampPositions(axis, left - margin, right + margin);
  }

  show(wantedFrom: number, wantedTo: number, axis = this.store.current.axis): void {
    const [from, to] = this.clamp(wantedFrom, wantedTo, axis);
    this.store.set({ from, to, axis });
    this.syncZoom();
  }

  /** Centres the view on this time if it is outside the view or near an edge. */
  reveal(time: number): void {
    const part = this.scale(this.store.current)(time) / this.width;
    if (part < 0.05 || part > 0.95) this.panBy(part - 0.5);
  }

  /** Pans so that this time stays left of the last fifth of the view. */
  follow(time: number): void {
    const part = this.scale(this.store.current)(time) / this.width;
    if (part < 0 || part > 0.8) this.panBy(part < 0 ? part - 0.5 : part - 0.8);
  }

  zoomBy(factor: number): void {
    const part = this.scale(this.store.current)(this.store.current.cursor) / this.width;
    const centre = part >= 0 && part <= 1 ? part : 0.5;
    this.showParts(centre - centre / factor, centre + (1 - centre) / factor);
  }

  panBy(fraction: number): void {
    this.showParts(fraction, 1 + fraction);
  }

  /** Call after a theme change. */
  repaint(): void {
    this.theme = readTheme();
    this.store.refresh();
  }

  scene(view: View, focus: Focus): Scene {
    const ctx = this.element.getContext("2d")!;
    const { trace, layout, theme, width } = this;
    return { ctx, trace, view, layout, theme, width, x: this.scale(view), focus, labels: new Labels(ctx, width) };
  }

  timeAt(event: MouseEvent): { time: number; x: number; y: number } {
    const [x, y] = pointer(event, this.element);
    return { x, y, time: this.scale(this.store.current).invert(x) };
  }

  /** Updates the layout and the axis. Call before drawing a frame. */
  prepare(view: View, changed: Set<keyof View>): void {
    if (changed.has("expanded") || changed.has("axis")) {
      this.layout = this.fitLayout(view);
      this.resizeCanvas();
    }
    if (changed.has("from") || changed.has("to") || changed.has("axis")) {
      this.syncZoom();
      this.drawAxis(view);
    }
  }

  private axis(kind: AxisKind = this.store.current.axis): Axis {
    return kind === "time" ? timeAxis : (this.eventAxis ??= eventAxis(this.trace, this.fullRange()));
  }

  private scale(view: View): Scale {
    const axis = this.axis(view.axis);
    const pixels = scaleLinear().domain([view.from, view.to].map(axis.position)).range([0, this.width]);
    return Object.assign((time: number) => pixels(axis.position(time)), { invert: (pixel: number) => axis.time(pixels.invert(pixel)) });
  }

  /** Shows a range that is given in parts of the current one. */
  private showParts(left: number, right: number): void {
    const axis = this.axis();
    const [from, to] = [this.store.current.from, this.store.current.to].map(axis.position);
    this.show(...this.clampPositions(axis, from + (to - from) * left, from + (to - from) * right));
  }

  /** Moves a range of positions into the run, and returns its times. */
  private clampPositions(axis: Axis, left: number, right: number): [number, number] {
    const [first, last] = this.fullRange().map(axis.position);
    const length = Math.min(Math.max(right - left, axis.minSpan), last - first);
    const start = Math.min(Math.max(left, first), last - length);
    return [axis.time(start), axis.time(start + length)];
  }

  private fitLayout(view: View): Layout {
    return fitLayout(this.trace, view.expanded, this.availableHeight(), view.axis === "time" ? plotsHeight : 0);
  }

  private pan(event: WheelEvent): void {
    event.preventDefault();
    this.panBy((event.deltaY + event.deltaX) / this.width);
  }

  /** Keeps d3's zoom transform in sync with the view. */
  private syncZoom(): void {
    const axis = this.axis();
    const [from, to] = [this.store.current.from, this.store.current.to].map(axis.position);
    const [first, last] = this.fullRange().map(axis.position);
    this.fullScale.domain([first, last]);
    this.zoom.scaleExtent([1, (last - first) / axis.minSpan]);
    const k = (last - first) / (to - from);
    const transform = zoomIdentity.scale(k).translate(-this.fullScale(from), 0);
    this.isSyncing = true;
    this.canvas.call(this.zoom.transform, transform);
    this.isSyncing = false;
  }

  private resize(): void {
    this.width = Math.max(200, this.element.parentElement!.clientWidth);
    this.fullScale.range([0, this.width]);
    const extent: [[number, number], [number, number]] = [[0, 0], [this.width, 1]];
    this.zoom.extent(extent).translateExtent(extent);
    this.resizeCanvas();
    this.store.refresh();
  }

  /** Returns 0 in the single-column layout, where lanes keep their minimum height. */
  private availableHeight(): number {
    const timeline = this.element.closest<HTMLElement>("#timeline")!;
    if (getComputedStyle(timeline.parentElement!).display !== "grid") return 0;
    const others = [...timeline.children].filter((e) => e.id !== "scroller") as HTMLElement[];
    const spare = 2;
    return timeline.clientHeight - others.reduce((sum, e) => sum + e.offsetHeight, 0) - spare;
  }

  private resizeCanvas(): void {
    const ratio = devicePixelRatio || 1;
    const height = this.layout.height;
    this.element.style.height = `${height}px`;
    // Assigning a size clears the canvas until the next frame, even if the size is the same.
    const pixels = { width: Math.round(this.width * ratio), height: Math.round(height * ratio) };
    if (this.element.width !== pixels.width || this.element.height !== pixels.height) Object.assign(this.element, pixels);
    this.element.getContext("2d")!.setTransform(ratio, 0, 0, ratio, 0, 0);
  }

  private drawAxis(view: View): void {
    const x = this.scale(view);
    const count = Math.max(2, Math.floor(this.width / 110));
    // By events, the ticks are evenly spaced, and their labels show how unevenly time passes.
    const times = view.axis === "time" ? scaleLinear().domain([view.from, view.to]).ticks(count) : Array.from({ length: count }, (_, i) => x.invert(((i + 0.5) * this.width) / count));
    const halfLabel = 30; // labels closer to the edge would be clipped
    const pixels = times.map(x).filter((pixel) => pixel < this.width - halfLabel);
    const label = (pixel: number) => (view.axis === "time" ? axisLabel(x.invert(pixel) / 1e9, view) : formatTime(x.invert(pixel)));
    const identity = scaleLinear().domain([0, this.width]).range([0, this.width]);
    this.ticks.call(axisTop<number>(identity).tickValues(pixels).tickSizeOuter(0).tickFormat(label));
  }
}

/** Uses enough decimal places to distinguish adjacent ticks. */
function axisLabel(seconds: number, view: View): string {
  const length = (view.to - view.from) / 1e9;
  const digits = Math.max(0, Math.min(9, Math.ceil(-Math.log10(length / 10))));
  return `${Number(seconds.toFixed(digits)).toFixed(digits)} s`;
}
