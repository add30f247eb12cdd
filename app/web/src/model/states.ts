// The Raft state of each replica at any row.

import { covers, type LeaderPeriod, type Pause } from "./leaders";
import type { Records } from "./records";
import { upperBound } from "./sorted";

/** A foreign replica is `leaderless` if its messages name no leader, and `running` if they have no such field. */
export type Role = "leader" | "candidate" | "pre_candidate" | "follower" | "learner" | "leaderless" | "running" | "down" | "unknown";

export interface State {
  /** The row of the last state change, or -1 if the state is unknown. */
  row: number;
  role: Role;
  term: number;
  vote: string;
  leader: string;
  lastIndex: number;
  lastTerm: number;
  commit: number;
  applied: number;
  /** Relative to the start of the trace. Zero or negative if there is no lease. */
  leaseUntil: number;
  paused: boolean;
}

/** An interval in which a replica's role and term are constant. */
export interface Band {
  role: Role;
  term: number;
  from: number;
  to: number;
  paused?: boolean;
  /** The leader that a foreign replica names in its messages. Its role is a claim if this is set. */
  claim?: string;
}

interface ProcessState {
  row: number;
  down: boolean;
  /** Its trace has ended, while that of others goes on. */
  isUntraced?: boolean;
}

const unknownState: State = {
  row: -1, role: "unknown", term: 0, vote: "", leader: "", lastIndex: 0, lastTerm: 0, commit: 0, applied: 0,
  leaseUntil: 0, paused: false,
};

export class States {
  readonly bands: Band[][];
  private readonly changes: { rows: Int32Array; at: Int32Array }[];
  private readonly applied: { rows: Int32Array; index: Int32Array }[];
  private readonly processStates: { rows: number[]; all: ProcessState[] }[];
  /** The rows in which each replica's process started. */
  private readonly starts: number[][];
  /** These two are by replica. */
  private readonly periods: LeaderPeriod[][];
  private readonly pauses: Pause[][];

  constructor(private readonly trace: Records, periods: LeaderPeriod[], pauses: Pause[]) {
    this.periods = trace.replicas.map((_, r) => periods.filter(({ replica }) => replica === r));
    this.pauses = trace.replicas.map((_, r) => pauses.filter(({ replica }) => replica === r));
    const byReplica = (owners: Int32Array) =>
      trace.replicas.map((_, r) => Int32Array.from([...owners.keys()].filter((i) => owners[i] === r)));
    const stateRows = trace.int32Column("state_row");
    this.changes = byReplica(trace.int32Column("state_replica")).map((at) => ({ at, rows: at.map((i) => stateRows[i]) }));
    const appliedRows = trace.int32Column("applied_row");
    const indices = trace.int32Column("applied_index");
    this.applied = byReplica(trace.int32Column("applied_replica")).map((at) => ({
      rows: at.map((i) => appliedRows[i]),
      index: at.map((i) => indices[i]),
    }));
    this.processStates = trace.replicas.map((_, r) => this.processStatesOf(r)).map((all) => ({ all, rows: all.map((process) => process.row) }));
    this.starts = trace.replicas.map((_, r) => trace.notes.filter((n) => n.event === "start" && n.replica === r).map((n) => n.row));
    this.bands = trace.replicas.map((_, r) => this.bandsOf(r));
  }

  /** The state after this row was handled. */
  at(replica: number, row: number): State {
    const state = this.recordedAt(replica, row);
    state.paused = this.pauses[replica].some((pause) => covers(pause, row));
    // The other replicas' files can show a leader that its own does not.
    const led = state.role === "unknown" ? this.periods[replica].find((period) => covers(period, row)) : undefined;
    return led ? { ...state, role: "leader", term: led.term } : state;
  }

  private recordedAt(replica: number, row: number): State {
    const process = this.processStateAt(replica, row);
    if (process?.isUntraced) return { ...unknownState };
    const state = this.changeAt(replica, row);
    // Ignore state from before the last restart.
    if (!state || (process && !process.down && state.row < this.startOf(replica, row)))
      return { ...unknownState, role: process?.down ? "down" : this.trace.isForeign && process ? "running" : "unknown" };
    if (process?.down) {
      state.role = "down";
      state.leaseUntil = 0;
    }
    const { rows, index } = this.applied[replica];
    const found = upperBound(rows, row) - 1;
    state.applied = found >= 0 && rows[found] >= this.startOf(replica, row) ? index[found] : 0;
    return state;
  }

  /** The index up to which the log was there before the trace began. Infinity if that is not known. */
  initialLastIndex(replica: number): number {
    const state = this.changeAt(replica, this.changes[replica].rows[0]);
    return state && state.role !== "unknown" ? state.lastIndex : Infinity;
  }

  private changeAt(replica: number, row: number): State | undefined {
    const { rows, at } = this.changes[replica];
    const found = upperBound(rows, row) - 1;
    if (found < 0) return undefined;
    const i = at[found];
    const t = this.trace;
    return {
      row: rows[found],
      role: t.text(t.int32Column("state_role")[i]) as Role,
      term: t.float64Column("state_term")[i],
      vote: t.nameOf(t.text(t.int32Column("state_vote")[i])),
      leader: t.nameOf(t.text(t.int32Column("state_leader")[i])),
      lastIndex: t.float64Column("state_last_index")[i],
      lastTerm: t.float64Column("state_last_term")[i],
      commit: t.float64Column("state_commit")[i],
      applied: 0,
      leaseUntil: t.float64Column("state_lease")[i],
      paused: false,
    };
  }

  private processStatesOf(replica: number): ProcessState[] {
    const processStates: ProcessState[] = [];
    for (const n of this.trace.notes) {
      if (n.replica !== replica) continue;
      if (n.event === "start") processStates.push({ row: n.row, down: false });
      const wasKilled = n.event === "unknown" && this.trace.row(n.row).sent < this.trace.begin[n.row]; // its peers have seen that
      if (n.event === "crash" || n.event === "exit" || wasKilled) processStates.push({ row: n.row, down: true });
      else if (n.event === "unknown") processStates.push({ row: n.row, down: false, isUntraced: true });
    }
    return processStates;
  }

  private processStateAt(replica: number, row: number): ProcessState | undefined {
    const { rows, all } = this.processStates[replica];
    return all[upperBound(rows, row) - 1];
  }

  private startOf(replica: number, row: number): number {
    const starts = this.starts[replica];
    return starts[upperBound(starts, row) - 1] ?? -1;
  }

  private bandsOf(replica: number): Band[] {
    const edges = [...this.periods[replica], ...this.pauses[replica]].flatMap(({ first, end }) => [first, end]).filter(Number.isFinite);
    const changeRows = [...this.changes[replica].rows, ...this.processStates[replica].rows, ...edges];
    const bands: Band[] = [];
    for (const row of changeRows.sort((a, b) => a - b)) {
      const { role, term, leader, paused } = this.at(replica, row);
      const claim = this.trace.isForeign ? leader : undefined;
      const time = this.trace.begin[row];
      const last = bands.at(-1);
      if (last && last.role === role && last.term === term && last.claim === claim && last.paused === paused) continue;
      if (last) last.to = time;
      bands.push({ role, term, from: time, to: this.trace.last, paused, claim });
    }
    // In a drill, whole elections take no time.
    const isDrill = this.trace.notes.some((n) => n.event === "statement");
    return bands.filter((b) => b.to - b.from >= 1 || (isDrill && b.role !== "unknown") || b.role === "leader" || b.role === "down");
  }
}
