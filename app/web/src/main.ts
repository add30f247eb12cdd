// The trace viewer's entry point. Loads the embedded trace and connects the components.

import { causalCone, type CausalCone } from "./model/causal_cone";
import { elections, failures, electionSpan, type Bookmark } from "./model/bookmarks";
import { Trace } from "./model/trace";
import { bestViews, readableSpan } from "./model/views";
import { formatTime, formatRoughDuration } from "./format";
import { Details, titleOf } from "./ui/details";
import { find } from "./ui/dom";
import { SearchBox } from "./ui/search_box";
import { Gutter } from "./ui/gutter";
import { copy, renderHeader } from "./ui/header";
import { BookmarkControls } from "./ui/bookmarks";
import { renderHelp, bindShortcuts, type Shortcut } from "./ui/keyboard";
import { renderLegend } from "./ui/legend";
import { drawLanes, rowAt } from "./ui/lanes";
import { Overview } from "./ui/overview";
import { Player } from "./ui/player";
import { Plots } from "./ui/plots";
import { Timeline } from "./ui/timeline";
import { StatePanel } from "./ui/states";
import { operationAt } from "./ui/operations";
import { onThemeChange } from "./ui/theme";
import { ViewButtons } from "./ui/views";
import { fromFragment, toFragment, ViewStore } from "./view";

const gutterWidth = 76;

async function main(): Promise<void> {
  const trace = await Trace.read((name) => document.getElementById(name)!.textContent!);
  const violation = firstViolation(trace);
  const views = bestViews(trace, violation);
  const store = new ViewStore({
    from: trace.first, to: trace.last, cursor: violation?.time ?? trace.last, selected: -1, expanded: new Set(), query: "",
  });
  renderLegend(find("#legend")); // must come first: the lanes take the remaining height
  const timeline = new Timeline(trace, store, find<HTMLCanvasElement>("#lanes"));
  const idOf = (row: number) => trace.row(row).id;
  const rowOf = (id: number) => trace.rowOfId(id);

  const select = (row: number) => {
    if (row < 0) return store.set({ selected: -1 });
    store.set({ selected: row, cursor: trace.begin[row] });
    timeline.reveal(trace.begin[row]);
  };
  const jumpTo = (bookmark: Bookmark) => {
    store.set({ cursor: bookmark.time, selected: bookmark.row });
    timeline.show(bookmark.time - bookmark.span / 2, bookmark.time + bookmark.span / 2);
  };
  const jumpToViolation = () => violation && jumpTo(views[0]);
  renderHeader(trace, jumpToViolation);

  const details = new Details(trace, select, violation);
  const searchBox = new SearchBox(trace, store, select);
  const gutter = new Gutter(find("#gutter"), trace, store);
  const overview = new Overview(trace, timeline, violation?.time ?? -1);
  const plots = new Plots(trace, gutterWidth);
  const panel = new StatePanel(trace);
  const player = new Player(store, timeline);
  const viewButtons = new ViewButtons(views, timeline, jumpTo);
  const bookmarks = new BookmarkControls(find("#bookmarks"), () => store.current.cursor, jumpTo);
  const toElection = bookmarks.add("Elections", "e", elections(trace));
  const toFailure = bookmarks.add("Failures", "f", failures(trace));

  let cone: CausalCone | undefined;
  let theme = timeline.theme;
  store.subscribe((view, changed) => {
    timeline.prepare(view, changed);
    if (changed.has("selected")) {
      cone = view.selected >= 0 ? causalCone(trace, view.selected) : undefined;
      void details.draw(view.selected, cone);
      find("#announcement").textContent = view.selected >= 0 ? `${titleOf(trace.row(view.selected))} at ${formatTime(trace.begin[view.selected])}` : "";
    }
    if (changed.has("expanded")) gutter.draw(timeline.layout);
    const arrowsOmitted = drawLanes(timeline.scene(view), cone, searchBox.matches);
    find("#too-many").hidden = !arrowsOmitted;
    overview.draw(view, changed);
    if (changed.has("from") || changed.has("to")) {
      plots.draw(view, timeline.width, timeline.theme, theme !== timeline.theme);
      theme = timeline.theme;
      viewButtons.draw(view);
      find("#span").textContent = formatRoughDuration(view.to - view.from);
    }
    plots.drawCursor(view, timeline.width);
    panel.draw(view, timeline.theme);
    saveFragment(view);
  });

  // A running search refreshes the view, so start a new search only if the query changed.
  let lastQuery = "";
  store.subscribe((view) => {
    if (view.query === lastQuery) return;
    lastQuery = view.query;
    void searchBox.run(view.query);
  });

  let debounceTimer = 0;
  let lastFragment = location.hash; // the fragment last read or written
  const saveFragment = (view: typeof store.current) => {
    clearTimeout(debounceTimer);
    debounceTimer = window.setTimeout(() => {
      // A hashchange event is pending. Do not overwrite the new fragment before it is read.
      if (location.hash !== lastFragment) return;
      history.replaceState(null, "", toFragment(view, idOf));
      lastFragment = location.hash;
    }, 120);
  };
  const loadFragment = () => {
    lastFragment = location.hash;
    const patch = fromFragment(location.hash, rowOf);
    store.set(patch);
    timeline.show(store.current.from, store.current.to);
  };
  if (location.hash.length > 1) loadFragment();
  else {
    if (trace.replicas.length === 1) store.set({ expanded: new Set([0]) }); // its messages are between its actors
    jumpTo(views[0]);
  }
  addEventListener("hashchange", loadFragment);

  find("#zoom-in").addEventListener("click", () => timeline.zoomBy(2));
  find("#zoom-out").addEventListener("click", () => timeline.zoomBy(0.5));
  find("#too-many button").addEventListener("click", () => {
    const { from, to, cursor } = store.current;
    const centre = cursor >= from && cursor <= to ? cursor : (from + to) / 2;
    const span = readableSpan(trace, centre, to - from);
    timeline.show(centre - span / 2, centre + span / 2);
  });

  listenToPointer(trace, store, timeline, select);
  const stepBy = (by: 1 | -1) => {
    const { selected, cursor } = store.current;
    const row = selected >= 0 ? selected + by : by > 0 ? trace.rowAt(cursor) + 1 : trace.rowAt(cursor);
    if (row >= 0 && row < trace.count) select(row);
  };
  const toCause = () => store.current.selected >= 0 && trace.causes[store.current.selected] >= 0 && select(trace.causes[store.current.selected]);
  const toEffect = () => store.current.selected >= 0 && trace.effectsOf(store.current.selected).length > 0 && select(trace.effectsOf(store.current.selected)[0]);
  const help = find<HTMLDialogElement>("#help");
  const keys: Shortcut[] = [
    { keys: ["ArrowRight", "ArrowLeft"], label: "next and previous event", action: (e) => stepBy(e.key === "ArrowRight" ? 1 : -1) },
    { keys: ["ArrowUp", "ArrowDown"], label: "go to cause, go to first effect", action: (e) => void (e.key === "ArrowUp" ? toCause() : toEffect()) },
    { keys: ["Shift+ArrowLeft", "Shift+ArrowRight"], label: "pan left, pan right", action: (e) => timeline.panBy(e.key === "ArrowRight" ? 0.25 : -0.25) },
    { keys: ["+", "-"], label: "zoom in, zoom out", action: (e) => timeline.zoomBy(e.key === "+" ? 2 : 0.5) },
    { keys: ["0"], label: "show the whole run", action: () => timeline.show(...timeline.fullRange()) },
    { keys: [" "], label: "play, pause", action: () => player.toggle() },
    { keys: ["<", ">"], label: "slower, faster", action: (e) => player.changeSpeed(e.key === ">" ? 1 : -1) },
    { keys: ["e", "E"], label: "next and previous election", action: (e) => toElection(e.key === "e" ? 1 : -1) },
    { keys: ["f", "F"], label: "next and previous failure", action: (e) => toFailure(e.key === "f" ? 1 : -1) },
    { keys: ["v"], label: "go to the first violation", action: () => void jumpToViolation() },
    { keys: ["/"], label: "search", action: () => searchBox.focus() },
    { keys: ["n", "N"], label: "next and previous match", action: (e) => searchBox.step(e.key === "n" ? 1 : -1) },
    { keys: ["1", "2", "3", "4", "5", "6", "7", "8", "9"], label: "expand or collapse a replica", action: (e) => Number(e.key) <= trace.replicas.length && gutter.toggle(Number(e.key) - 1) },
    { keys: ["a"], label: "expand or collapse all", action: () => store.set({ expanded: store.current.expanded.size > 0 ? new Set() : new Set(trace.replicas.keys()) }) },
    { keys: ["[", "]"], label: "scroll to older and newer log entries", action: (e) => { panel.shift(e.key === "[" ? 10 : -10); store.refresh(); } },
    { keys: ["l"], label: "copy a link to this view", action: () => void copy(location.href, find("#link")) },
    { keys: ["t"], label: "toggle the theme", action: () => find("#theme").click() },
    { keys: ["Escape"], label: "clear the selection", action: () => select(-1) },
    { keys: ["?"], label: "show this help", action: () => help.showModal() },
  ];
  bindShortcuts(keys);
  renderHelp(help.querySelector("table")!, keys);
  find("#show-help").addEventListener("click", () => help.showModal());
  onThemeChange(() => timeline.repaint());
  document.body.dataset.ready = "true";
}

/** Returns undefined if no violation was found. */
function firstViolation(trace: Trace): Bookmark | undefined {
  const { state, summary, rows } = trace.header.verdict;
  if (state !== "violation") return undefined;
  const row = rows.at(-1) ?? -1;
  const offending = trace.operations.all.find((o) => o.highlight === 2);
  const time = row >= 0 ? trace.begin[row] : offending ? Math.min(offending.done, trace.last) : trace.last;
  const minSpan = electionSpan(trace);
  const span = offending && offending.done !== Infinity ? Math.max(minSpan, 4 * (offending.done - offending.call)) : minSpan;
  return { time, row: row >= 0 ? row : (offending?.attempts.at(-1)?.row ?? -1), label: summary, span };
}

function listenToPointer(trace: Trace, store: ViewStore, timeline: Timeline, select: (row: number) => void): void {
  const canvas = timeline.element;
  const tip = find("#tooltip");
  const hitTest = (event: MouseEvent) => {
    const { x, y } = timeline.timeAt(event);
    const scene = timeline.scene(store.current);
    const operation = operationAt(scene, x, y);
    if (operation) return { row: operation.attempts[0]?.row ?? operation.linearizationRow, label: `${operation.kind} ${operation.key.slice(0, 12)} from ${operation.client}` };
    const row = rowAt(scene, x, y);
    return { row, label: row >= 0 ? titleOf(trace.row(row)) : "" };
  };
  canvas.addEventListener("click", (event) => {
    const { row } = hitTest(event);
    if (row >= 0) select(row);
    else store.set({ cursor: timeline.timeAt(event).time, selected: -1 });
  });
  canvas.addEventListener("mousemove", (event) => {
    const { row, label } = hitTest(event);
    const { time, x, y } = timeline.timeAt(event);
    tip.hidden = event.buttons !== 0;
    tip.textContent = `${formatTime(time)}${label ? `  ${label}` : ""}`;
    canvas.style.cursor = row >= 0 ? "pointer" : "crosshair";
    const left = x + tip.offsetWidth + 20 > timeline.width ? x - tip.offsetWidth - 10 : x + 14;
    tip.style.transform = `translate(${left}px, ${y + 14}px)`;
  });
  canvas.addEventListener("mouseleave", () => (tip.hidden = true));
}

main().catch((error: unknown) => {
  const container = find("#failure");
  container.hidden = false;
  container.textContent = `Failed to load the trace: ${error instanceof Error ? error.message : String(error)}`;
});
