// The lane labels beside the canvas. Replica labels are buttons, for keyboard access.

import type { Trace } from "../model/trace";
import { shortNames } from "../format";
import type { ViewStore } from "../view";
import { sizes, type Layout } from "./layout";

export class Gutter {
  constructor(
    private readonly element: HTMLElement,
    private readonly trace: Trace,
    private readonly store: ViewStore,
  ) {}

  draw(layout: Layout): void {
    const focused = (document.activeElement as HTMLElement | null)?.dataset.replica;
    this.element.replaceChildren();
    this.element.style.height = `${layout.height}px`;
    this.label("faults", layout.faultsTop, sizes.fault);
    if (this.trace.actorPaths.tracks.length > 0) this.label("client actors", layout.clientsTop - sizes.ownActors, sizes.ownActors, "actor");
    shortNames(layout.clients, 10).forEach((name, i) => this.label(name, layout.clientsTop + i * sizes.client, sizes.client, "client"));
    for (const lane of layout.lanes) {
      if (this.trace.isForeign) this.label(this.trace.replicas[lane.replica], lane.top, sizes.band, "replica");
      else this.button(lane.replica, lane.expanded, lane.top);
      if (lane.output > 0) this.label("output", lane.bottom - lane.output, lane.output, "actor");
      if (lane.ownActors > 0) this.label("your actors", lane.bottom - lane.ownActors, lane.ownActors, "actor");
      if (lane.expanded) this.trace.actors.forEach((actor, i) => this.label(actor.replace("_", " "), lane.body + i * sizes.actor, sizes.actor, "actor"));
    }
    if (focused) this.element.querySelector<HTMLElement>(`[data-replica="${focused}"]`)?.focus();
  }

  toggle(replica: number): void {
    if (this.trace.isForeign) return; // it has no actors
    const expanded = new Set(this.store.current.expanded);
    if (!expanded.delete(replica)) expanded.add(replica);
    this.store.set({ expanded });
  }

  private label(text: string, top: number, height: number, kind = ""): void {
    const label = document.createElement("div");
    label.textContent = text;
    label.className = kind;
    Object.assign(label.style, { top: `${top}px`, height: `${height}px`, lineHeight: `${height}px` });
    this.element.append(label);
  }

  private button(replica: number, expanded: boolean, top: number): void {
    const button = document.createElement("button");
    button.dataset.replica = String(replica);
    button.textContent = `${expanded ? "▾" : "▸"} ${shortNames(this.trace.replicas, 8)[replica]}`;
    button.title = `${this.trace.replicas[replica]}: ${expanded ? "collapse" : "expand"} its actors (${replica + 1})`;
    button.setAttribute("aria-expanded", String(expanded));
    button.style.top = `${top - 2}px`;
    button.addEventListener("click", () => this.toggle(replica));
    this.element.append(button);
  }
}
