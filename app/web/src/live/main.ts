// Asks its server once a second how the cluster is, and shows that.

import { find } from "../ui/dom";
import { listenToTheme } from "../ui/theme";
import { fillEvents, fillHead, fillServers, sayThatNobodyAnswers } from "./facts";
import type { News } from "./news";
import { Past } from "./past";

const second = 1000;
const patience = 4 * second;

const past = new Past();
let latest: News | undefined;
let answered = Date.now();

function show(news: News): void {
  latest = news;
  fillHead(news);
  fillServers(news);
  fillEvents(news);
  past.draw(news);
  document.body.dataset.ready = "true";
}

async function ask(): Promise<void> {
  try {
    // A whole address: relative to one with a password in it, fetch refuses.
    const answer = await fetch(`${location.origin}/live.json`, { signal: AbortSignal.timeout(patience) });
    if (!answer.ok) throw new Error(await answer.text());
    show((await answer.json()) as News);
    answered = Date.now();
    delete document.body.dataset.stale;
    find("#failure").hidden = true;
  } catch {
    document.body.dataset.stale = "true";
    sayThatNobodyAnswers(latest, Math.round((Date.now() - answered) / second));
  }
  setTimeout(() => void whenSeen(ask), second);
}

/** Nobody looks at a page behind others: its server need not be asked. */
function whenSeen(what: () => Promise<void>): void {
  if (!document.hidden) return void what();
  document.addEventListener("visibilitychange", () => whenSeen(what), { once: true });
}

listenToTheme(() => latest && past.draw(latest));
new ResizeObserver(() => latest && past.draw(latest)).observe(find("#past"));
void ask();
