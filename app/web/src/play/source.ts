// Where the films come from: the program, or the page itself if it is a recording.

import { find } from "../ui/dom";
import type { Film } from "./frame";
import { normalized } from "./text";

export interface Source {
  readonly isRecording: boolean;
  /** The lessons, and the drill with which the program was started. That one can be empty. */
  texts(): Promise<{ lessons: string[]; own: string }>;
  /** Runs a drill, or throws an error for the user.
   * @param first  the first moment that needs a frame; by default, only the last one does */
  film(text: string, first?: number): Promise<Film>;
}

export async function ask(path: string, body?: string): Promise<string> {
  const [response, text] = await fetch(path, body === undefined ? {} : { method: "POST", body })
    .then(async (answer) => [answer, await answer.text()] as const)
    .catch(() => Promise.reject(new Error("The program has stopped. Your drill is still here: save it, or start troupe-sim play again and go on.")));
  if (!response.ok) throw new Error(text.replace(/^drill:/, "Nothing has changed. Line "));
  return text;
}

const program: Source = {
  isRecording: false,
  async texts() {
    const [all, own] = (await Promise.all([ask("lessons"), ask("drill")])).map(normalized);
    return { lessons: all.split("---\n").filter(Boolean), own };
  },
  film: async (text, first) => JSON.parse(await ask(first === undefined ? "frame" : `frames/${first}`, text)),
};

function recording(films: Film[]): Source {
  for (const film of films) film.text = film.text.replaceAll("\r", "");
  return {
    isRecording: true,
    texts: async () => ({ lessons: films.map((film) => film.text), own: "" }),
    film: async (text) => films.find((film) => film.text === text) ?? Promise.reject(new Error("This recording does not have that drill.")),
  };
}

export function findSource(): Source {
  const films = find("#recording").textContent;
  return films ? recording(JSON.parse(films)) : program;
}
