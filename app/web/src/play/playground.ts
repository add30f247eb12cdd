// The state of the page: a drill, and a moment in it. An action cuts the drill's text at that moment, and adds a
// statement. The program runs the text from its start, and the page draws the result. It decides nothing about Raft.

import { element, find } from "../ui/dom";
import { writeAddress, type Address } from "./address";
import { Changes, isSame, type Position } from "./changes";
import { targetOf, type Actions, type Choice, type Frame } from "./frame";
import { lessonOf, placeIn, stagesOf, type Place } from "./lesson";
import { drawLogs } from "./logs";
import { drawPanels } from "./panels";
import { afterPress } from "./presses";
import { Ring } from "./ring";
import { ask, type Source } from "./source";
import { continues, endOf, linesOf, newCluster, operand, textAt, withStatement } from "./text";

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

/** A period of playing, and the moment at which it ends. */
interface Period {
  until?: number;
}

interface ShowOptions {
  flight_ms?: number;
  /** The editor's text when the action began. It is replaced unless the user has typed since. */
  edited?: string;
  /** By default, the browser's history keeps the old address if work would be lost otherwise. */
  address?: "replace" | "leave";
}

export class Playground implements Actions {
  /** Those of the menu. */
  lessons: string[] = [];
  /** The drill with which the program was started. It is shown like a lesson. */
  own = "";
  private position?: Position;
  /** The beginning of the drill that leads to the moment. The editor shows it, unless the user has changed it. */
  private text = "";
  private readonly choice: Choice = { replica: 1, is_deliberate: false, message: 0 };
  private readonly ring = new Ring(this);
  private readonly changes = new Changes();
  private queue = Promise.resolve();
  private queued = 0;
  /** Undefined while paused. */
  private playing?: Period;
  /** Set while the running action is a beat of that period, and not one of the user's. */
  private beatOf?: Period;

  constructor(private readonly source: Source) {}

  private get frame(): Frame | undefined {
    return this.position?.film.frames[this.position.moment - this.position.film.first];
  }

  private placeOf(position?: Position): Place | undefined {
    return position && placeIn([...this.lessons, this.own], position.film, position.moment, position.stage);
  }

  /** Whether the run exists nowhere but in this page. */
  private isWork({ film }: Position): boolean {
    return film.lines.length > 1 && ![...this.lessons, this.own].includes(film.text);
  }

  /** The index of the lesson that comes next, if one has just ended. */
  private get followingLesson(): number | undefined {
    const place = this.placeOf(this.position);
    const index = place && place.next === undefined ? this.lessons.indexOf(place.lesson) : -1;
    return index < 0 ? undefined : (index + 1) % this.lessons.length;
  }

  /** Runs the actions one after another, because each builds on the text of the last. */
  enqueue(action: () => Promise<unknown> | undefined): Promise<void> {
    document.body.ariaBusy = "true";
    ++this.queued;
    return (this.queue = this.queue.then(async () => {
      try {
        await action();
        find("#error").hidden = true;
      } catch (error) {
        this.pause();
        Object.assign(find("#error"), { hidden: false, textContent: `✕ ${(error as Error).message}` });
      }
      this.drawUndoButtons();
      if (--this.queued === 0) document.body.ariaBusy = "false";
    }));
  }

  /** Runs a text, and returns its end. The beginning of a lesson brings its rest along, for the slider. */
  private async locate(text: string): Promise<Position> {
    const lesson = lessonOf([...this.lessons, this.own], text);
    const film = lesson?.startsWith(text) ? await this.source.film(lesson, 0).catch(() => this.source.film(text)) : await this.source.film(text);
    if (film.text !== lesson) return { film, moment: film.lines.length - 1, fresh_from: 0 };
    return { film, moment: endOf(film, text), stage: stagesOf(lesson).indexOf(text), fresh_from: 0 };
  }

  /** Shows the end of a text, as a change that Back undoes. If the text fails, this throws, and nothing changes. */
  private async load(text: string, flight_ms = 0): Promise<void> {
    if (this.playing?.until !== undefined) this.pause();
    const [before, edited] = [this.position, editor.value];
    const goesOn = this.text !== "" && text.startsWith(this.text.replace(/step( \d+)?\n$/, "step"));
    await this.show({ ...(await this.locate(text)), fresh_from: goesOn ? this.frame!.event_count : 0 }, { flight_ms, edited });
    if (before && !isSame(before, this.position)) this.changes.add({ before, after: this.position! });
  }

  /** Starts a lesson from its first stage, or a new cluster. Back then returns only to work of the user's own. */
  async start(text: string): Promise<void> {
    const before = this.position;
    const isLesson = [...this.lessons, this.own].includes(text);
    const first = isLesson ? stagesOf(text)[0] : text;
    const position = await this.locate(first);
    // A saved run has all its actions in the first paragraph.
    const isOver = isLesson && position.moment === position.film.lines.length - 1;
    Object.assign(this.choice, { is_deliberate: false, message: 0 });
    await this.show(isOver ? { ...position, moment: 0 } : position);
    if (before && this.isWork(before)) this.changes.add({ before, after: this.position! });
  }

  async startFollowingLesson(): Promise<void> {
    const [before, following] = [this.position!, this.followingLesson];
    if (following === undefined) return;
    await this.start(this.lessons[following]);
    this.changes.add({ before, after: this.position! });
  }

  async reload(): Promise<void> {
    if (editor.value !== this.text) await this.load(editor.value);
  }

  /** Shows the drill of a file. */
  open(text: string): Promise<void> {
    return this.showValidPart(text, (part) => this.load(part));
  }

  /** Shows what the address names, and leaves the address as it is. */
  visit(text: string, { moment = Infinity, stage }: Address): Promise<void> {
    this.pause();
    return this.showValidPart(text, async (part) => {
      const end = await this.locate(part);
      await this.show({ ...end, moment: Math.min(moment, end.moment), stage }, { address: "leave" });
    });
  }

  /** If the text fails, this leaves it in the editor, shows the state before the line at fault, and throws. */
  private async showValidPart(whole: string, showText: (text: string) => Promise<void>): Promise<void> {
    const text = whole.replaceAll("\r", "");
    try {
      await showText(text);
    } catch (error) {
      const { message } = error as Error;
      const line = Number(/ Line (\d+):/.exec(message)?.[1] ?? 0);
      if (line > 1) await showText(linesOf(text).slice(0, line - 1).join("")).catch(() => undefined);
      if (!this.position) await showText(newCluster(5)).catch(() => undefined);
      editor.value = text;
      throw new Error(message.replace("Nothing has changed. ", ""));
    }
  }

  private async show(position: Position, { flight_ms = 0, edited = editor.value, address }: ShowOptions = {}): Promise<void> {
    const { moment } = position;
    const hasFrame = moment >= position.film.first && moment < position.film.first + position.film.frames.length;
    const film = hasFrame ? position.film : await this.source.film(position.film.text, Math.max(0, moment - framesBefore));
    await afterPress();
    // The user has acted on the picture that this beat would replace.
    if (this.beatOf && (this.beatOf !== this.playing || this.queued > 1)) return;
    const losesWork = this.position !== undefined && this.isWork(this.position) && !continues(film, this.position.film);
    const place = this.placeOf({ ...position, film });
    this.position = { ...position, film, stage: place?.hasLeft ? undefined : place?.stage };
    this.text = textAt(film, moment, this.frame!);
    if (editor.value === edited && edited !== this.text) {
      editor.value = this.text;
      editor.scrollTop = editor.scrollHeight;
    }
    this.draw(flight_ms);
    if (address !== "leave" && !input("slider").matches(":active")) this.remember(losesWork && !address);
    await this.drawTimeline();
  }

  /** Puts the position into the page's address. Browsers limit how often a page may do that, so a drag does it once. */
  remember(keepsOld = false): void {
    if (this.position) writeAddress(this.position, this.lessons, keepsOld);
  }

  append(statement: string): Promise<void> {
    const isFlight = /^(step|deliver|duplicate|client|timeout|campaign|wait|add|promote|remove)\b/.test(statement);
    return this.load(withStatement(editor.value, statement), isFlight ? 0.8 * beat_ms() : 0);
  }

  run(statement: string): void {
    if (!this.source.isRecording) void this.enqueue(() => this.append(statement));
  }

  choose(choice: Partial<Choice>): void {
    if (choice.message) this.pause();
    Object.assign(this.choice, choice, choice.replica && { is_deliberate: true });
    this.draw(0);
  }

  request(isPut: boolean): void {
    if (!this.frame) return;
    const [key, value, replica] = [input("key").value, input("value").value, targetOf(this.frame, this.choice)];
    void this.enqueue(() => {
      const client = String.fromCharCode(65 + ((this.frame?.request_count ?? 0) % 26));
      return this.append(`client ${client} ${isPut ? `puts ${operand(key)}=${operand(value)}` : `gets ${operand(key)}`} at ${replica}`);
    });
    if (isPut && /^\d{1,9}$/.test(value)) input("value").value = String(Number(value) + 1); // so that the writes differ
  }

  /** Moves within the run, and keeps what the user has typed into the editor. After that, Back no longer undoes a return to the middle of a lesson. */
  private move(to: Omit<Position, "film">, flight_ms = 0): Promise<void> {
    if (this.position!.stage) this.changes.forget(this.position!);
    return this.show({ ...to, film: this.position!.film }, { flight_ms, edited: this.text });
  }

  /** Moves to another moment of the same run. */
  async seek(moment: number, flight_ms = 0): Promise<void> {
    if (!this.position || moment === this.position.moment || this.position.film.lines[moment] === undefined) return;
    const { film } = this.position;
    await this.move({ moment, fresh_from: film.frames[moment - film.first - 1]?.event_count ?? (moment === 0 ? 0 : Infinity) }, flight_ms);
  }

  /** Moves to the next moment of the run or, at its end, runs the next event. */
  step(count = 1): Promise<void> {
    const { film, moment = 0 } = this.position ?? {};
    if (moment + 1 < (film?.lines.length ?? 0) || this.source.isRecording) return this.seek(moment + 1, 0.8 * beat_ms());
    return this.append(count > 1 ? `step ${count}` : "step");
  }

  /** Undoes the change that has led here. Otherwise, goes back by a stage of the lesson, a moment, or a statement. */
  async back(): Promise<void> {
    this.pause();
    const { position, changes } = this;
    if (editor.value !== this.text || !position) return void (editor.value = this.text);
    const { film, moment, stage } = position;
    const undoing: ShowOptions = changes.hasUndone ? { address: "replace" } : {}; // the history has the longest run already
    if (changes.canUndo(position)) return this.show(changes.undo(), undoing);
    if (stage) {
      const [start, end] = [stage - 2, stage - 1].map((i) => (i < 0 ? -1 : endOf(film, this.placeOf(position)!.stages[i])));
      return this.move({ moment: end, stage: stage - 1, fresh_from: start < 0 ? 0 : (film.frames[start - film.first]?.event_count ?? Infinity) });
    }
    if (stage === 0 || moment < film.lines.length - 1) return this.seek(moment - 1);
    await this.show(await this.locate(film.previous_text), undoing);
    if (!isSame(this.position, position)) changes.addUndone({ before: this.position!, after: position });
  }

  async redo(): Promise<void> {
    this.pause();
    if (this.position && this.changes.canRedo(this.position)) await this.show(this.changes.redo());
  }

  /** The opposite of `back`. At the end of the run, it goes on to the next lesson, or runs the next event. */
  forward(): Promise<void> {
    if (this.position && this.changes.canRedo(this.position)) return this.redo();
    const place = this.placeOf(this.position);
    if (place?.next !== undefined && !place.hasLeft) return this.next();
    this.pause();
    return this.followingLesson === undefined ? this.step() : this.startFollowingLesson();
  }

  /** Plays the next step of the lesson. If one is still playing, this goes to its end instead. */
  async next(): Promise<void> {
    const { position } = this;
    const place = this.placeOf(position);
    const isPlaying = this.playing?.until !== undefined;
    this.pause();
    if (place?.next === undefined || !position) return;
    const { next: stage, stages } = place;
    this.choice.is_deliberate = false;
    if (position.film.text !== place.lesson) return this.load(stages[stage]);
    const until = endOf(position.film, stages[stage]);
    const fresh_from = isPlaying ? position.fresh_from : this.frame!.event_count;
    const advance = (moment = this.position!.moment + 1) => this.move({ moment: Math.min(moment, until), stage, fresh_from }, 0.8 * beat_ms());
    await advance(isPlaying || matchMedia("(prefers-reduced-motion: reduce)").matches ? until : undefined);
    if (this.position!.moment < until) void this.play({ until }, advance, sleep(beat_ms()));
  }

  /** Saves the whole run, whichever moment is shown. Without the program, there are no new expectations, but the text
   * is still saved. */
  async save(): Promise<void> {
    let text = this.position && editor.value === this.text ? this.position.film.text : editor.value;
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
    if (this.playing || !this.position) return this.pause();
    const until = this.source.isRecording ? this.position.film.lines.length - 1 : undefined;
    void this.play({ until }, () => this.step(this.frame!.messages.filter((message) => !message.is_blocked).length));
  }

  private async play(period: Period, advance: () => Promise<void>, delay?: Promise<unknown>): Promise<void> {
    this.playing = period;
    find("#play").textContent = "■ Stop";
    for (await delay; this.playing === period; await sleep(beat_ms())) {
      await this.enqueue(() => {
        if (this.playing !== period) return undefined;
        this.beatOf = period;
        return advance().finally(() => (this.beatOf = undefined));
      });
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
    const { frame, choice, position } = this;
    if (!frame || !position) return;
    const { film, moment } = position;
    const focused = document.activeElement?.id;
    choice.replica = Math.min(choice.replica, frame.replicas.length);
    this.drawLesson(position, frame);
    const end = frame.event_count - film.first_event;
    const events = film.events.slice(Math.max(0, end - maxShownEvents), end);
    this.ring.draw(frame, choice, flight_ms);
    drawPanels(frame, events, Math.min(events.length, Math.max(0, frame.event_count - position.fresh_from)), choice, this);
    drawLogs(frame, choice);
    Object.assign(input("slider"), { max: String(film.lines.length - 1), ariaValueText: `moment ${moment} of ${film.lines.length - 1}` });
    if (!input("slider").matches(":active")) input("slider").value = String(moment);
    find("#drill-note").textContent = moment < film.lines.length - 1 ? "up to this moment; Save has all" : "what you did, as a test";
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
  }

  private drawUndoButtons(): void {
    const { position, changes } = this;
    input("back").disabled = !position || (!changes.canUndo(position) && position.moment === 0 && !position.stage);
    input("redo").disabled = !position || !changes.canRedo(position);
  }

  private drawLesson(position: Position, frame: Frame): void {
    const [place, following] = [this.placeOf(position), this.followingLesson];
    find("#caption").replaceChildren(element("b", "", place?.heading), " ", place?.caption ?? (frame.time === 0 ? `Press Play to watch an election. ${welcome}` : welcome));
    Object.assign(find("#next"), { hidden: place?.next === undefined, textContent: place?.hasLeft ? "Return to the lesson" : "Next ›" });
    Object.assign(find("#next-lesson"), { hidden: following === undefined, textContent: following ? `Lesson ${following + 1} ›` : "From the start ›" });
    // The arrow keys in the menu go on from the selected option.
    const menu = find<HTMLSelectElement>("#start");
    menu.selectedIndex = Math.max(0, [...menu.options].findIndex((option) => option.value === position.film.text));
  }
}
