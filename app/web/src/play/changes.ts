// Undo and redo. A change replaces the drill. Moving within its run is no change.

import type { Film } from "./frame";

/** A moment of a run, as the page shows it. */
export interface Position {
  film: Film;
  moment: number;
  /** The lesson that the run is, or that the user has left by acting in it. */
  lesson?: string;
  /** Of the lesson, if the run is one. */
  stage?: number;
  /** The number of events before the last action or step of a lesson; Infinity if no event is fresh. */
  fresh_from: number;
}

interface Change {
  before: Position;
  after: Position;
}

export const isSame = (a: Position | undefined, b: Position | undefined) => a !== undefined && a.film.text === b?.film.text && a.moment === b.moment && a.stage === b.stage;

/** A change is undone only from the position to which it led, and redone only from the one at which it was made. */
export class Changes {
  private readonly done: Change[] = [];
  private undone: Change[] = [];

  get hasUndone(): boolean {
    return this.undone.length > 0;
  }

  add(change: Change): void {
    this.done.push(change);
    this.undone = [];
  }

  /** Notes the undoing of a change that was made before the page was loaded. */
  addUndone(change: Change): void {
    this.undone.push(change);
  }

  /** Makes the change that has led to this position final. */
  forget(at: Position): void {
    if (this.canUndo(at)) this.done.pop();
  }

  canUndo(at: Position): boolean {
    return isSame(this.done.at(-1)?.after, at);
  }

  canRedo(at: Position): boolean {
    return isSame(this.undone.at(-1)?.before, at);
  }

  undo(): Position {
    this.undone.push(this.done.pop()!);
    return this.undone.at(-1)!.before;
  }

  redo(): Position {
    this.done.push(this.undone.pop()!);
    return this.done.at(-1)!.after;
  }
}
