// Edits of a drill's text, which is the whole state of the playground.

import type { Film, Frame } from "./frame";

export const newCluster = (replicas: number, setup = "") => `start ${replicas} replicas\n${setup}set replication all\n`;

/** A text as the program returns it. */
export const normalized = (text: string) => text.replaceAll("\r", "").replace(/[^\n]$/, "$&\n");

/** A drill without its comments and blank lines. */
export const statementsOf = (text: string) => text.split("\n").map((line) => /^(?:"[^"]*"|[^#])*/.exec(line)![0].trim()).filter(Boolean).join("\n");

export const linesOf = (text: string) => text.match(/[^\n]*\n/g) ?? [];

/** The last moment of the film that belongs to this beginning of its text. */
export function endOf(film: Film, beginning: string): number {
  const count = linesOf(beginning).length;
  return film.lines.findLastIndex((line) => line <= count);
}

/** The beginning of the film's text that leads to a moment. */
export function textAt(film: Film, moment: number, frame: Frame): string {
  const lines = linesOf(film.text);
  if (frame.shortened_statement) return `${lines.slice(0, film.lines[moment] - 1).join("")}${frame.shortened_statement}\n`;
  const next = film.lines.find((line) => line > film.lines[moment]);
  return next === undefined ? film.text : lines.slice(0, next - 1).join("").replace(/(?<=\n)([ \t]*(#.*)?\n)+$/, "");
}

/** Appends a statement. Consecutive steps merge into one line. */
export function withStatement(text: string, statement: string): string {
  const joined = `${text}${text === "" || text.endsWith("\n") ? "" : "\n"}${statement}\n`;
  return joined.replace(/(?<=\n)step(?: ([1-9]\d*))?\nstep(?: ([1-9]\d*))?\n$/, (_, a = 1, b = 1) => `step ${Number(a) + Number(b)}\n`);
}

/** Whether a film has all that an earlier one had. */
export const continues = (film: Film, earlier: Film) => film.lines.length >= earlier.lines.length && film.text.startsWith(earlier.text.replace(/step( \d+)?\n$/, "step"));

/** A key or a value as a drill writes it. */
export function operand(text: string): string {
  if (text.includes('"')) throw new Error("In a drill, a key or a value cannot contain a double quote.");
  return /^[\w-]+$/.test(text) ? text : `"${text}"`;
}
