// Buttons for the best views of a run, and a caption for the current one.

import type { AxisKind } from "../model/axis";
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

  /** @param axis  of the views that name none. The whole run is by time, like the overview */
  constructor(views: NamedView[], axis: AxisKind, timeline: Timeline, show: (view: NamedView) => void, showWholeRun: () => void) {
    for (const view of views) this.add(view.name, view.name === "Failure" ? "" : view.label, timeline.frame(view.range, view.axis ?? axis), () => show(view));
    this.add("Whole run", "", timeline.fullRange(), showWholeRun);
  }

  /** Marks the button whose range is shown. */
  draw({ from, to }: View): void {
    const tolerance = (to - from) / 10_000;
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
