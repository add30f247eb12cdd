// The time axis and the canvas. Handles panning and zooming, and provides the scene to the drawing functions.

import { axisTop } from "d3-axis";
import { scaleLinear, type ScaleLinear } from "d3-scale";
import { pointer, select, type Selection } from "d3-selection";
import { zoom, zoomIdentity, type D3ZoomEvent, type ZoomBehavior } from "d3-zoom";
import type { Trace } from "../model/trace";
import type { View, ViewStore } from "../view";
import { fitLayout, type Layout } from "./layout";
import { readTheme, type Theme } from "./theme";

export interface Scene {
  ctx: CanvasRenderingContext2D;
  trace: Trace;
  view: View;
  layout: Layout;
  theme: Theme;
  width: number;
  x: ScaleLinear<number, number>;
}

/** The visible time range at maximum zoom. */
const minSpan_ns = 2_000;

export class Timeline {
  theme: Theme = readTheme();
  layout: Layout;
  width = 0;
  private readonly fullScale: ScaleLinear<number, number>;
  private readonly zoom: ZoomBehavior<HTMLCanvasElement, unknown>;
  private readonly canvas: Selection<HTMLCanvasElement, unknown, null, undefined>;
  private readonly axis = select(document.querySelector<SVGGElement>("#axis g")!);
  private readonly margin: number;
  private isSyncing = false;

  constructor(
    private readonly trace: Trace,
    private readonly store: ViewStore,
    readonly element: HTMLCanvasElement,
  ) {
    this.layout = fitLayout(trace, store.current.expanded, this.availableHeight());
    this.margin = Math.max((trace.last - trace.first) * 0.01, minSpan_ns);
    this.fullScale = scaleLinear().domain(this.fullRange());
    this.canvas = select(element);
    this.zoom = zoom<HTMLCanvasElement, unknown>()
      .filter((event: Event) => !(event as MouseEvent).button && !(event instanceof WheelEvent && event.shiftKey))
      .on("zoom", (event: D3ZoomEvent<HTMLCanvasElement, unknown>) => {
        if (this.isSyncing) return;
        const [from, to] = event.transform.rescaleX(this.fullScale).domain();
        store.set({ from, to });
      });
    this.canvas.call(this.zoom).on("dblclick.zoom", null);
    element.addEventListener("wheel", (event) => event.shiftKey && this.pan(event), { passive: false });
    const observer = new ResizeObserver(() => this.resize());
    observer.observe(element.parentElement!);
    observer.observe(element.closest("#timeline")!);
    this.resize();
  }

  fullRange(): [number, number] {
    return [this.trace.first - this.margin, this.trace.last + this.margin];
  }

  /** The nearest range that can be shown. */
  clamp(from: number, to: number): [number, number] {
    const [first, last] = this.fullRange();
    const length = Math.min(Math.max(to - from, minSpan_ns), last - first);
    const start = Math.min(Math.max(from, first), last - length);
    return [start, start + length];
  }

  show(wantedFrom: number, wantedTo: number): void {
    const [from, to] = this.clamp(wantedFrom, wantedTo);
    this.store.set({ from, to });
    this.syncZoom();
  }

  /** Centres the view on this time if it is outside the view or near an edge. */
  reveal(time: number): void {
    const { from, to } = this.store.current;
    const edge = (to - from) * 0.05;
    if (time < from + edge || time > to - edge) this.show(time - (to - from) / 2, time + (to - from) / 2);
  }

  zoomBy(factor: number): void {
    const { from, to, cursor } = this.store.current;
    const centre = cursor >= from && cursor <= to ? cursor : (from + to) / 2;
    this.show(centre - (centre - from) / factor, centre + (to - centre) / factor);
  }

  panBy(fraction: number): void {
    const { from, to } = this.store.current;
    this.show(from + (to - from) * fraction, to + (to - from) * fraction);
  }

  /** Call after a theme change. */
  repaint(): void {
    this.theme = readTheme();
    this.store.refresh();
  }

  scene(view: View): Scene {
    const ctx = this.element.getContext("2d")!;
    const x = scaleLinear().domain([view.from, view.to]).range([0, this.width]);
    return { ctx, trace: this.trace, view, layout: this.layout, theme: this.theme, width: this.width, x };
  }

  timeAt(event: MouseEvent): { time: number; x: number; y: number } {
    const [x, y] = pointer(event, this.element);
    const { from, to } = this.store.current;
    return { x, y, time: from + ((to - from) * x) / this.width };
  }

  /** Updates the layout and the axis. Call before drawing a frame. */
  prepare(view: View, changed: Set<keyof View>): void {
    if (changed.has("expanded")) {
      this.layout = fitLayout(this.trace, view.expanded, this.availableHeight());
      this.resizeCanvas();
    }
    if (changed.has("from") || changed.has("to")) {
      this.syncZoom();
      this.drawAxis(view);
    }
  }

  private pan(event: WheelEvent): void {
    event.preventDefault();
    this.panBy((event.deltaY + event.deltaX) / this.width);
  }

  /** Keeps d3's zoom transform in sync with the view. */
  private syncZoom(): void {
    const { from, to } = this.store.current;
    const [first, last] = this.fullScale.domain();
    const k = (last - first) / (to - from);
    const transform = zoomIdentity.scale(k).translate(-this.fullScale(from), 0);
    this.isSyncing = true;
    this.canvas.call(this.zoom.transform, transform);
    this.isSyncing = false;
  }

  private resize(): void {
    this.width = Math.max(200, this.element.parentElement!.clientWidth);
    this.fullScale.range([0, this.width]);
    const [first, last] = this.fullScale.domain();
    const extent: [[number, number], [number, number]] = [[0, 0], [this.width, 1]];
    this.zoom.extent(extent).translateExtent(extent).scaleExtent([1, (last - first) / minSpan_ns]);
    this.resizeCanvas();
    this.store.refresh();
  }

  /** Returns 0 in the single-column layout, where lanes keep their minimum height. */
  private availableHeight(): number {
    const timeline = this.element.closest<HTMLElement>("#timeline")!;
    if (getComputedStyle(timeline.parentElement!).display !== "grid") return 0;
    const others = [...timeline.children].filter((e) => e.id !== "scroller" && e.id !== "too-many") as HTMLElement[];
    const spare = 26;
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
    const x = scaleLinear().domain([view.from / 1e9, view.to / 1e9]).range([0, this.width]);
    const ticks = Math.max(2, Math.floor(this.width / 110));
    const halfLabel = 30; // labels closer to the edge would be clipped
    const values = x.ticks(ticks).filter((value) => x(value) < this.width - halfLabel);
    this.axis.call(axisTop(x).tickValues(values).tickSizeOuter(0).tickFormat((value) => axisLabel(Number(value), view)));
  }
}

/** Uses enough decimal places to distinguish adjacent ticks. */
function axisLabel(seconds: number, view: View): string {
  const length = (view.to - view.from) / 1e9;
  const digits = Math.max(0, Math.min(9, Math.ceil(-Math.log10(length / 10))));
  return `${seconds.toFixed(digits)} s`;
}
