// The playground. Each action changes the text of a drill, the program runs that from its start, and the page draws the
// result. The page decides nothing about Raft.

import { element, find } from "../ui/dom";
import { onThemeChange } from "../ui/theme";
import type { Actions, Choice, Frame } from "./frame";
import { drawPanels } from "./panels";
import { Ring } from "./ring";
import { newCluster, operand, placeIn, stagesOf, titleOf, withStatement } from "./text";

const welcome = "Click a replica to put a value, crash it or cut it off, or choose a lesson at the top right. " +
  "Nothing moves unless you step or play. Keys: S step, P play, B back, T timeline, 1 to 9 choose a replica.";
const editor = find<HTMLTextAreaElement>("#text");
const timeline = find<HTMLIFrameElement>("#timeline");
const input = (id: string) => find<HTMLInputElement>(`#${id}`);

async function ask(path: string, body?: string): Promise<string> {
  const [response, text] = await fetch(path, body === undefined ? {} : { method: "POST", body })
    .then(async (answer) => [answer, await answer.text()] as const)
    .catch(() => Promise.reject(new Error("The program has stopped. Your drill is still here: save it, or start troupe-sim play again and go on.")));
  if (!response.ok) throw new Error(text.replace(/^drill:/, "Nothing has changed. Line "));
  return text;
}

function download(text: string): void {
  const href = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
  Object.assign(element("a"), { href, download: "drill.txt" }).click();
}

class Playground implements Actions {
  lessons: string[] = [];
  private frame?: Frame;
  private readonly choice: Choice = { replica: 1, message: 0 };
  private readonly ring = new Ring(this);
  private readonly earlierTexts: string[] = [];
  private queue = Promise.resolve();
  /** Identifies the current period of playing; undefined while paused. */
  private playing?: object;

  /** Runs the actions one after another, because each builds on the text of the last. */
  enqueue(action: () => Promise<unknown> | undefined): Promise<void> {
    document.body.ariaBusy = "true";
    const done: Promise<void> = this.queue.then(async () => {
      try {
        await action();
        find("#error").hidden = true;
      } catch (error) {
        this.pause();
        Object.assign(find("#error"), { hidden: false, textContent: `✕ ${(error as Error).message}` });
      }
      if (this.queue === done) document.body.ariaBusy = "false";
    });
    return (this.queue = done);
  }

  /** Shows the end of a drill. If that fails, it throws, and nothing changes. */
  async load(text: string, { flight_ms = 0, isUndo = false } = {}): Promise<void> {
    const edited = editor.value;
    const frame: Frame = JSON.parse(await ask("frame", text));
    if (isUndo) this.earlierTexts.pop();
    else if (this.frame && this.frame.text !== frame.text) this.earlierTexts.push(this.frame.text);
    this.frame = frame;
    if (editor.value === edited && edited !== frame.text) {
      editor.value = frame.text;
      editor.scrollTop = editor.scrollHeight;
    }
    this.draw(flight_ms);
    history.replaceState(null, "", `#${new URLSearchParams({ drill: frame.text })}`);
    await this.drawTimeline();
  }

  /** Like `load`, but leaves a text that fails in the editor, and shows the state before the line at fault. */
  async open(text: string): Promise<void> {
    try {
      await this.load(text);
    } catch (error) {
      const { message } = error as Error;
      const line = Number(/ Line (\d+):/.exec(message)?.[1] ?? 0);
      if (line > 1) await this.load(text.split("\n").slice(0, line - 1).join("\n")).catch(() => undefined);
      editor.value = text;
      throw new Error(message.replace("Nothing has changed. ", ""));
    }
  }

  append(statement: string): Promise<void> {
    const isFlight = /^(step|deliver|duplicate|client|timeout)\b/.test(statement);
    return this.load(withStatement(editor.value, statement), { flight_ms: isFlight ? 0.8 * Number(input("speed").value) : 0 });
  }

  run(statement: string): void {
    void this.enqueue(() => this.append(statement));
  }

  choose(choice: Partial<Choice>): void {
    if (choice.message) this.pause();
    Object.assign(this.choice, choice);
    this.draw(0);
  }

  request(isPut: boolean): void {
    const [key, value, replica] = [input("key").value, input("value").value, this.choice.replica];
    void this.enqueue(() => {
      const client = String.fromCharCode(65 + ((this.frame?.request_count ?? 0) % 26));
      return this.append(`client ${client} ${isPut ? `puts ${operand(key)}=${operand(value)}` : `gets ${operand(key)}`} at ${replica}`);
    });
    if (isPut && /^\d{1,9}$/.test(value)) input("value").value = String(Number(value) + 1); // so that the writes differ
  }

  async back(): Promise<void> {
    this.pause();
    if (this.frame && editor.value !== this.frame.text) editor.value = this.frame.text;
    else if (this.frame) await this.load(this.earlierTexts.at(-1) ?? this.frame.previous_text, { isUndo: true });
  }

  async next(): Promise<void> {
    const next = placeIn(this.lessons, this.frame?.text ?? "")?.next;
    this.pause();
    if (next) await this.load(next.text);
  }

  /** Without the program, there are no new expectations, but the text is still saved. */
  async save(): Promise<void> {
    try {
      if (editor.value !== this.frame?.text) await this.load(editor.value);
    } finally {
      download(editor.value === this.frame?.text ? this.frame.saved_text : editor.value);
    }
  }

  pause(): void {
    this.playing = undefined;
    find("#play").textContent = "▶ Play";
  }

  /** Each beat delivers the messages that are in flight together, or else waits for the next timer. */
  async togglePlay(): Promise<void> {
    if (this.playing) return this.pause();
    const period = (this.playing = {});
    find("#play").textContent = "■ Stop";
    while (this.playing === period) {
      await this.enqueue(() => this.append(`step ${this.frame?.messages.filter((m) => !m.is_blocked).length || 1}`));
      await new Promise((done) => setTimeout(done, Number(input("speed").value)));
    }
  }

  toggleTimeline(): Promise<void> {
    this.pause();
    const isShown = Boolean(timeline.hidden);
    [timeline.hidden, find("#board").hidden, find("#show-timeline").ariaPressed] = [!isShown, isShown, String(isShown)];
    this.draw(0);
    return this.drawTimeline();
  }

  async drawTimeline(): Promise<void> {
    if (timeline.hidden || !this.frame) return;
    const page = (await ask("timeline", this.frame.text)).replace("<html", `<html class="embedded" data-theme="${document.documentElement.dataset.theme ?? ""}"`);
    URL.revokeObjectURL(timeline.dataset.url ?? "");
    timeline.dataset.url = URL.createObjectURL(new Blob([page], { type: "text/html" }));
    timeline.contentWindow!.location.replace(`${timeline.dataset.url}#latest`); // leaves the browser's history as it is
  }

  private draw(flight_ms: number): void {
    const { frame, choice } = this;
    if (!frame) return;
    const focused = document.activeElement?.id;
    choice.replica = Math.min(choice.replica, frame.replicas.length);
    this.ring.draw(frame, choice, flight_ms);
    drawPanels(frame, choice, this);
    const place = placeIn(this.lessons, frame.text);
    find("#caption").replaceChildren(element("b", "", place?.heading), " ", place?.caption ?? (frame.time === 0 ? `Press Play to watch an election. ${welcome}` : welcome));
    Object.assign(find("#next"), { hidden: !place?.next, textContent: place?.next?.label });
    input("back").disabled = this.earlierTexts.length === 0 && frame.previous_text === frame.text;
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
  }
}

function bindButtons(playground: Playground): void {
  const on = (id: string, type: string, action: () => Promise<unknown> | undefined) => find(`#${id}`).addEventListener(type, () => void playground.enqueue(action));
  on("back", "click", () => playground.back());
  on("step", "click", () => playground.append("step"));
  on("run", "click", () => playground.append("run 3 s"));
  on("next", "click", () => playground.next());
  for (const id of ["put", "get"]) find(`#${id}`).addEventListener("click", () => playground.request(id === "put"));
  on("show-timeline", "click", () => playground.toggleTimeline());
  on("reload", "click", () => playground.load(editor.value));
  on("save", "click", () => playground.save());
  find("#start").addEventListener("change", () => {
    const text = input("start").value;
    playground.pause();
    if (text) void playground.enqueue(() => playground.load(text));
  });
  on("file", "change", async () => {
    const [file] = input("file").files!;
    input("file").value = "";
    if (file?.size > 1 << 20) throw new Error(`${file.name} is too large for a drill.`);
    if (file) await playground.open(await file.text());
  });
  find("#start").addEventListener("blur", () => void (input("start").value = "")); // so that the same one can be chosen again
  find("#open").addEventListener("click", () => find("#file").click());
  find("#play").addEventListener("click", () => void playground.togglePlay());
  editor.addEventListener("focus", () => playground.pause());
  onThemeChange(() => void playground.enqueue(() => playground.drawTimeline()));
}

function bindKeys(playground: Playground): void {
  const buttons: Record<string, string> = { b: "back", s: "step", p: "play", r: "run", n: "next", t: "show-timeline" };
  addEventListener("keydown", (event) => {
    const { key, target, ctrlKey, metaKey, altKey } = event;
    const statement = input("statement").value.trim();
    if (key === "Enter" && target === editor && (ctrlKey || metaKey)) find("#reload").click();
    if (key === "Enter" && target === input("value")) find("#put").click();
    if (key === "Enter" && target === input("statement") && statement)
      void playground.enqueue(async () => {
        await playground.append(statement);
        if (input("statement").value.trim() === statement) input("statement").value = "";
      });
    if (ctrlKey || metaKey || altKey || (target as Element).matches("input, textarea")) return;
    if (key.length === 1 && key !== " " && (target as Element).matches("select")) event.preventDefault(); // or it chooses an option
    if (/^[1-9]$/.test(key)) playground.choose({ replica: Number(key) });
    document.getElementById(buttons[key.toLowerCase()])?.click();
  });
}

async function start(playground: Playground): Promise<void> {
  const linked = () => new URLSearchParams(location.hash.slice(1)).get("drill");
  const [all, own] = (await Promise.all([ask("lessons"), ask("drill")])).map((text) => text.replaceAll("\r", "").replace(/[^\n]$/, "$&\n"));
  const lessons = all.split("---\n").filter(Boolean);
  playground.lessons = [...lessons, own];
  find("#start").append(
    ...lessons.map((lesson, i) => new Option(`Lesson ${i + 1}: ${titleOf(lesson)}`, stagesOf(lesson)[0])),
    ...(own ? [new Option("Your drill, from its start", stagesOf(own)[0])] : []),
    ...[3, 5, 7, 9].map((count) => new Option(`${count} new replicas`, newCluster(count))),
  );
  addEventListener("hashchange", () => void playground.enqueue(() => playground.open(linked() ?? editor.value)));
  await playground.open(linked() ?? (own || newCluster(5)));
}

const playground = new Playground();
bindButtons(playground);
bindKeys(playground);
void playground.enqueue(() => start(playground)).then(() => (document.body.dataset.ready = "true"));
