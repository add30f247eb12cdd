// The box with the drill's text. What the user has typed there is never discarded: if the box must show another drill,
// the text is set aside, and a button brings it back.

import { find } from "../ui/dom";

const storageKey = "troupe-drafts";

/** The storage only carries the drafts across a reload, so the page works without it. */
function storedDrafts(): string[] {
  try {
    return JSON.parse(sessionStorage.getItem(storageKey) ?? "[]");
  } catch {
    return [];
  }
}

export class Editor {
  readonly box = find<HTMLTextAreaElement>("#text");
  /** The text of the drill that the page shows. */
  private drill = "";
  /** The texts that were typed, and replaced before they had run. The latest comes last. */
  private drafts = storedDrafts();
  private note = "";

  constructor() {
    this.box.addEventListener("input", () => this.update());
  }

  /** Whether the box has text that has not run. */
  get isEdited(): boolean {
    return this.box.value !== this.drill;
  }

  /** Shows a drill. If that is the present one, the box keeps what the user has typed.
   * @param typed  the text of the box from which the drill was made, if any. Whatever has been typed since stays */
  show(drill: string, typed?: string): void {
    if (typed === undefined && drill !== this.drill) this.replace(drill);
    else if (this.box.value === typed) this.box.value = drill;
    this.drill = drill;
    this.update();
  }

  /** Puts text into the box, without running it. By default, that is the drill again. */
  replace(text = this.drill): void {
    const old = this.isEdited && this.box.value.trim() ? [this.box.value] : [];
    this.drafts = [...new Set([...this.drafts, ...old])].filter((draft) => draft !== text);
    this.box.value = text;
    this.update();
  }

  /** Brings back the latest draft. Further calls go through the others. */
  restore(): void {
    const draft = this.drafts.pop();
    if (draft === undefined) return;
    if (this.isEdited) this.drafts.unshift(this.box.value);
    this.replace(draft);
  }

  /** Scrolls to the last line that has run, and names it unless it is the drill's last.
   * @param past  the beginning of the drill that has led to the picture */
  point(past: string): void {
    const { box, drill } = this;
    this.note = past === drill ? "" : `shown up to line ${past.split("\n").length - 1}`;
    if (!this.isEdited && document.activeElement !== box) {
      box.value = past; // a text area does not tell where its wrapped lines are
      const top = box.scrollHeight - box.clientHeight;
      box.value = drill;
      box.scrollTop = top;
    }
    this.update();
  }

  private update(): void {
    const { drafts, isEdited } = this;
    find("#drill-note").textContent = isEdited ? "edited, and not yet run" : this.note || "what you did, as a test";
    Object.assign(find("#restore"), { hidden: drafts.length === 0, textContent: `Restore typed text${drafts.length > 1 ? ` (${drafts.length})` : ""}` });
    try {
      sessionStorage.setItem(storageKey, JSON.stringify([...new Set(isEdited ? [...drafts, this.box.value] : drafts)]));
    } catch {
      // It is full, or turned off.
    }
  }
}
