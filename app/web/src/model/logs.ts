// Reconstructs each replica's log at any row from the writes sent to its log store.

import type { Records } from "./records";
import { upperBound } from "./sorted";

enum Change {
  append,
  truncate,
  snapshot,
}

/** The entries from `first` to the start of the next run have the same term. */
interface Run {
  first: number;
  term: number;
}

export class Log {
  /** The last index included in the snapshot. */
  snapshot = 0;
  last = 0;
  runs: Run[] = [];

  /** Returns 0 if the entry does not exist or was compacted. */
  termOf(index: number): number {
    if (index > this.last || index <= this.snapshot) return 0;
    return this.runs.findLast((run) => run.first <= index)?.term ?? 0;
  }

  append(first: number, count: number, term: number): void {
    this.truncate(first - 1);
    if (this.runs.at(-1)?.term !== term) this.runs.push({ first, term });
    this.last = first + count - 1;
  }

  truncate(last: number): void {
    while (this.runs.length > 0 && this.runs.at(-1)!.first > last) this.runs.pop();
    this.last = Math.min(this.last, last);
  }

  /** Keeps the entries after the snapshot. */
  compact(index: number): void {
    this.snapshot = index;
    this.last = Math.max(this.last, index);
  }
}

export class Logs {
  private readonly changes: { rows: Int32Array; at: Int32Array }[];
  private readonly replayed: { position: number; log: Log }[];

  constructor(private readonly trace: Records) {
    const owners = trace.int32Column("log_replica");
    const rows = trace.int32Column("log_row");
    this.changes = trace.replicas.map((_, r) => {
      const at = Int32Array.from([...owners.keys()].filter((i) => owners[i] === r));
      return { at, rows: at.map((i) => rows[i]) };
    });
    this.replayed = trace.replicas.map(() => ({ position: 0, log: new Log() }));
  }

  /** The result is valid until the next call for this replica. */
  at(replica: number, row: number): Log {
    const { rows, at } = this.changes[replica];
    const target = upperBound(rows, row);
    let replay = this.replayed[replica];
    // The cursor usually moves forward. Moving backward replays from the start.
    if (target < replay.position) replay = this.replayed[replica] = { position: 0, log: new Log() };
    for (; replay.position < target; ++replay.position) this.apply(replay.log, at[replay.position]);
    return replay.log;
  }

  private apply(log: Log, i: number): void {
    const t = this.trace;
    const index = t.float64Column("log_index")[i];
    const term = t.float64Column("log_term")[i];
    switch (t.int32Column("log_change")[i] as Change) {
      case Change.append:
        return log.append(index, t.int32Column("log_count")[i], term);
      case Change.truncate:
        return log.truncate(index);
      case Change.snapshot:
        return log.compact(index);
    }
  }
}
