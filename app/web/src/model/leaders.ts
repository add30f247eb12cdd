// The leaders, outages and pauses of a run, as testkit/check/trace/leaders.hpp has found them.

import type { Records } from "./records";
import { upperBound } from "./sorted";

/** Some rows, from `first` to before `end`, and their times. `end` is Infinity if they reach the end of the run. */
interface Period {
  first: number;
  end: number;
  from: number;
  to: number;
}

/** The time in which one replica has led one term. For a foreign replica, that is only its claim. */
export interface LeaderPeriod extends Period {
  replica: number;
  term: number;
  isFromBeforeTrace: boolean;
  /** No file has its role, so it is known only from its appends. */
  isInferred: boolean;
  /** Why it was elected; empty if the trace does not say. */
  reason: string;
}

/** A time in which the same replica leads, or none does. */
export interface Leadership extends Period {
  leader: LeaderPeriod | undefined;
  /** Another running replica takes itself for the leader too. */
  hasRival: boolean;
  /** Why nobody leads. Empty if somebody does, or if that is not known. */
  outage: string;
}

export interface Pause extends Period {
  replica: number;
}

export const covers = ({ first, end }: Period, row: number) => first <= row && row < end;

/** @param last  -1 for the end of the run */
const periodOf = (trace: Records, first: number, last: number): Period => ({ first, end: last < 0 ? Infinity : last, from: trace.begin[first], to: last < 0 ? trace.last : trace.begin[last] });

export function readPauses(trace: Records): Pause[] {
  const [replicas, first, last] = ["replica", "first", "last"].map((name) => trace.int32Column(`pause_${name}`));
  return Array.from(replicas, (replica, i) => ({ replica, ...periodOf(trace, first[i], last[i]) }));
}

export class Leaders {
  /** These two are in the order of time. */
  readonly periods: LeaderPeriod[];
  readonly changes: Leadership[];
  private readonly changeRows: Int32Array;

  constructor(trace: Records) {
    const [replicas, first, last, inherited, inferred, reason] = ["replica", "first", "last", "inherited", "inferred", "reason"].map((name) => trace.int32Column(`leader_${name}`));
    const terms = trace.float64Column("leader_term");
    this.periods = Array.from(replicas, (replica, i) => ({
      replica, term: terms[i], isFromBeforeTrace: inherited[i] === 1, isInferred: inferred[i] === 1, reason: trace.text(reason[i]), ...periodOf(trace, first[i], last[i]),
    }));
    const [rows, leader, rival, outage] = ["row", "leader", "rival", "outage"].map((name) => trace.int32Column(`change_${name}`));
    this.changeRows = rows;
    this.changes = Array.from(rows, (row, i) => ({ leader: this.periods[leader[i]], hasRival: rival[i] === 1, outage: trace.text(outage[i]), ...periodOf(trace, row, rows[i + 1] ?? -1) }));
  }

  /** Undefined before the first leader. */
  at(row: number): Leadership | undefined {
    return this.changes[upperBound(this.changeRows, row) - 1];
  }
}
