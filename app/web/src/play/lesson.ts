// Lessons. A lesson is a drill whose paragraphs are its stages, and whose comments are their captions.

import type { Position } from "./changes";
import type { Film } from "./frame";
import { endOf, linesOf } from "./text";

const startLine = /^[ \t]*start\b/m;
/** Save puts this comment before the expectations that it adds. */
const savedCaption = "The final state.";

export const titleOf = (text: string) => /^#(.*)/.exec(text)?.[1].trim() ?? "";
const commentsIn = (text: string) => [...text.matchAll(/^[ \t]*#(.*)/gm)].map((comment) => comment[1].trim()).join(" ");

/** The beginnings of a lesson that end with a paragraph, from the first one that starts the replicas. */
export function stagesOf(lesson: string): string[] {
  const ends = [...lesson.matchAll(/(?<=\S[ \t]*\n)([ \t]*\n)+(?=[ \t]*\S)/g)].map((blank) => blank.index);
  return [...ends.map((end) => lesson.slice(0, end)).filter((stage) => startLine.test(stage)), lesson];
}

const withoutTitle = (text: string) => text.replace(/^#.*/, "");
const captionOf = (stages: string[], stage: number) => commentsIn(stage > 0 ? stages[stage].slice(stages[stage - 1].length) : withoutTitle(stages[0]));

/** Whether a drill has captions. A title, or a remark between the statements of its first paragraph, is none. */
export function isLesson(text: string): boolean {
  const stages = stagesOf(text);
  return commentsIn(withoutTitle(text.split(startLine)[0])) !== "" || stages.some((_, i) => i > 0 && !["", savedCaption].includes(captionOf(stages, i)));
}

/** The moment at which a lesson opens. Its first paragraph is the setup, unless that has all the actions. */
export function openingOf(film: Film): number {
  const end = endOf(film, stagesOf(film.text)[0]);
  return end === film.lines.length - 1 ? 0 : end;
}

/** The end of a stage of the lesson that the film plays, with that stage's events as the fresh ones. */
export function endOfStage(film: Film, stage: number): Position {
  const stages = stagesOf(film.text);
  const before = stage > 0 ? film.frames[endOf(film, stages[stage - 1]) - film.first] : undefined;
  return { film, lesson: film.text, moment: endOf(film, stages[stage]), stage, fresh_from: before?.event_count ?? Infinity };
}

export interface Place {
  lesson: string;
  stages: string[];
  stage: number;
  /** Whether the user has acted. `stage` is then the last one that the run still has. */
  hasLeft: boolean;
  heading: string;
  caption: string;
  /** A caption describes its whole stage. Within one, this says how much of it the picture has. */
  progress?: string;
  /** The stage to which Next leads; undefined at the lesson's end. */
  next?: number;
}

/** Where a position is in its lesson, if it has one. Its `stage` tells apart the stages of one moment, because a
 * paragraph may have no action. The default is the first. */
export function placeOf({ lesson, film, moment, stage: wanted }: Position): Place | undefined {
  if (lesson === undefined) return undefined;
  const stages = stagesOf(lesson);
  const hasLeft = film.text !== lesson;
  const first = stages.findIndex((stage) => linesOf(stage).length >= film.lines[moment]);
  const isWantedHere = wanted !== undefined && wanted > first && wanted < stages.length && endOf(film, stages[wanted]) === moment;
  const stage = hasLeft ? Math.max(0, stages.findLastIndex((text) => film.text.startsWith(text))) : isWantedHere ? wanted : first;
  const place = { lesson, stages, stage, hasLeft, heading: `${titleOf(lesson).replace(/\.$/, "") || "Your drill"} (${stage + 1}/${stages.length}).` };
  if (hasLeft) return { ...place, caption: "You have left the lesson. Try anything.", next: stage };
  if (moment < openingOf(film)) return { ...place, caption: "These moments only set the lesson up.", next: 0 };
  const [start, end] = [stage > 0 ? endOf(film, stages[stage - 1]) : 0, endOf(film, stages[stage])];
  const next = moment < end ? stage : stage + 1;
  const progress = moment > start && moment < end ? `The picture is at moment ${moment - start} of ${end - start} in this step.` : undefined;
  return { ...place, caption: captionOf(stages, stage), progress, next: next < stages.length ? next : undefined };
}
