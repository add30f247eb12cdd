// The state of the page: a drill, and a moment in it. An action cuts the drill's text at that moment, and adds a
// statement. The program runs the text from its start, and the page draws the result. It decides nothing about Raft.

import { element, find } from "../ui/dom";
import type { Actions, Choice, Film, Frame } from "./frame";
import { drawLogs } from "./logs";
import { drawPanels } from "./panels";
import { Ring } from "./ring";
import { ask, type Source } from "./source";
import { endOf, operand, placeIn, textAt, withStatement, type Place } from "./text";

const welcome = "Click a replica to put a value, crash it or cut it off, or choose a lesson at the top. Nothing moves unless you step or play.";
const maxShownEvents = 50;
/** The program sends 200 frames at a time. Half of them precede the one that is needed. */
const framesBefore = 100;

export const editor = find<HTMLTextAreaElement>("#text");
export const input = (id: string) => find<HTMLInputElement>(`#${id}`);
const timeline = find<HTMLIFrameElement>("#timeline");
const beat_ms = () => Number(input("speed").value);
const sleep = (ms: number) => new Promise((done) => setTimeout(done, ms));

function download(text: string): void {
  const href = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
  Object.assign(element("a"), { href, download: "drill.txt" }).click();
}

/** @property fresh_from  the number of events before the last action or step of a lesson */
interface Position {
  film: Film;
  moment: number;
  fresh_from: number;
}

export class Playground implements Actions {
  lessons: string[] = [];
  private position?: Position;
  /** What the editor shows, unless the user has changed it. */
  private text = "";
  private readonly choice: Choice = { replica: 1, message: 0 };
  private readonly ring = new Ring(this);
  private readonly earlier: Position[] = [];
  private queue = Promise.resolve();
  /** Identifies the current period of playing, and where it ends; undefined while paused. */
  private playing?: { until?: number };

  constructor(private readonly source: Source) {}

  private get frame(): Frame | undefined {
    return this.position?.film.frames[this.position.moment - this.position.film.first];
  }

  private get place(): Place | undefined {
    const { position, frame } = this;
    return position && frame && placeIn(this.lessons, textAt(position.film, position.moment, { ...frame, shortened_statement: "" }), frame.is_end);
  }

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

  /** Shows the end of a text. The beginning of a lesson brings its rest along, for the slider. If the text fails, this
   * throws, and nothing changes. */
  async load(text: string, flight_ms = 0): Promise<void> {
    const lesson = placeIn(this.lessons, text)?.lesson;
    const edited = editor.value;
    const film = lesson?.startsWith(text) ? await this.source.film(lesson, 0).catch(() => this.source.film(text)) : await this.source.film(text);
    const goesOn = this.text !== "" && text.startsWith(this.text.replace(/step( \d+)?\n$/, "step"));
    const before = this.position;
    await this.show({ film, moment: film.text === lesson ? endOf(film, text) : film.lines.length - 1, fresh_from: goesOn ? (this.frame?.event_count ?? 0) : 0 }, flight_ms, edited);
    if (before && (before.film.text !== film.text || before.moment !== this.position!.moment)) this.earlier.push(before);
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

  /** @param edited  the editor's text when the action began. It is replaced unless the user has typed since */
  private async show(position: Position, flight_ms = 0, edited = editor.value): Promise<void> {
    const { film, moment } = position;
    const hasFrame = moment >= film.first && moment < film.first + film.frames.length;
    this.position = hasFrame ? position : { ...position, film: await this.source.film(film.text, Math.max(0, moment - framesBefore)) };
    this.text = textAt(this.position.film, moment, this.frame!);
    if (editor.value === edited && edited !== this.text) {
      editor.value = this.text;
      editor.scrollTop = editor.scrollHeight;
    }
    this.draw(flight_ms);
    if (!input("slider").matches(":active")) this.remember();
    await this.drawTimeline();
  }

  /** Puts the drill into the page's address. Browsers limit how often a page may do that, so a drag does it once. */
  remember(): void {
    if (this.text && !this.source.isRecording) history.replaceState(null, "", `#${new URLSearchParams({ drill: this.text })}`);
  }

  append(statement: string): Promise<void> {
    const isFlight = /^(step|deliver|duplicate|client|timeout|campaign|wait|add|promote|remove)\b/.test(statement);
    return this.load(withStatement(editor.value, statement), isFlight ? 0.8 * beat_ms() : 0);
  }

  run(statement: string): void {
    if (this.playing?.until !== undefined) this.pause();
    if (!this.source.isRecording) void this.enqueue(() => this.append(statement));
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

  /** Moves to another moment of the same run. */
  async seek(moment: number, flight_ms = 0): Promise<void> {
    if (!this.position || moment === this.position.moment || this.position.film.lines[moment] === undefined) return;
    const { film } = this.position;
    await this.show({ film, moment, fresh_from: film.frames[moment - film.first - 1]?.event_count ?? (moment === 0 ? 0 : Infinity) }, flight_ms);
  }

  /** Moves to the next moment of the run or, at its end, runs the next event. */
  step(count = 1): Promise<void> {
    const { film, moment } = this.position!;
    if (moment + 1 < film.lines.length || this.source.isRecording) return this.seek(moment + 1, 0.8 * beat_ms());
    return this.append(count > 1 ? `step ${count}` : "step");
  }

  async back(): Promise<void> {
    this.pause();
    if (!this.position) return;
    if (editor.value !== this.text) editor.value = this.text;
    else if (this.earlier.length > 0) await this.show(this.earlier.pop()!);
    else if (this.source.isRecording || this.text !== this.position.film.text) await this.seek(this.position.moment - 1);
    else await this.load(this.position.film.previous_text).then(() => this.earlier.pop());
  }

  /** Plays the next step of the lesson. If one is still playing, this goes to its end instead. */
  async next(): Promise<void> {
    const isHurried = this.playing?.until !== undefined || matchMedia("(prefers-reduced-motion: reduce)").matches;
    const { place, position } = this;
    const fresh_from = this.playing?.until !== undefined ? position!.fresh_from : this.frame!.event_count;
    this.pause();
    if (!place?.next || !position) return;
    if (position.film.text !== place.lesson) return this.load(place.next.text);
    const until = endOf(position.film, place.next.text);
    if (this.frame!.is_end) this.earlier.push(position);
    if (until <= position.moment) return this.seek(position.moment + 1); // a paragraph in which nothing happens
    const showMoment = (moment: number) => this.show({ film: this.position!.film, moment, fresh_from }, 0.8 * beat_ms());
    await showMoment(isHurried ? until : position.moment + 1);
    if (this.position!.moment < until) void this.play({ until }, () => showMoment(this.position!.moment + 1), sleep(beat_ms()));
  }

  /** Without the program, there are no new expectations, but the text is still saved. */
  async save(): Promise<void> {
    let text = editor.value;
    try {
      text = (await this.source.film(text)).saved_text;
    } finally {
      download(text);
    }
  }

  pause(): void {
    this.playing = undefined;
    find("#play").textContent = "▶ Play";
  }

  /** At the end of the run, each beat delivers the messages that are in flight together, or else waits for the next timer. */
  togglePlay(): void {
    if (this.playing) return this.pause();
    const until = this.source.isRecording ? this.position!.film.lines.length - 1 : undefined;
    void this.play({ until }, () => this.step(this.frame!.messages.filter((message) => !message.is_blocked).length));
  }

  private async play(period: { until?: number }, advance: () => Promise<void>, delay?: Promise<unknown>): Promise<void> {
    this.playing = period;
    find("#play").textContent = "■ Stop";
    for (await delay; this.playing === period; await sleep(beat_ms())) {
      await this.enqueue(() => (this.playing === period ? advance() : undefined));
      if (this.playing === period && this.position!.moment >= (period.until ?? Infinity)) this.pause();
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
    const page = (await ask("timeline", this.text)).replace("<html", `<html class="embedded" data-theme="${document.documentElement.dataset.theme ?? ""}"`);
    URL.revokeObjectURL(timeline.dataset.url ?? "");
    timeline.dataset.url = URL.createObjectURL(new Blob([page], { type: "text/html" }));
    timeline.contentWindow!.location.replace(`${timeline.dataset.url}#latest`); // leaves the browser's history as it is
  }

  draw(flight_ms: number): void {
    const { frame, choice, position, place } = this;
    if (!frame || !position) return;
    const { film, moment } = position;
    const focused = document.activeElement?.id;
    choice.replica = Math.min(choice.replica, frame.replicas.length);
    find("#caption").replaceChildren(element("b", "", place?.heading), " ", place?.caption ?? (frame.time === 0 ? `Press Play to watch an election. ${welcome}` : welcome));
    Object.assign(find("#next"), { hidden: !place?.next, textContent: place?.next?.label });
    const end = frame.event_count - film.first_event;
    const events = film.events.slice(Math.max(0, end - maxShownEvents), end);
    this.ring.draw(frame, choice, flight_ms);
    drawPanels(frame, events, Math.min(events.length, Math.max(0, frame.event_count - position.fresh_from)), choice, this);
    drawLogs(frame, choice);
    Object.assign(input("slider"), { max: String(film.lines.length - 1), ariaValueText: `moment ${moment} of ${film.lines.length - 1}` });
    if (!input("slider").matches(":active")) input("slider").value = String(moment);
    // No text ends at this moment, so an action would meet another state than the one that is drawn.
    document.body.classList.toggle("midway", !frame.is_end && !frame.shortened_statement);
    input("back").disabled = this.earlier.length === 0 && moment === 0;
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
  }
}
