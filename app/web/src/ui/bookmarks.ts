// Controls for jumping to elections, faults, and requests that have not succeeded.

import type { Bookmark } from "../model/bookmarks";
import { formatTime } from "../format";
import { element } from "./dom";

const linkPrecision_ns = 1e-4;

export class BookmarkControls {
  constructor(
    private readonly container: HTMLElement,
    private readonly now: () => number,
    private readonly jumpTo: (to: Bookmark) => void,
  ) {}

  /** Adds a drop-down list, unless it would be empty. Returns a function that steps through it. */
  add(name: string, key: string, all: Bookmark[]): (step: 1 | -1) => void {
    let shown = -1;
    const show = (index: number) => this.jumpTo(all[(shown = index)]);
    const step = (by: 1 | -1) => {
      if (all.length === 0) return;
      // Several bookmarks can have one time. Those of a drill differ by less than a nanosecond.
      const now = this.now();
      const nearest = by > 0 ? Math.max(0, all.findIndex((m) => m.time > now + linkPrecision_ns)) : all.findLastIndex((m) => m.time < now - linkPrecision_ns);
      show(((all[shown]?.time === now ? shown + by : nearest) + all.length) % all.length);
      if (document.activeElement === select) select.value = String(shown);
    };
    const select = element("select");
    select.setAttribute("aria-label", name);
    select.append(new Option(`${name} (${all.length})`, ""));
    const maxListed = 500;
    all.slice(0, maxListed).forEach((m, i) => select.append(new Option(`${formatTime(m.time)}  ${m.label}`, String(i))));
    select.title = `Next: ${key}, previous: ${key.toUpperCase()}`;
    select.addEventListener("change", () => {
      if (select.value !== "") show(Number(select.value));
    });
    // The arrow keys go on from the selected option. With the mouse, the same one can be chosen again.
    for (const type of ["blur", "pointerdown"]) select.addEventListener(type, () => (select.value = ""));
    if (all.length > 0) this.container.append(select);
    return step;
  }
}
