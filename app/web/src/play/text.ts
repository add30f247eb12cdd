// Edits of a drill's text, which is the whole state of the playground.

import type { Film, Frame } from "./frame";

export const newCluster = (replicas: number, setup = "") => `start ${replicas} replicas\n${setup}set replication all\n`;

const linesOf = (text: string) => text.match(/.*\n/g) ?? [];

/** The last moment of the film that belongs to this beginning of its text. */
export function endOf(film: Film, beginning: string): number {
  const count = linesOf(beginning).length;
  return film.lines.findLastIndex((line) => line <= count);
}

/** The beginning of the film's text that leads to a moment, or as little beyond it as can be written. */
export function textAt(film: Film, moment: number, frame: Frame): string {
  const lines = linesOf(film.text);
  if (frame.shortened_statement) return `${lines.slice(0, film.lines[moment] - 1).join("")}${frame.shortened_statement}\n`;
  const next = film.lines.find((line) => line > film.lines[moment]);
  return next === undefined ? film.text : lines.slice(0, next - 1).join("").replace(/(?<=\n)(\s*\n|#.*\n)+$/, "");
}

/** Appends a statement. Consecutive steps merge into one line. */
export function withStatement(text: string, statement: string): string {
  const joined = `${text}${text === "" || text.endsWith("\n") ? "" : "\n"}${statement}\n`;
  return joined.replace(/(?<=\n)step(?: ([1-9]\d*))?\nstep(?: ([1-9]\d*))?\n$/, (_, a = 1, b = 1) => `step ${Number(a) + Number(b)}\n`);
}

/** A key or a value as a drill writes it. */
export function operand(text: string): string {
  if (text.includes('"')) throw new Error("In a drill, a key or a value cannot contain a double quote.");
  return /^[\w-]+$/.test(text) ? text : `"${text}"`;
}

export const titleOf = (text: string) => /^#(.*)/.exec(text)?.[1].trim() ?? "";

/** The beginnings of a lesson that end with a paragraph, from the first one that starts the replicas. */
export function stagesOf(lesson: string): string[] {
  const ends = [...lesson.matchAll(/(?<=[^\n]\n)\n+(?=[^\n])/g)].map((blank) => blank.index);
  return [...ends, lesson.length].map((end) => lesson.slice(0, end)).filter((stage) => /^\s*start\b/m.test(stage));
}

export interface Place {
  lesson: string;
  heading: string;
  caption: string;
  /** Where the lesson goes on, or where it was left. */
  next?: { label: string; text: string };
}

/** Where the text is in one of the lessons; undefined if it begins with none.
 * @param isComplete  false while the text's last statement is still running */
export function placeIn(lessons: string[], text: string, isComplete = true): Place | undefined {
  const lesson = lessons.find((candidate) => candidate === text) ?? lessons.find((candidate) => candidate !== "" && (text.startsWith(stagesOf(candidate)[0]) || (titleOf(text) !== "" && candidate.startsWith(text))));
  if (lesson === undefined) return undefined;
  const stages = stagesOf(lesson);
  const heading = (stage: number) => `${titleOf(lesson).replace(/\.$/, "") || "Your drill"} (${stage + 1}/${stages.length}).`;
  if (!lesson.startsWith(text)) {
    const done = stages.findLastIndex((stage) => text.startsWith(stage));
    return { lesson, heading: heading(done), caption: "You have left the lesson here. Try anything.", next: { label: "Return to the lesson", text: stages[done] } };
  }
  const current = stages.findIndex((stage) => stage.startsWith(text));
  const paragraph = stages[current].slice(current > 0 ? stages[current - 1].length : lesson.indexOf("\n"));
  const caption = [...paragraph.matchAll(/^#(.*)/gm)].map((comment) => comment[1]).join("");
  const next = stages[isComplete && text === stages[current] ? current + 1 : current];
  return { lesson, heading: heading(current), caption, next: next ? { label: "Next ›", text: next } : undefined };
}
