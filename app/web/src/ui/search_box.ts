// The search box. Collects and counts the matches.

import { formatCount } from "../format";
import { isEmpty, parseQuery, search } from "../model/query";
import type { Trace } from "../model/trace";
import type { ViewStore } from "../view";
import { find } from "./dom";

export class SearchBox {
  matches: number[] = [];
  private generation = 0;
  private query = "";
  private finished = Promise.resolve();
  private readonly field = find<HTMLInputElement>("#search");
  private readonly status = find("#search-status");

  constructor(
    private readonly trace: Trace,
    private readonly store: ViewStore,
    private readonly select: (row: number) => void,
  ) {
    let debounceTimer = 0;
    this.field.addEventListener("input", () => {
      clearTimeout(debounceTimer);
      debounceTimer = window.setTimeout(() => this.store.set({ query: this.field.value.trim() }), 150);
    });
    this.field.addEventListener("keydown", (event) => {
      if (event.key === "Enter") void this.submit(event.shiftKey ? -1 : 1);
      if (event.key === "Escape") {
        this.field.value = "";
        this.store.set({ query: "" });
        this.field.blur();
      }
    });
    find("#next-match").addEventListener("click", () => this.step(1));
    find("#previous-match").addEventListener("click", () => this.step(-1));
  }

  focus(): void {
    this.field.focus();
    this.field.select();
  }

  /** Selects the next or previous match, relative to the cursor. */
  step(by: 1 | -1): void {
    if (this.matches.length === 0) return;
    const { selected, cursor } = this.store.current;
    const currentRow = selected >= 0 ? selected : by > 0 ? this.trace.rowAt(cursor) : this.trace.rowAt(cursor) + 1;
    const next = by > 0 ? this.matches.find((row) => row > currentRow) : this.matches.findLast((row) => row < currentRow);
    this.select(next ?? (by > 0 ? this.matches[0] : this.matches.at(-1)!));
  }

  /** Starts a search, unless the query is unchanged: a running search refreshes the view, which leads here. */
  update(query: string): void {
    if (query === this.query) return;
    this.query = query;
    this.finished = this.run(query);
  }

  /** Steps to a match of what has been typed, even if its search has not begun. */
  private async submit(by: 1 | -1): Promise<void> {
    const query = this.field.value.trim();
    this.store.set({ query });
    this.update(query);
    if (this.matches.length === 0) await this.finished;
    if (query === this.query) this.step(by);
  }

  private async run(text: string): Promise<void> {
    const generation = ++this.generation;
    if (document.activeElement !== this.field) this.field.value = text;
    this.matches = [];
    const query = parseQuery(text);
    if (isEmpty(query)) {
      this.status.textContent = "";
      return this.store.refresh();
    }
    let lastYield = performance.now();
    for await (const found of search(this.trace, query)) {
      if (generation !== this.generation) return;
      for (const row of found.rows) this.matches.push(row);
      // Yield to the event loop periodically, to stay responsive and show partial results.
      if (performance.now() - lastYield < 100 && found.progress < 1) continue;
      this.status.textContent = `${formatCount(this.matches.length)} found${found.progress < 1 ? `, ${Math.round(found.progress * 100)} % searched` : ""}`;
      this.store.refresh();
      await new Promise((resolve) => setTimeout(resolve, 0));
      lastYield = performance.now();
    }
    this.status.dataset.for = text;
  }
}
