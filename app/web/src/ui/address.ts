// Keeps the view in the fragment of the page's address, and the user's jumps in the browser's history.

import type { Trace } from "../model/trace";
import { fromFragment, toFragment, type View, type ViewStore } from "../view";

const saveDelay_ms = 120;

export class Address {
  private timer = 0;
  /** The jumps of a key that is held share one entry of the history. */
  private isKeyHeld = false;
  /** The fragment that was last read or written. */
  private known = location.hash;

  constructor(
    private readonly trace: Trace,
    private readonly store: ViewStore,
  ) {
    addEventListener("keydown", (event) => (this.isKeyHeld = event.repeat), { capture: true });
    for (const type of ["keyup", "pointerdown"]) addEventListener(type, () => (this.isKeyHeld = false), { capture: true });
    store.subscribe(() => {
      clearTimeout(this.timer);
      this.timer = window.setTimeout(() => this.save(), saveDelay_ms);
    });
  }

  /** The address bar lags behind the view, and stands still during playback. */
  link(): string {
    return new URL(this.fragment(), location.href).href;
  }

  /** The view that the address describes. Undefined if it describes none. */
  read(): Partial<View> | undefined {
    this.known = location.hash;
    if (!location.hash.includes("=")) return undefined;
    const view = fromFragment(location.hash, (id) => this.trace.rowOfId(id));
    // A link rounds the cursor, which could put it at another event of the same instant.
    const exact = this.trace.begin[view.selected!];
    return Math.abs(exact - (view.cursor ?? exact)) < 1 ? { ...view, cursor: exact } : view;
  }

  /** Makes a jump that Back undoes. In a frame, Back belongs to the outer page. */
  jump(action: () => void): void {
    const isKept = !this.isKeyHeld && window === parent && this.save();
    action();
    // The new entry has the new view at once: between two equal addresses, Back would change nothing.
    if (isKept && new URL(this.link()).hash !== this.known) this.save("pushState");
  }

  private fragment(): string {
    return toFragment(this.store.current, (row) => this.trace.row(row).id);
  }

  /** Returns false if a hashchange event is pending, whose fragment must not be overwritten before it is read. */
  private save(method: "pushState" | "replaceState" = "replaceState"): boolean {
    if (location.hash !== this.known) return false;
    history[method](null, "", this.fragment());
    this.known = location.hash;
    return true;
  }
}
