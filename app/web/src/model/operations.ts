// Client operations and their outcomes.

import { clientRows } from "./client_rows";
import { isClient, Kind, startOfInstant, type Records } from "./records";

export enum Outcome {
  unanswered,
  ok,
  failed,
}

export enum Step {
  requested,
  ok,
  redirected,
  failed,
}

/** A row in which a replica takes the request, or answers it. */
export interface Attempt {
  row: number;
  step: Step;
  replica: number;
}

export interface Operation {
  number: number;
  /** Its id, or the name of the node at which the request was submitted. */
  client: string;
  clientId: string;
  /** Message IDs in order; several if each retry has its own. */
  mids: string[];
  /** How often the client has sent it. */
  sendCount: number;
  /** The command name, such as SET. */
  kind: string;
  /** The first argument. Empty for a typed command. */
  key: string;
  /** What the search takes for its keys: the first argument, or the values of a typed command. */
  keys: string[];
  /** Of a typed command, such as `{count: 1, item: "tea"}`; otherwise empty. */
  fields: string;
  /** The remaining arguments. */
  value: string;
  /** The value that a compare-and-set expects. */
  expected: string;
  result: string;
  call: number;
  /** The reply time, or Infinity if there was no reply. */
  done: number;
  /** NaN if unknown. */
  linearizationTime: number;
  linearizationRow: number;
  /** The log index, or 0 for reads and uncommitted writes. */
  index: number;
  outcome: Outcome;
  /** It is `unanswered`, but the file that would have the reply is missing or cut off. */
  isReplyUntraced: boolean;
  /** The trace has its sending or its receipt, and not only its reply. */
  isTimed: boolean;
  /** 2 for the non-linearizable operation, 1 for the rest of the counterexample, 0 otherwise. */
  highlight: number;
  attempts: Attempt[];
  /** Where most of its time has gone; the text is empty if that is not known. */
  longestDelay: { time: number; text: string };
}

/** So many attempts are a loop, of which the timeline draws only the ends. */
export const minLoop = 10;

/** Foreign replicas show no log, so their writes are known by name. */
export const isWrite = (op: Operation) => op.index > 0 || ["SET", "put", "write", "cas"].includes(op.kind);

/** `SET key`, or a typed command with its fields. */
export const commandOf = (op: Operation) => (op.fields ? op.kind + op.fields : `${op.kind} ${op.key}`);

export const isNormal = (op: Operation) => op.highlight === 0 && op.outcome === Outcome.ok;

/** The operations of one client row, sorted by call time. */
export interface ClientHistory {
  list: Operation[];
  calls: Float64Array;
  /** The time of the next call in this row, or Infinity. */
  nextCalls: Float64Array;
  /** Among the successful operations that are not highlighted. */
  maxLatency: number;
  /** Indexes of the failed, unanswered and highlighted operations. */
  abnormal: number[];
}

/** Gives an operation's times the fractions by which rows of the same instant differ. */
function alignWithRows(trace: Records, op: Operation): void {
  const rows = op.attempts.flatMap(({ row }) => [row, ...trace.effectsOf(row)]);
  const timeAt = (time: number) => rows.map((row) => trace.begin[row]).findLast((begin) => Math.ceil(begin) === time) ?? startOfInstant(time);
  op.call = timeAt(op.call);
  op.done = Math.max(op.call, timeAt(op.done));
  if (op.linearizationRow >= 0 && Math.ceil(trace.begin[op.linearizationRow]) === op.linearizationTime) op.linearizationTime = trace.begin[op.linearizationRow];
}

export class Operations {
  readonly all: Operation[];
  readonly callTimes: Float64Array;
  /** Operations with a latency, sorted by reply time. */
  readonly completed: Operation[];
  readonly replyTimes: Float64Array;
  readonly clientRows = new Map<string, ClientHistory>();
  /** The name of each client's row, which it may share with others. */
  readonly rowNames = new Map<string, string>();

  /** The operation with the wrong reply, if any. */
  readonly culprit: Operation | undefined;

  /** The requests and replies in the middle of a loop of retries, which the timeline leaves out. */
  readonly foldedRows = new Set<number>();

  private readonly byId = new Map<string, Operation>();
  /** A server takes and answers several requests in one row. */
  private readonly byRow = new Map<number, Operation[]>();

  constructor(private readonly trace: Records) {
    const int32 = (name: string) => trace.int32Column(`op_${name}`);
    const float64 = (name: string) => trace.float64Column(`op_${name}`);
    const [client, kind, key, fields, value, expected, result] = ["client", "kind", "key", "fields", "value", "expected", "result"].map(int32);
    const [call, done, linearizationTime] = ["call", "done", "linearization_time"].map(float64);
    const [linearizationRow, index, outcome, highlight] = ["linearization_row", "index", "outcome", "highlight"].map(int32);
    const [sendings, untraced, timed] = ["sendings", "untraced", "timed"].map(int32);
    const [delay, delayText] = [float64("delay"), int32("delay_text")];
    this.all = Array.from(client, (_, i) => ({
      number: i,
      client: trace.nameOf(trace.text(client[i])),
      clientId: trace.text(client[i]),
      mids: [],
      sendCount: sendings[i],
      kind: trace.text(kind[i]),
      key: trace.text(key[i]),
      keys: trace.text(fields[i]) ? [] : [trace.text(key[i])],
      fields: trace.text(fields[i]),
      value: trace.text(value[i]),
      expected: trace.text(expected[i]),
      result: trace.text(result[i]),
      call: call[i],
      done: outcome[i] === Outcome.unanswered ? Infinity : done[i],
      linearizationTime: linearizationRow[i] < 0 ? NaN : linearizationTime[i],
      linearizationRow: linearizationRow[i],
      index: index[i],
      outcome: outcome[i],
      isReplyUntraced: untraced[i] === 1,
      isTimed: timed[i] === 1,
      highlight: highlight[i],
      attempts: [],
      longestDelay: { time: delay[i], text: trace.text(delayText[i]) },
    }));
    const steps = trace.int32Column("attempt_step");
    const rows = trace.int32Column("attempt_row");
    trace.int32Column("attempt_operation").forEach((op, i) => {
      this.all[op].attempts.push({ row: rows[i], step: steps[i], replica: trace.replica(rows[i]) });
      if (!this.byRow.get(rows[i])?.push(this.all[op])) this.byRow.set(rows[i], [this.all[op]]);
    });
    for (const op of this.all) alignWithRows(trace, op);
    this.culprit = this.all.find((op) => op.highlight === 2);
    const keys = trace.int32Column("key_text");
    trace.int32Column("key_operation").forEach((op, i) => this.all[op].keys.push(trace.text(keys[i])));
    const mids = trace.int32Column("mid_text");
    trace.int32Column("mid_operation").forEach((op, i) => {
      const mid = trace.text(mids[i]);
      this.all[op].mids.push(mid);
      this.byId.set(this.idOf(this.all[op].clientId, mid), this.all[op]);
    });
    for (const op of this.all)
      if (trace.isForeign && op.mids.length >= minLoop) for (const { row } of op.attempts.splice(4, op.attempts.length - 8)) this.foldedRows.add(row);
    this.all.sort((a, b) => a.call - b.call);
    this.all.forEach((op, i) => (op.number = i));
    this.callTimes = Float64Array.from(this.all, (op) => op.call);
    this.completed = this.all.filter((op) => op.done !== Infinity && op.isTimed).sort((a, b) => a.done - b.done);
    this.replyTimes = Float64Array.from(this.completed, (op) => op.done);
    for (const [name, list] of clientRows(this.all)) {
      this.clientRows.set(name, this.historyOf(list));
      for (const op of list) this.rowNames.set(op.client, name);
    }
  }

  private historyOf(list: Operation[]): ClientHistory {
    const calls = Float64Array.from(list, (op) => op.call);
    const nextCalls = Float64Array.from(list, (_, i) => calls[i + 1] ?? Infinity);
    const maxLatency = list.reduce((max, op) => (isNormal(op) ? Math.max(max, op.done - op.call) : max), 0);
    const abnormal = list.map((_, i) => i).filter((i) => !isNormal(list[i]));
    return { list, calls, nextCalls, maxLatency, abnormal };
  }

  private idOf(client: string, mid: string): string {
    return this.trace.header.has_unique_mids ? mid : `${client} ${mid}`;
  }

  find(client: string, mid: string): Operation | undefined {
    return this.byId.get(this.idOf(client, mid));
  }

  /** The operations whose requests or replies this row has. */
  allInRow(row: number): Operation[] {
    const { kind, from, to, mid } = this.trace.row(row);
    const client = kind === Kind.network ? [from, to].find(isClient) : kind === Kind.actor ? to : undefined;
    const sent = client === undefined ? undefined : this.find(client, mid);
    return this.byRow.get(row) ?? (sent ? [sent] : []);
  }

  /** The first of those. */
  findByRow(row: number): Operation | undefined {
    return this.allInRow(row)[0];
  }

  /** The row that stands for an operation. If no replica has taken it, that is its first message on the network. */
  firstRowOf(op: Operation): number {
    if (op.attempts.length > 0) return op.attempts[0].row;
    const before = Math.max(0, this.trace.rowAt(op.call));
    for (let row = before; row < this.trace.count; ++row) if (this.findByRow(row) === op) return row;
    return before;
  }
}
