// Draws the logs, with the leader's next and match index on each.

import { element, find } from "../ui/dom";
import { leaderOf, type Choice, type Entry, type Frame, type Replica } from "./frame";

/** In rem, as in style.css. */
const widths = { number: 2.1, indexes: 10.3, values: 4, minEntry: 1.85, maxEntry: 5.6 };

function entryCell(entry: Entry, isCommitted: boolean): HTMLElement {
  const cell = element("div", `entry${isCommitted ? " committed" : ""}${entry.change ? " members" : ""}`);
  cell.append(element("b", "", String(entry.term)), element("span", "", ` ${entry.change ?? entry.text.replace(/^put /, "")}`));
  cell.title = `Entry ${entry.index} of term ${entry.term}: ${entry.text}`;
  cell.style.setProperty("--colour", `var(--term-${entry.term % 8})`);
  return cell;
}

/** Places the entries and the two markers of one replica into a grid with a column for each index in view. */
function drawLog(replica: Replica, progress: { next: number; match: number } | undefined, first: number, count: number): HTMLElement {
  const log = element("div", "log");
  const place = (cell: HTMLElement, from: number, to = from) => {
    if (to < first || from >= first + count) return;
    cell.style.gridColumn = `${Math.max(from, first) - first + 1} / ${to - first + 2}`;
    log.append(cell);
  };
  const compacted = Math.min(replica.snapshot, (replica.log[0]?.index ?? Infinity) - 1);
  if (compacted > 0) place(Object.assign(element("div", "snapshot", "snapshot"), { title: `A snapshot up to index ${replica.snapshot}` }), 1, compacted);
  for (const entry of replica.log) place(entryCell(entry, entry.index <= replica.commit), entry.index);
  if (progress) {
    place(Object.assign(element("i", "match", "●"), { title: `Match index ${progress.match}` }), progress.match);
    place(Object.assign(element("i", "next", "▲"), { title: `Next index ${progress.next}` }), progress.next);
  }
  return log;
}

export function drawLogs(frame: Frame, choice: Choice): void {
  const { replicas } = frame;
  const table = find("#logs");
  const leader = choice.is_deliberate && replicas[choice.replica - 1].followers ? replicas[choice.replica - 1] : leaderOf(frame);
  const hasValues = replicas.some((replica) => replica.values.length > 0);
  const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
  const room = table.clientWidth / rem - widths.number - widths.indexes - (hasValues ? widths.values : 0) - 0.5;
  const end = Math.max(...replicas.map(({ log, snapshot }) => log.at(-1)?.index ?? snapshot)) + 1; // the next index can be there
  const count = Math.max(1, Math.min(end, Math.floor(room / widths.minEntry)));
  const first = end - count + 1;
  // A change of the members has the longest text, and the last column has only a marker.
  const changes = replicas.flatMap(({ log }) => log.filter((entry) => entry.change));
  const weights = Array.from({ length: count - 1 }, (_, i) => Math.max(1, ...changes.filter((entry) => entry.index === first + i).map((entry) => entry.change!.length / "no-op".length)));
  const share = (room - widths.minEntry) / weights.reduce((sum, weight) => sum + weight, 0);
  const [width, isEven] = share < widths.minEntry ? [room / count, true] : [Math.min(widths.maxEntry, share), false];
  const columns = weights.map((weight) => (isEven ? width : Math.min(widths.maxEntry, weight * width)));
  table.style.setProperty("--columns", [...columns, widths.minEntry].map((column) => `${column}rem`).join(" "));
  table.className = `${hasValues ? "" : "no-values"} ${width < 2.6 ? "narrow" : width < 4 ? "tight" : ""}`;

  const row = (className: string, texts: (string | number)[], log: HTMLElement) => {
    const made = element("div", className);
    made.append(...["number", "commit", "next-index", "match-index", "values"].map((name, i) => Object.assign(element("span", name, String(texts[i])), { title: String(texts[i]) })), log);
    return made;
  };
  const indexes = element("div", "log");
  indexes.append(...Array.from({ length: count }, (_, i) => element("span", "", String(first + i))));
  table.replaceChildren(row("row heading", ["", "commit", "next", "match", "values"], indexes), ...replicas.map((replica) => {
    const progress = leader?.followers?.find((follower) => follower.number === replica.number);
    const texts = [replica.number, replica.role === "down" ? "" : replica.commit, progress?.next ?? "", progress?.match ?? "", replica.values.join(" ")];
    return row(`row ${replica.role} ${replica.membership}`, texts, drawLog(replica, progress, first, count));
  }));
  find("#log-note").textContent = [leader && `Next (▲) and match (●) are those of leader ${leader.number}.`, first > 1 && `Entries before ${first} are out of view.`].filter(Boolean).join(" ");
}
