// Edits of a drill's text, which is the whole state of the playground.

export const newCluster = (replicas: number) => `start ${replicas} replicas\nset replication all\n`;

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
  heading: string;
  caption: string;
  /** Where the lesson goes on, or where it was left. */
  next?: { label: string; text: string };
}

/** Where the text is in one of the lessons; undefined if it begins with none. */
export function placeIn(lessons: string[], text: string): Place | undefined {
  const lesson = lessons.find((candidate) => stagesOf(candidate).some((stage) => text.startsWith(stage)));
  if (lesson === undefined) return undefined;
  const stages = stagesOf(lesson);
  const done = stages.findLastIndex((stage) => text.startsWith(stage));
  const heading = `${titleOf(lesson).replace(/\.$/, "") || "Your drill"} (${done + 1}/${stages.length}).`;
  if (!lesson.startsWith(text))
    return { heading, caption: "You have left the lesson here. Try anything.", next: { label: "Return to the lesson", text: stages[done] } };
  const paragraph = stages[done].slice(done > 0 ? stages[done - 1].length : lesson.indexOf("\n"));
  const caption = [...paragraph.matchAll(/^#(.*)/gm)].map((comment) => comment[1]).join("");
  return { heading, caption, next: done + 1 < stages.length ? { label: "Next ›", text: stages[done + 1] } : undefined };
}
