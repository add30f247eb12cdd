// Buttons for the best views of a run, and a caption for the current one.

import type { NamedView } from "../model/views";
import type { View } from "../view";
import { element, find } from "./dom";
import type { Timeline } from "./timeline";

interface ViewButton {
  button: HTMLButtonElement;
  caption: string;
  range: [number, number];
}

export class ViewButtons {
  private readonly all: ViewButton[] = [];

  constructor(views: NamedView[], timeline: Timeline, jumpTo: (to: NamedView) => void) {
    for (const view of views) this.add(view.name, view.label, timeline.clamp(view.time - view.span / 2, view.time + view.span / 2), () => jumpTo(view));
    this.add("Whole run", "", timeline.fullRange(), () => timeline.show(...timeline.fullRange()));
  }

  /** Marks the button whose range is shown. */
  draw({ from, to }: View): void {
    const tolerance = (to - from) / 1000;
    const current = this.all.find(({ range }) => Math.abs(range[0] - from) < tolerance && Math.abs(range[1] - to) < tolerance);
    for (const { button } of this.all) button.setAttribute("aria-pressed", String(button === current?.button));
    find("#caption").textContent = current?.caption ?? "";
  }

  private add(name: string, caption: string, range: [number, number], action: () => void): void {
    const button = element("button", "", name);
    button.title = caption;
    button.addEventListener("click", action);
    find("#views").append(button);
    this.all.push({ button, caption, range });
  }
}
