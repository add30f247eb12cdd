// The state of the page: a drill, and a moment in it. An action cuts the drill's text at that moment, and adds a
// statement. The program runs the text from its start, and the page draws the result. It decides nothing about Raft.

import { element, find } from "../ui/dom";
import { writeAddress, type Address } from "./address";
import { Changes, isSame, type Position } from "./changes";
import { Editor } from "./editor";
import { drawEvents } from "./events";
import { isAtRest, targetOf, withWinningVotes, type Actions, type Choice, type Frame } from "./frame";
import { endOfStage, isLesson, openingOf, placeOf, stagesOf, titleOf, type Place } from "./lesson";
import { drawLogs } from "./logs";
import { drawPanels } from "./panels";
import { afterPress } from "./presses";
import { Ring } from "./ring";
import { ask, type Source } from "./source";
import { continues, endOf, linesOf, newCluster, normalized, operand, statementsOf, textAt, withStatement } from "./text";

const welcome = "Click a replica to put a value, crash it or cut it off, or choose a lesson at the top. Nothing moves unless you step or play.";
/** The program sends 200 frames at a time. Half of them precede the one that is needed. */
const framesBefore = 100;

export const editor = new Editor();
export const input = (id: string) => find<HTMLInputElement>(`#${id}`);
const timeline = find<HTMLIFrameElement>("#timeline");
const menu = find<HTMLSelectElement>("#start");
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
  /** The editor's text, if the drill was made from that. */
  typed?: string;
  /** By default, the browser's history keeps the old address if work would be lost otherwise. */
  address?: "replace" | "leave";
}

export class Playground implements Actions {
  /** Those of the menu. */
  lessons: string[] = [];
  private position?: Position;
  /** The beginning of the drill that leads to the moment. */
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

  private get place(): Place | undefined {
    return this.position && placeOf(this.position);
  }

  /** Whether the drill exists nowhere but in this page. */
  private isWork({ film }: Position): boolean {
    return ![...menu.options].some((option) => option.value === film.text);
  }

  /** The index of the lesson that comes next, if one has just ended. */
  private get followingLesson(): number | undefined {
    const { place } = this;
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

  /** Runs a text, and returns its end. The beginning of a lesson brings its rest along, for the slider.
   * @param lesson  from which the text comes, if any */
  private async locate(text: string, lesson?: string): Promise<Position> {
    const isInLesson = lesson?.startsWith(text) === true;
    const film = await (isInLesson ? this.source.film(lesson!, 0) : this.source.film(text));
    if (!isInLesson) return { film, lesson, moment: film.lines.length - 1, fresh_from: Infinity };
    const stage = stagesOf(film.text).indexOf(text);
    return stage < 0 ? { film, lesson: film.text, moment: endOf(film, text), fresh_from: Infinity } : endOfStage(film, stage);
  }

  /** Runs a whole drill, and returns its end. It is a lesson by its own captions, whichever other one it resembles. */
  private locateOwn(text: string): Promise<Position> {
    return this.locate(text, this.lessons.includes(text) || isLesson(text) ? text : undefined);
  }

  /** Runs a whole drill, and returns where it opens: a lesson at its first stage, and any other drill at its end. */
  private async locateOpening(text: string): Promise<Position> {
    const end = await this.locateOwn(text);
    return end.lesson === undefined ? end : { ...endOfStage(end.film, 0), moment: openingOf(end.film) };
  }

  /** Shows another run, as a change that Back undoes. */
  private async change(position: Position, options?: ShowOptions): Promise<void> {
    if (this.playing?.until !== undefined) this.pause();
    const before = this.position;
    await this.show(position, options);
    if (before && !isSame(before, this.position)) this.changes.add({ before, after: this.position! });
  }

  /** Starts a drill of the menu. Back then returns only to work of the user's own. */
  async start(text: string): Promise<void> {
    const before = this.position;
    const position = await this.locateOpening(text);
    Object.assign(this.choice, { is_deliberate: false, message: 0 });
    await this.show(position.lesson === undefined ? { ...position, moment: 0 } : position);
    if (before && this.isWork(before)) this.changes.add({ before, after: this.position! });
  }

  async startFollowingLesson(): Promise<void> {
    const [before, following] = [this.position!, this.followingLesson];
    if (following === undefined) return;
    await this.start(this.lessons[following]);
    this.changes.add({ before, after: this.position! });
  }

  /** Runs what the user has typed into the editor. If that fails, this throws, and nothing changes. */
  async reload(): Promise<void> {
    if (!editor.isEdited) return;
    const typed = editor.box.value;
    await this.change(this.afterEdit(await this.locateOwn(normalized(typed))), { typed });
  }

  /** Where an edited drill is shown: at the same moment if only its comments differ, at the same stage if it is the
   * same lesson, and otherwise at its end. */
  private afterEdit(end: Position): Position {
    const { position, place } = this;
    if (!position) return end;
    const { text } = end.film;
    if (statementsOf(text) === statementsOf(position.film.text)) return { ...position, film: end.film, lesson: end.lesson };
    const isSameLesson = place && !place.hasLeft && end.lesson !== undefined && titleOf(text) === titleOf(place.lesson);
    if (isSameLesson) return endOfStage(end.film, Math.min(place.stage, end.stage!));
    return text.startsWith(this.text) ? { ...end, fresh_from: this.frame!.event_count } : end;
  }

  /** Shows the drill of a file. */
  open(text: string): Promise<void> {
    return this.showValidPart(normalized(text), (whole) => this.locateOpening(whole), (position) => this.change(position));
  }

  /** Shows what the address names, and leaves the address as it is. */
  visit(text: string, { left, moment, stage }: Address): Promise<void> {
    this.pause();
    const locateWhole = async () => {
      if (left === undefined && moment === undefined) return this.locateOpening(text);
      const end = await (left === undefined ? this.locateOwn(text) : this.locate(text, left));
      const position = { ...end, moment: Math.min(moment ?? Infinity, end.moment), stage, fresh_from: Infinity };
      const place = placeOf(position);
      return place && !place.hasLeft ? { ...endOfStage(end.film, place.stage), moment: position.moment } : position;
    };
    return this.showValidPart(text, locateWhole, (position) => this.show(position, { address: "leave" }));
  }

  /** If the text fails, this leaves it in the editor, shows the state before the line at fault, and throws. */
  private async showValidPart(text: string, locateWhole: (text: string) => Promise<Position>, show: (position: Position) => Promise<void>): Promise<void> {
    try {
      await show(await locateWhole(text));
    } catch (error) {
      const { message } = error as Error;
      const line = Number(/ Line (\d+):/.exec(message)?.[1] ?? 0);
      const showEnd = (part: string) => this.locateOwn(part).then(show).catch(() => undefined);
      if (line > 1) await showEnd(linesOf(text).slice(0, line - 1).join(""));
      if (!this.position) await showEnd(newCluster(5));
      editor.replace(text);
      throw new Error(message.replace("Nothing has changed. ", ""), { cause: error });
    }
  }

  private async show(position: Position, { flight_ms = 0, typed, address }: ShowOptions = {}): Promise<void> {
    const { moment } = position;
    const hasFrame = moment >= position.film.first && moment < position.film.first + position.film.frames.length;
    const film = hasFrame ? position.film : await this.source.film(position.film.text, Math.max(0, moment - framesBefore));
    await afterPress();
    // The user has acted on the picture that this beat would replace.
    if (this.beatOf && (this.beatOf !== this.playing || this.queued > 1)) return;
    const losesWork = this.position !== undefined && this.isWork(this.position) && !continues(film, this.position.film);
    const place = placeOf({ ...position, film });
    this.position = { ...position, film, stage: place?.hasLeft ? undefined : place?.stage };
    this.text = textAt(film, moment, this.frame!);
    editor.show(film.text, typed);
    editor.point(this.text);
    this.draw(flight_ms);
    if (address !== "leave" && !input("slider").matches(":active")) this.remember(losesWork && !address);
    await this.drawTimeline();
  }

  /** Puts the position into the page's address. Browsers limit how often a page may do that, so a drag does it once. */
  remember(keepsOld = false): void {
    if (this.position) writeAddress(this.position, this.lessons, keepsOld);
  }

  /** Cuts the drill at this moment, and adds a statement. What the user has typed into the editor runs first. */
  async append(statement: string): Promise<void> {
    await this.reload();
    const isFlight = /^(step|deliver|duplicate|client|timeout|campaign|wait|add|promote|remove)\b/.test(statement);
    const end = await this.locate(withStatement(this.text, statement), this.position?.lesson);
    await this.change({ ...end, fresh_from: this.frame?.event_count ?? 0 }, { flight_ms: isFlight ? 0.8 * beat_ms() : 0 });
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
  private move(to: Omit<Position, "film" | "lesson">, flight_ms = 0): Promise<void> {
    if (this.position!.stage) this.changes.forget(this.position!);
    return this.show({ ...to, film: this.position!.film, lesson: this.position!.lesson }, { flight_ms });
  }

  /** Moves to another moment of the same run. */
  async seek(moment: number, flight_ms = 0): Promise<void> {
    if (!this.position || moment === this.position.moment || this.position.film.lines[moment] === undefined) return;
    const { film } = this.position;
    await this.move({ moment, fresh_from: film.frames[moment - film.first - 1]?.event_count ?? (moment === 0 ? 0 : Infinity) }, flight_ms);
  }

  /** Moves to the next moment of the run or, at its end, runs the next event. */
  async step(count = 1): Promise<void> {
    const { film, moment = 0 } = this.position ?? {};
    if (moment + 1 < (film?.lines.length ?? 0) || this.source.isRecording) return this.seek(moment + 1, 0.8 * beat_ms());
    if (this.frame && !editor.isEdited && isAtRest(this.frame)) throw new Error("Nothing can happen, because every voter is down or paused. Restart or resume one.");
    return this.append(count > 1 ? `step ${count}` : "step");
  }

  /** Sets typed text aside, or undoes the change that has led here. Otherwise, goes back by a stage of the lesson, a moment, or a statement. */
  async back(): Promise<void> {
    this.pause();
    const { position, changes } = this;
    if (editor.isEdited || !position) return editor.replace();
    const { film, moment, stage } = position;
    const undoing: ShowOptions = changes.hasUndone ? { address: "replace" } : {}; // the history has the longest run already
    if (changes.canUndo(position)) return this.show(changes.undo(), undoing);
    if (stage) return this.move(endOfStage(film, stage - 1));
    if (this.isAtOpening) return;
    if (stage === 0 || moment < film.lines.length - 1) return this.seek(moment - 1);
    await this.show(await this.locate(film.previous_text, position.lesson), undoing);
    if (!isSame(this.position, position)) changes.addUndone({ before: this.position!, after: position });
  }

  /** Whether nothing comes before this position, except for the setup of a lesson. */
  private get isAtOpening(): boolean {
    const { film, moment, stage } = this.position!;
    return !stage && (moment === 0 || (stage === 0 && moment === openingOf(film)));
  }

  async redo(): Promise<void> {
    this.pause();
    if (this.position && this.changes.canRedo(this.position)) await this.show(this.changes.redo());
  }

  /** The opposite of `back`. At the end of the run, it goes on to the next lesson, or runs the next event. */
  forward(): Promise<void> {
    if (this.position && this.changes.canRedo(this.position)) return this.redo();
    const { place } = this;
    if (place?.next !== undefined && !place.hasLeft) return this.next();
    this.pause();
    return this.followingLesson === undefined ? this.step() : this.startFollowingLesson();
  }

  /** Plays the next step of the lesson. If one is still playing, this goes to its end instead. */
  async next(): Promise<void> {
    const { position, place } = this;
    const isPlaying = this.playing?.until !== undefined;
    this.pause();
    if (place?.next === undefined || !position) return;
    const { next: stage, stages } = place;
    this.choice.is_deliberate = false;
    if (place.hasLeft) return this.change(await this.locate(stages[stage], place.lesson));
    const until = endOf(position.film, stages[stage]);
    const fresh_from = isPlaying ? position.fresh_from : this.frame!.event_count;
    const advance = (moment = this.position!.moment + 1) => this.move({ moment: Math.min(moment, until), stage, fresh_from }, 0.8 * beat_ms());
    await advance(isPlaying || matchMedia("(prefers-reduced-motion: reduce)").matches ? until : undefined);
    if (this.position!.moment < until) void this.play({ until }, advance, sleep(beat_ms()));
  }

  /** Saves the editor's text, whichever moment is shown. If that fails to run, or the program has stopped, there are no
   * new expectations, but the text is still saved. */
  async save(): Promise<void> {
    let text = editor.box.value;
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
    const before = film.text === position.lesson ? film.frames[moment - film.first - 1] : undefined; // other films have one frame
    this.ring.draw(withWinningVotes(frame, before), choice, flight_ms);
    drawPanels(frame, choice, this);
    drawEvents(film, frame, position.fresh_from);
    drawLogs(frame, choice);
    Object.assign(input("slider"), { max: String(film.lines.length - 1), ariaValueText: `moment ${moment} of ${film.lines.length - 1}` });
    if (!input("slider").matches(":active")) input("slider").value = String(moment);
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
  }

  drawUndoButtons(): void {
    const { position, changes } = this;
    input("back").disabled = !editor.isEdited && (!position || (!changes.canUndo(position) && this.isAtOpening));
    input("redo").disabled = !position || !changes.canRedo(position);
  }

  private drawLesson(position: Position, frame: Frame): void {
    const [place, following] = [this.place, this.followingLesson];
    find("#caption").replaceChildren(element("b", "", place?.heading), " ", place?.caption ?? (frame.time === 0 ? `Press Play to watch an election. ${welcome}` : welcome),
      ...(place?.progress ? [" ", element("i", "", place.progress)] : []));
    Object.assign(find("#next"), { hidden: place?.next === undefined, textContent: place?.hasLeft ? "Return to the lesson" : "Next ›" });
    Object.assign(find("#next-lesson"), { hidden: following === undefined, textContent: following ? `Lesson ${following + 1} ›` : "From the start ›" });
    // The arrow keys in the menu go on from the selected option.
    menu.selectedIndex = Math.max(0, [...menu.options].findIndex((option) => option.value === position.film.text));
  }
}
