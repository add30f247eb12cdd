// The trace viewer's entry point. Loads the embedded trace and connects the components.

import { committedTwice, elections, failed, faults, unanswered, type Bookmark } from "./model/bookmarks";
import type { AxisKind } from "./model/axis";
import { firstViolation } from "./model/failure";
import { focusOn } from "./model/focus";
import type { Operation } from "./model/operations";
import { parseQuery, soughtAmong } from "./model/query";
import { Kind } from "./model/records";
import { requestsIn, slowestRequests, slowView } from "./model/requests";
import { Trace } from "./model/trace";
import { bestViews, latestView, readableRange, sentenceBookmark, type NamedView } from "./model/views";
import { abbreviate, formatTime, formatRoughDuration } from "./format";
import { Address } from "./ui/address";
import { Details, noteText, titleOf } from "./ui/details";
import { find } from "./ui/dom";
import { renderFindings } from "./ui/findings";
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
import { Timeline, type Scene } from "./ui/timeline";
import { renderStatements } from "./ui/statements";
import { StatePanel } from "./ui/states";
import { operationAt, summaryOf } from "./ui/operations";
import { onThemeChange, readTheme, restoreTheme } from "./ui/theme";
import { ViewButtons } from "./ui/views";
import { ViewStore } from "./view";

const gutterWidth = 76;

async function main(): Promise<void> {
  restoreTheme();
  const trace = await Trace.read((name) => document.getElementById(name)!.textContent!);
  const violation = firstViolation(trace);
  const slowest = slowestRequests(trace);
  const views = [...bestViews(trace, violation), ...slowest.slice(0, 1).map((op) => slowView(trace, op))];
  // On virtual time, handling a message takes no time. Between foreign replicas, it is mostly the order that matters.
  const bestAxis: AxisKind = trace.isForeign || trace.header.files[0]?.mode === "virtual" ? "events" : "time";
  const store = new ViewStore({
    axis: "time", from: trace.first, to: trace.last, cursor: violation?.time ?? trace.last, selected: -1, request: -1, expanded: new Set(), query: "",
  });
  document.body.classList.toggle("foreign", trace.isForeign);
  document.body.classList.toggle("own-actors", trace.actorPaths.tracks.length > 0);
  renderLegend(find("#legend"), trace, readTheme()); // must come first: the lanes take the remaining height
  const timeline = new Timeline(trace, store, find<HTMLCanvasElement>("#lanes"));
  const address = new Address(trace, store);

  const select = (row: number, request?: Operation) => {
    if (row >= 0 && !request) void chooseInBatch(trace, store, row, focus.operation);
    store.set({ selected: row, request: request?.number ?? -1 });
    if (row < 0) return;
    store.set({ cursor: trace.begin[row] });
    if (!request) timeline.reveal(trace.begin[row]);
  };
  const show = (bookmark: Bookmark, axis: AxisKind) => {
    store.set({ cursor: bookmark.time, selected: bookmark.row, request: bookmark.request?.number ?? -1 });
    timeline.show(...timeline.frame(bookmark.range, axis), axis);
  };
  const showView = (view: NamedView) => {
    store.set({ expanded: view.expanded });
    show(view, view.axis ?? bestAxis);
  };
  /** Back undoes such an action. It does not undo each step, pan or zoom. */
  const undoable = <Args extends unknown[]>(action: (...args: Args) => void) => (...args: Args) => address.jump(() => action(...args));
  const choose = undoable(select);
  const jumpTo = undoable((bookmark: Bookmark, axis: AxisKind = store.current.axis) => show(bookmark, axis));
  const jumpToView = undoable(showView);
  const showWholeRun = undoable(() => timeline.show(...timeline.fullRange(), "time"));
  const showSlow = (request: Operation) => jumpToView(slowView(trace, request));
  const toSlow = (by: 1 | -1) => {
    const chosen = trace.operations.all[store.current.request] ?? focus.operation; // the focus changes only with the next frame
    if (slowest.length > 0) showSlow(slowest.at(Math.max(-1, slowest.indexOf(chosen) + by) % slowest.length)!);
  };
  const jumpToViolation = () => violation && jumpToView(views[0]);
  renderHeader(trace, jumpToViolation);
  renderFindings(trace.header, (sentence) => jumpTo(sentenceBookmark(trace, sentence, 10, 16), bestAxis));

  const markStatement = renderStatements(trace, (bookmark) => jumpTo(bookmark, bestAxis));
  const details = new Details(trace, { select: choose, showSlow }, violation, slowest);
  const searchBox = new SearchBox(trace, store, choose);
  const gutter = new Gutter(find("#gutter"), trace, store);
  const overview = new Overview(trace, timeline, violation?.time ?? -1);
  const plots = new Plots(trace, gutterWidth);
  const panel = new StatePanel(trace);
  const player = new Player(store, timeline);
  const viewButtons = new ViewButtons(views, bestAxis, timeline, jumpToView, showWholeRun);
  const bookmarks = new BookmarkControls(find("#bookmarks"), () => store.current.cursor, jumpTo);
  const toElection = bookmarks.add("Elections", "e", elections(trace));
  const toFault = bookmarks.add("Faults", "f", faults(trace));
  const toUnanswered = bookmarks.add("No reply", "u", unanswered(trace));
  const toFailed = bookmarks.add("Failed", "x", failed(trace));
  const toDuplicate = bookmarks.add("Twice", "d", committedTwice(trace));
  const axisChoice = find<HTMLSelectElement>("#axis-kind");
  const showAxis = (axis: AxisKind) => timeline.show(store.current.from, store.current.to, axis);
  axisChoice.addEventListener("change", () => showAxis(axisChoice.value as AxisKind));

  let focus = focusOn(trace, -1);
  let scene: Scene | undefined;
  let theme = timeline.theme;
  store.subscribe((view, changed) => {
    timeline.prepare(view, changed);
    const isNewSelection = changed.has("selected") || changed.has("request");
    if (isNewSelection) focus = focusOn(trace, view.selected, trace.operations.all[view.request]);
    if (isNewSelection || (view.selected < 0 && (changed.has("from") || changed.has("to")))) void details.draw(view, focus);
    if (isNewSelection) {
      find("#announcement").textContent = view.selected >= 0 ? `${titleOf(trace.row(view.selected))} at ${formatTime(trace.begin[view.selected])}` : "";
    }
    if (changed.has("expanded") || changed.has("axis")) gutter.draw(timeline.layout);
    scene = timeline.scene(view, focus);
    find("#too-many").hidden = !drawLanes(scene, searchBox.matches);
    timeline.element.textContent = scene.labels.texts.join("\n");
    axisChoice.value = view.axis;
    find("#plots").hidden = view.axis !== "time";
    overview.draw(view, changed);
    if (changed.has("from") || changed.has("to") || changed.has("axis")) {
      plots.draw(view, timeline.width, timeline.theme, theme !== timeline.theme);
      theme = timeline.theme;
      viewButtons.draw(view);
      find("#span").textContent = formatRoughDuration(view.to - view.from);
    }
    plots.drawCursor(view, timeline.width);
    panel.draw(view, timeline.theme, focus.value);
    markStatement(view.cursor);
  });

  store.subscribe((view) => searchBox.update(view.query));

  const loadAddress = () => {
    const view = address.read();
    if (!view) return showView(location.hash === "#latest" ? latestView(trace) : views[0]);
    store.set(view);
    timeline.show(store.current.from, store.current.to);
  };
  loadAddress();
  addEventListener("hashchange", loadAddress);

  find("#zoom-in").addEventListener("click", () => timeline.zoomBy(2));
  find("#zoom-out").addEventListener("click", () => timeline.zoomBy(0.5));
  find("#too-many button").addEventListener("click", () => {
    const { from, to, cursor } = store.current;
    const centre = cursor >= from && cursor <= to ? cursor : (from + to) / 2;
    timeline.show(...readableRange(trace, centre, [from, to]));
  });

  const copyLink = () => void copy(address.link(), find("#link"));
  find("#link").addEventListener("click", copyLink);

  listenToPointer(trace, store, timeline, choose, () => scene);
  const stepBy = (by: 1 | -1) => {
    const { selected, cursor } = store.current;
    const row = selected >= 0 ? selected + by : by > 0 ? trace.rowAt(cursor) + 1 : trace.rowAt(cursor);
    if (row >= 0 && row < trace.count) select(row);
  };
  const toCause = () => store.current.selected >= 0 && trace.causes[store.current.selected] >= 0 && choose(trace.causes[store.current.selected]);
  const toEffect = () => store.current.selected >= 0 && trace.effectsOf(store.current.selected).length > 0 && choose(trace.effectsOf(store.current.selected)[0]);
  const help = find<HTMLDialogElement>("#help");
  const keys: Shortcut[] = [
    { keys: ["ArrowRight", "ArrowLeft"], label: "next and previous event", action: (e) => stepBy(e.key === "ArrowRight" ? 1 : -1) },
    { keys: ["ArrowUp", "ArrowDown"], label: "go to cause, go to first effect", action: (e) => void (e.key === "ArrowUp" ? toCause() : toEffect()) },
    { keys: ["Shift+ArrowLeft", "Shift+ArrowRight"], label: "pan left, pan right", action: (e) => timeline.panBy(e.key === "ArrowRight" ? 0.25 : -0.25) },
    { keys: ["+", "-"], label: "zoom in, zoom out", action: (e) => timeline.zoomBy(e.key === "+" ? 2 : 0.5) },
    { keys: ["0"], label: "show the whole run", action: () => showWholeRun() },
    { keys: ["o"], label: "axis by time, or by the order of events", action: () => showAxis(store.current.axis === "time" ? "events" : "time") },
    { keys: [" "], label: "play, pause", action: () => player.toggle() },
    { keys: ["<", ">"], label: "slower, faster", action: (e) => player.changeSpeed(e.key === ">" ? 1 : -1) },
    { keys: ["e", "E"], label: "next and previous election", action: (e) => toElection(e.key === "e" ? 1 : -1) },
    { keys: ["f", "F"], label: "next and previous fault", action: (e) => toFault(e.key === "f" ? 1 : -1) },
    { keys: ["u", "U"], label: "next and previous request without a reply", action: (e) => toUnanswered(e.key === "u" ? 1 : -1) },
    { keys: ["x", "X"], label: "next and previous failed request", action: (e) => toFailed(e.key === "x" ? 1 : -1) },
    { keys: ["d", "D"], label: "next and previous command that your actors had committed twice", action: (e) => toDuplicate(e.key === "d" ? 1 : -1) },
    { keys: ["s", "S"], label: "next and previous of the slowest requests", action: (e) => toSlow(e.key === "s" ? 1 : -1) },
    { keys: ["v"], label: "go to the failure", action: () => void jumpToViolation() },
    { keys: ["/"], label: "search", action: () => searchBox.focus() },
    { keys: ["n", "N"], label: "next and previous match", action: (e) => searchBox.step(e.key === "n" ? 1 : -1) },
    { keys: ["1", "2", "3", "4", "5", "6", "7", "8", "9"], label: "expand or collapse a replica", action: (e) => Number(e.key) <= trace.replicas.length && gutter.toggle(Number(e.key) - 1) },
    { keys: ["a"], label: "expand or collapse all", action: () => store.set({ expanded: store.current.expanded.size > 0 || trace.isForeign ? new Set() : new Set(trace.replicas.keys()) }) },
    { keys: ["[", "]"], label: "scroll to older and newer log entries", action: (e) => { panel.shift(e.key === "[" ? 10 : -10); store.refresh(); } },
    { keys: ["l"], label: "copy a link to this view", action: copyLink },
    { keys: ["t"], label: "toggle the theme", action: () => find("#theme").click() },
    { keys: ["Escape"], label: "clear the selection", action: () => select(-1) },
    { keys: ["?"], label: "show this help", action: () => help.showModal() },
  ];
  bindShortcuts(keys);
  renderHelp(help.querySelector("table")!, keys);
  find("#show-help").addEventListener("click", () => help.showModal());
  onThemeChange(() => {
    timeline.repaint();
    renderLegend(find("#legend"), trace, timeline.theme);
  });
  document.body.dataset.ready = "true";
}

/** Of several requests in one event, chooses the one that is searched for, or else the one that was shown before. */
async function chooseInBatch(trace: Trace, store: ViewStore, row: number, before: Operation | undefined): Promise<void> {
  const carried = requestsIn(trace, row, (await trace.contents(row)).content);
  const wanted = carried.length > 1 ? (soughtAmong(trace, carried, parseQuery(store.current.query)) ?? carried.find((op) => op === before)) : undefined;
  if (wanted && store.current.selected === row && store.current.request < 0) store.set({ request: wanted.number });
}

/** @param drawn  returns the scene that is on the screen */
function listenToPointer(trace: Trace, store: ViewStore, timeline: Timeline, select: (row: number, request?: Operation) => void, drawn: () => Scene | undefined): void {
  const canvas = timeline.element;
  const tip = find("#tooltip");
  const hitTest = (event: MouseEvent) => {
    const { x, y } = timeline.timeAt(event);
    const scene = drawn();
    if (!scene) return { row: -1, label: "" };
    const operation = operationAt(scene, x, y);
    if (operation) return { row: trace.operations.firstRowOf(operation), operation, label: `${summaryOf(operation, 12)} from ${operation.client}` };
    const row = rowAt(scene, x, y);
    if (row >= 0 && trace.kind(row) === Kind.actor) return { row, label: `${abbreviate(trace.row(row).to, 30)} ${titleOf(trace.row(row))}` };
    return { row, label: row < 0 ? "" : abbreviate(noteText(trace, row), 100) || titleOf(trace.row(row)) };
  };
  canvas.addEventListener("click", (event) => {
    const { row, operation } = hitTest(event);
    if (row >= 0) select(row, operation);
    else store.set({ cursor: timeline.timeAt(event).time, selected: -1, request: -1 });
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
