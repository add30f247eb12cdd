// The records of a user's own actors, and the paths through them, as testkit/check/trace/actor_paths.hpp finds them.

import type { Operation } from "./operations";
import { isClient, Kind, type Records } from "./records";
import { lowerBound } from "./sorted";

export interface PathStep {
  row: number;
  /** The row of the step that has led to it, or -1. */
  previous: number;
  /** Says what happens to a submission. Empty for any other step. */
  text: string;
}

/** What a client's actor has handled, and what that has led to, in order. */
export type ActorPath = PathStep[];

export interface Handling {
  /** Where the actor lives: the name of a node, or the id of a client. */
  machine: string;
  /** Where the sender lives. Empty unless it is a user's actor. */
  senderMachine: string;
  text: string;
}

export interface Track {
  rows: Int32Array;
  times: Float64Array;
}

export class ActorPaths {
  /** The rows of the actors of each replica, and lastly those of all clients. Empty if the trace has none. */
  readonly tracks: Track[] = [];
  /** The retries that were committed, although an earlier attempt was committed too. */
  readonly duplicates: { row: number; text: string }[];
  readonly rows: Int32Array;
  private readonly byRow = new Map<number, ActorPath>();
  private readonly byMid = new Map<string, ActorPath>();

  constructor(private readonly trace: Records) {
    this.rows = this.column("handling_row");
    this.duplicates = Array.from(this.column("duplicate_row"), (row, i) => ({ row, text: this.textAt("duplicate_text", i) }));
    if (this.rows.length === 0) return;
    const lists = [...trace.replicas, "clients"].map(() => [] as number[]);
    for (const row of this.rows) lists.at(trace.replica(row))!.push(row);
    this.tracks = lists.map((list) => ({ rows: Int32Array.from(list), times: Float64Array.from(list, (row) => trace.begin[row]) }));
    this.readSteps();
  }

  /** Precondition: the row is an `actor` record. */
  handling(row: number): Handling {
    const i = lowerBound(this.rows, row);
    const [machine, senderMachine] = ["handling_machine", "handling_sender"].map((name) => this.trace.nameOf(this.textAt(name, i)));
    return { machine, senderMachine, text: this.textAt("handling_text", i) };
  }

  /** The path on which the row is a step, or else the one that has submitted the operation. */
  find(row: number, operation?: Operation): ActorPath | undefined {
    return this.byRow.get(row) ?? (operation && this.byMid.get(operation.mids[0]));
  }

  /** Marks the rows whose handling passes the test. */
  mark(marks: Uint8Array, test: (handling: Handling) => boolean): Uint8Array {
    for (const row of this.rows) if (test(this.handling(row))) marks[row] = 1;
    return marks;
  }

  private readSteps(): void {
    const [numbers, previous, shared] = ["step_path", "step_previous", "step_shared"].map((name) => this.column(name));
    const paths: ActorPath[] = [];
    this.column("step_row").forEach((row, i) => {
      const path = (paths[numbers[i]] ??= []);
      path.push({ row, previous: previous[i], text: this.textAt("step_text", i) });
      const { kind, mid } = this.trace.row(row);
      if (shared[i]) return;
      this.byRow.set(row, path);
      if (mid && (kind === Kind.network || !this.byMid.has(mid))) this.byMid.set(mid, path);
    });
  }

  private column(name: string): Int32Array {
    return this.trace.hasColumn(name) ? this.trace.int32Column(name) : new Int32Array();
  }
  private textAt(name: string, i: number): string {
    return this.trace.text(this.column(name)[i]);
  }
}

/** Whether the client's id stands for the actors of a node, as `F001` does for those of `0001`. */
export const isNodeClient = (id: string) => isClient(id) && id.startsWith("F");
