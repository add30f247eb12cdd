// The page's address. It has the whole drill, or the number of a lesson, and the moment that is shown. A run that has
// left a lesson also names that one: by its number, or else by its text.

import type { Position } from "./changes";
import { normalized } from "./text";

export interface Address {
  /** Undefined if the address names no drill. */
  text?: string;
  /** The lesson that the drill has left. */
  left?: string;
  moment?: number;
  stage?: number;
}

export function readAddress(lessons: string[], isRecording: boolean): Address {
  const fields = new URLSearchParams(location.hash.slice(1));
  const number = (name: string, first: number) => (/^\d+$/.test(fields.get(name) ?? "") ? Number(fields.get(name)) - first : undefined);
  const [drill, from] = ["drill", "from"].map((name) => (isRecording || !fields.has(name) ? undefined : normalized(fields.get(name)!)));
  const lesson: string | undefined = lessons[number("lesson", 1) ?? -1];
  const text = drill ?? lesson;
  return text === undefined ? {} : { text, left: drill === undefined ? undefined : (lesson ?? from), moment: number("moment", 0), stage: number("step", 1) };
}

/** @param keepsOld  whether the browser's history keeps the present address */
export function writeAddress({ film, lesson, moment, stage }: Position, lessons: string[], keepsOld = false): void {
  const number = lesson === undefined ? 0 : lessons.indexOf(lesson) + 1;
  const isInLesson = film.text === lesson;
  const fields = new URLSearchParams(number ? { lesson: String(number) } : {});
  if (!number || !isInLesson) fields.set("drill", film.text);
  if (!number && !isInLesson && lesson !== undefined) fields.set("from", lesson);
  if (stage !== undefined) fields.set("step", String(stage + 1));
  if (isInLesson || moment < film.lines.length - 1) fields.set("moment", String(moment));
  history[keepsOld ? "pushState" : "replaceState"](null, "", `#${fields}`);
}
