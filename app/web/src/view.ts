// The view state. It is mirrored in the URL fragment, so that a view can be shared as a link.

import type { AxisKind } from "./model/axis";

export interface View {
  axis: AxisKind;
  from: number;
  to: number;
  cursor: number;
  /** The selected row, or -1. */
  selected: number;
  /** The number of the chosen request, or -1. The selected row may have several. */
  request: number;
  /** Replicas whose lanes are expanded into their actors. */
  expanded: ReadonlySet<number>;
  query: string;
}

type Listener = (view: View, changed: Set<keyof View>) => void;

export class ViewStore {
  private listeners: Listener[] = [];
  private pending = new Set<keyof View>();
  private frameScheduled = false;

  constructor(private view: View) {}

  get current(): Readonly<View> {
    return this.view;
  }

  set(patch: Partial<View>): void {
    for (const key of Object.keys(patch) as (keyof View)[]) {
      if (this.view[key] === patch[key]) continue;
      this.pending.add(key);
    }
    this.view = { ...this.view, ...patch };
    if (this.pending.size > 0) this.scheduleFrame();
  }

  /** Schedules a full redraw. */
  refresh(): void {
    for (const key of ["axis", "from", "to", "cursor", "selected", "request", "expanded", "query"] as const) this.pending.add(key);
    this.scheduleFrame();
  }

  subscribe(listener: Listener): void {
    this.listeners.push(listener);
  }

  private scheduleFrame(): void {
    if (this.frameScheduled) return;
    this.frameScheduled = true;
    requestAnimationFrame(() => {
      this.frameScheduled = false;
      const changed = this.pending;
      this.pending = new Set();
      for (const listener of this.listeners) listener(this.view, changed);
    });
  }
}

const ns = 1e9;

/** Stores the event ID instead of the row, because the other trace tools use the same IDs. */
export function toFragment(view: View, idOfRow: (row: number) => number): string {
  const params = new URLSearchParams();
  // The events of one instant differ by fractions of a nanosecond.
  const seconds = (time: number) => String(Number((time / ns).toFixed(13)));
  params.set("from", seconds(view.from));
  params.set("to", seconds(view.to));
  params.set("at", seconds(view.cursor));
  if (view.axis !== "time") params.set("axis", view.axis);
  if (view.selected >= 0) params.set("event", String(idOfRow(view.selected)));
  if (view.request >= 0) params.set("request", String(view.request));
  if (view.expanded.size > 0) params.set("expanded", [...view.expanded].sort((a, b) => a - b).join("."));
  if (view.query) params.set("find", view.query);
  return `#${params.toString()}`;
}

/** Missing and invalid times are ignored. What a link does not select, expand or search for is cleared. */
export function fromFragment(fragment: string, rowOfId: (id: number) => number): Partial<View> {
  const params = new URLSearchParams(fragment.replace(/^#/, ""));
  const patch: Partial<View> = {};
  const time = (name: string) => {
    const value = params.get(name);
    return value !== null && value !== "" && Number.isFinite(Number(value)) ? Number(value) * ns : undefined;
  };
  const [from, to, at] = [time("from"), time("to"), time("at")];
  if (from !== undefined && to !== undefined && to > from) Object.assign(patch, { from, to, axis: params.get("axis") === "events" ? "events" : "time" });
  if (at !== undefined) patch.cursor = at;
  patch.selected = params.has("event") ? rowOfId(Number(params.get("event"))) : -1;
  patch.request = patch.selected >= 0 && /^\d+$/.test(params.get("request") ?? "") ? Number(params.get("request")) : -1;
  patch.expanded = new Set(params.get("expanded")?.split(".").filter(Boolean).map(Number));
  patch.query = params.get("find") ?? "";
  return patch;
}
