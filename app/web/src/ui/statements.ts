// The statements of a drill. Each leads to the events that it has caused.

import type { Bookmark } from "../model/bookmarks";
import type { Trace } from "../model/trace";
import { element, find } from "./dom";

/** Returns a function that marks the statement at the cursor. */
export function renderStatements(trace: Trace, jumpTo: (bookmark: Bookmark) => void): (cursor: number) => void {
  const statements = trace.notes.filter((n) => n.event === "statement");
  const list = find("#statements ol");
  const items = statements.map(({ row, text }, i) => {
    const item = list.appendChild(element("li"));
    item.value = parseInt(text);
    const last = (statements[i + 1]?.row ?? trace.count) - 1;
    const range: [number, number] = [trace.begin[Math.max(0, row - 8)], trace.begin[Math.min(trace.count - 1, last + 8)]];
    const button = item.appendChild(element("button", "", text.replace(/^\d+: /, "")));
    button.addEventListener("click", () => jumpTo({ time: trace.begin[last], row: -1, label: text, range }));
    return item;
  });
  find("#statements").hidden = items.length === 0;
  let marked: HTMLElement | undefined;
  return (cursor) => {
    const current = items[statements.findLastIndex((n) => trace.begin[n.row] <= cursor)];
    if (current === marked) return;
    marked?.removeAttribute("aria-current");
    marked = current;
    current?.setAttribute("aria-current", "step");
    current?.scrollIntoView({ block: "nearest" });
  };
}
