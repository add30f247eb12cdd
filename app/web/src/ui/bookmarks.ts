// Controls for jumping to elections, faults, and requests that have not succeeded.

import type { Bookmark } from "../model/bookmarks";
import { formatTime } from "../format";
import { element } from "./dom";

export class BookmarkControls {
  constructor(
    private readonly container: HTMLElement,
    private readonly now: () => number,
    private readonly jumpTo: (to: Bookmark) => void,
  ) {}

  /** Adds a drop-down list, unless it would be empty. Returns a function that steps through it. */
  add(name: string, key: string, all: Bookmark[]): (step: 1 | -1) => void {
    const step = (by: 1 | -1) => {
      const epsilon = 1; // in ns; skips the bookmark at the cursor
      const next = by > 0 ? all.find((m) => m.time > this.now() + epsilon) : all.findLast((m) => m.time < this.now() - epsilon);
      const wrapped = next ?? (by > 0 ? all[0] : all.at(-1));
      if (wrapped) this.jumpTo(wrapped);
      if (document.activeElement === select) select.value = String(all.indexOf(wrapped!));
    };
    const select = element("select");
    select.setAttribute("aria-label", name);
    select.append(new Option(`${name} (${all.length})`, ""));
    const maxListed = 500;
    all.slice(0, maxListed).forEach((m, i) => select.append(new Option(`${formatTime(m.time)}  ${m.label}`, String(i))));
    select.title = `Next: ${key}, previous: ${key.toUpperCase()}`;
    select.addEventListener("change", () => {
      if (select.value !== "") this.jumpTo(all[Number(select.value)]);
    });
    // The arrow keys go on from the selected option. With the mouse, the same one can be chosen again.
    for (const type of ["blur", "pointerdown"]) select.addEventListener(type, () => (select.value = ""));
    if (all.length > 0) this.container.append(select);
    return step;
  }
}
