// Lessons. A lesson is a drill whose paragraphs are its stages, and whose comments are their captions.

import type { Film } from "./frame";
import { endOf, linesOf } from "./text";

export const titleOf = (text: string) => /^#(.*)/.exec(text)?.[1].trim() ?? "";

/** The beginnings of a lesson that end with a paragraph, from the first one that starts the replicas. */
export function stagesOf(lesson: string): string[] {
  const ends = [...lesson.matchAll(/(?<=\S[ \t]*\n)([ \t]*\n)+(?=[ \t]*\S)/g)].map((blank) => blank.index);
  return [...ends, lesson.length].map((end) => lesson.slice(0, end)).filter((stage) => /^[ \t]*start\b/m.test(stage));
}

/** The lesson with which the text begins, or of which it is the beginning. */
export function lessonOf(lessons: string[], text: string): string | undefined {
  const isRelated = (lesson: string) => {
    const [first] = stagesOf(lesson);
    return first !== undefined && (text.startsWith(first) || (titleOf(text) !== "" && lesson.startsWith(text)));
  };
  return lessons.find((lesson) => lesson === text) ?? lessons.find(isRelated);
}

export interface Place {
  lesson: string;
  stages: string[];
  stage: number;
  /** Whether the user has acted. `stage` is then the last one that the run still has. */
  hasLeft: boolean;
  heading: string;
  caption: string;
  /** The stage to which Next leads; undefined at the lesson's end. */
  next?: number;
}

/** Where a moment is in one of the lessons; undefined if the film begins with none.
 * @param wanted  tells apart the stages of one moment, because a paragraph may have no action. The default is the first */
export function placeIn(lessons: string[], film: Film, moment: number, wanted?: number): Place | undefined {
  const lesson = lessonOf(lessons, film.text);
  if (lesson === undefined) return undefined;
  const stages = stagesOf(lesson);
  const hasLeft = !lesson.startsWith(film.text);
  const first = stages.findIndex((stage) => linesOf(stage).length >= film.lines[moment]);
  const isWantedHere = wanted !== undefined && wanted > first && wanted < stages.length && endOf(film, stages[wanted]) === moment;
  const stage = hasLeft ? stages.findLastIndex((text) => film.text.startsWith(text)) : isWantedHere ? wanted : first;
  const heading = `${titleOf(lesson).replace(/\.$/, "") || "Your drill"} (${stage + 1}/${stages.length}).`;
  if (hasLeft) return { lesson, stages, stage, hasLeft, heading, caption: "You have left the lesson. Try anything.", next: stage };
  const paragraph = stages[stage].slice(stage > 0 ? stages[stage - 1].length : lesson.indexOf("\n"));
  const caption = [...paragraph.matchAll(/^[ \t]*#(.*)/gm)].map((comment) => comment[1].trim()).join(" ");
  const next = moment < endOf(film, stages[stage]) ? stage : stage + 1;
  return { lesson, stages, stage, hasLeft, heading, caption, next: next < stages.length ? next : undefined };
}
