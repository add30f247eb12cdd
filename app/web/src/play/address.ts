// The page's address. It has the whole drill, or the number of a lesson, and the moment that is shown.

import type { Position } from "./changes";

export interface Address {
  /** Undefined if the address names no drill. */
  text?: string;
  moment?: number;
  stage?: number;
}

export function readAddress(lessons: string[], isRecording: boolean): Address {
  const fields = new URLSearchParams(location.hash.slice(1));
  const number = (name: string, first: number) => (/^\d+$/.test(fields.get(name) ?? "") ? Number(fields.get(name)) - first : undefined);
  const text = (isRecording ? null : fields.get("drill")) ?? lessons[number("lesson", 1) ?? -1];
  return text === undefined ? {} : { text, moment: number("moment", 0), stage: number("step", 1) };
}

/** @param keepsOld  whether the browser's history keeps the present address */
export function writeAddress({ film, moment, stage }: Position, lessons: string[], keepsOld = false): void {
  const lesson = lessons.indexOf(film.text);
  const fields = new URLSearchParams(lesson < 0 ? { drill: film.text } : { lesson: String(lesson + 1) });
  if (stage !== undefined) fields.set("step", String(stage + 1));
  if (lesson >= 0 || moment < film.lines.length - 1) fields.set("moment", String(moment));
  history[keepsOld ? "pushState" : "replaceState"](null, "", `#${fields}`);
}
