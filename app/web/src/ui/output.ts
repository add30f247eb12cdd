// The output of foreign replicas: on the timeline, and as a list in the details.

import { lowerBound } from "../model/sorted";
import type { Trace } from "../model/trace";
import { formatTime } from "../format";
import { element } from "./dom";
import { outputY } from "./layout";
import type { Scene } from "./timeline";

/** Lines closer than this share a mark. */
const markPixels = 4;
const minTextPixels = 70;
const charPixels = 6.1;
const [linesBefore, linesAfter] = [100, 30];

/** Draws a mark for each burst of lines, followed by as much of its last line as fits. */
export function drawOutput({ ctx, theme, trace, layout, view, x, width }: Scene): void {
  ctx.font = "10px ui-monospace, monospace";
  ctx.textBaseline = "middle";
  ctx.fillStyle = theme.muted;
  for (const lane of layout.lanes.filter((l) => l.output > 0)) {
    const { rows, times } = trace.output[lane.replica];
    const end = lowerBound(times, view.to);
    const y = outputY(lane);
    for (let i = lowerBound(times, view.from); i < end; ) {
      const left = x(times[i]);
      const next = Math.max(i + 1, lowerBound(times, x.invert(left + markPixels), i, end));
      const length = Math.floor(((next < end ? x(times[next]) : width) - left - 10) / charPixels);
      ctx.fillRect(left - 1, y - 4, 2, 8);
      const text = `${next - i > 1 ? `(${next - i} lines) ` : ""}${trace.noteOf(rows[next - 1])}`;
      if (length * charPixels > minTextPixels) ctx.fillText(text.length > length ? `${text.slice(0, length - 1)}…` : text, left + 4, y + 0.5);
      i = next;
    }
  }
}

/** The lines of a replica around a row. Those after the row are faded. Returns nothing if it never printed. */
export function outputList(trace: Trace, replica: number, row: number, select: (row: number) => void): HTMLElement[] {
  const { rows } = trace.output[replica];
  if (rows.length === 0) return [];
  const at = lowerBound(rows, row + 1);
  const first = Math.max(0, at - linesBefore);
  const list = element("ol", "output");
  for (const line of rows.subarray(first, at + linesAfter)) {
    const item = element("li", line === row ? "selected" : line > row ? "later" : "", trace.noteOf(line));
    item.title = formatTime(trace.begin[line]);
    item.addEventListener("click", () => getSelection()?.isCollapsed && select(line));
    list.append(item);
  }
  const heading = element("h3", "", `Output of ${trace.replicas[replica]} `);
  heading.append(element("small", "", at === 0 ? "nothing until now" : `line ${at} of ${rows.length}; later lines are faded`));
  return [heading, list];
}

/** Scrolls the lists so that they end shortly after the selected event. */
export function scrollOutput(container: HTMLElement): void {
  for (const list of container.querySelectorAll<HTMLElement>(".output")) {
    const later = list.querySelector<HTMLElement>(".later");
    list.scrollTop = later ? later.offsetTop - list.clientHeight * 0.8 : list.scrollHeight;
  }
}
