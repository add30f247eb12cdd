// Builds small traces in the encoding of app/web/report/pack.hpp.

import { deflateSync } from "node:zlib";
import { Kind } from "../src/model/records";
import { Trace } from "../src/model/trace";

export interface TestRow {
  at: number;
  kind?: Kind;
  cause?: number;
  replica?: string;
  from?: string;
  to?: string;
  type: string;
  inner?: string;
  outcome?: string;
  note?: string;
  sent?: number;
  state?: Record<string, string | number>;
  log?: [change: number, index: number, count: number, term: number][];
  applied?: number;
}

const replicas = ["0000", "0001", "0002"];

/** What the C++ reading would have found, by rows. -1 stands for the end of the run. */
export interface Facts {
  leaders?: [replica: number, term: number, first: number, last: number][];
  pauses?: [replica: number, first: number, last: number][];
}

export function buildTrace(rows: TestRow[], { leaders = [], pauses = [] }: Facts = {}): Promise<Trace> {
  const strings = [""];
  const text = (s = "") => {
    if (!strings.includes(s)) strings.push(s);
    return strings.indexOf(s);
  };
  const replica = (name?: string) => replicas.indexOf(name ?? "");
  const columns: [string, boolean, number[]][] = [];
  const add = (name: string, values: number[], wide = false) => columns.push([name, wide, values]);
  add("id", rows.map((_, i) => i + 1), true);
  add("begin", rows.map((r) => r.at), true);
  add("queued", rows.map((r) => r.at - (r.sent ?? r.at)), true);
  add("elapsed", rows.map(() => 0), true);
  add("cause", rows.map((r, i) => (r.cause === undefined ? 0 : i - r.cause)));
  add("kind", rows.map((r) => r.kind ?? Kind.message));
  add("replica", rows.map((r) => (r.kind === Kind.network ? -1 : replica(r.replica))));
  for (const name of ["from", "to", "type", "inner", "outcome"] as const) add(name, rows.map((r) => text(r[name])));
  add("mid", rows.map(() => 0));
  add("depth", rows.map(() => 0));
  const rowsWith = (test: (r: TestRow) => unknown) => rows.map((r, row) => ({ r, row })).filter(({ r }) => test(r));
  const notes = rowsWith((r) => r.kind === Kind.note);
  add("note_row", notes.map((n) => n.row));
  add("note_text", notes.map((n) => text(n.r.note)));
  const states = rowsWith((r) => r.state);
  add("state_row", states.map((s) => s.row));
  add("state_replica", states.map((s) => replica(s.r.replica)));
  for (const name of ["role", "vote", "leader"]) add(`state_${name}`, states.map((s) => text(String(s.r.state![name] ?? ""))));
  for (const name of ["term", "last_index", "last_term", "commit", "lease"])
    add(`state_${name}`, states.map((s) => Number(s.r.state![name] ?? 0)), true);
  const logs = rowsWith((r) => r.log).flatMap(({ r, row }) => r.log!.map((l) => ({ r, row, l })));
  add("log_row", logs.map((l) => l.row));
  add("log_replica", logs.map((l) => replica(l.r.replica)));
  ["change", "index", "count", "term"].forEach((name, i) => add(`log_${name}`, logs.map((l) => l.l[i]), name === "index" || name === "term"));
  const applied = rowsWith((r) => r.applied);
  add("applied_row", applied.map((a) => a.row));
  add("applied_replica", applied.map((a) => replica(a.r.replica)));
  add("applied_index", applied.map((a) => a.r.applied!));
  ["replica", "term", "first", "last", "inherited", "inferred", "reason"].forEach((name, i) => add(`leader_${name}`, leaders.map((period) => period[i] ?? 0), name === "term"));
  ["replica", "first", "last"].forEach((name, i) => add(`pause_${name}`, pauses.map((pause) => pause[i])));
  for (const name of ["row", "leader", "rival", "outage"]) add(`change_${name}`, []);
  for (const name of ["client", "kind", "key", "fields", "value", "expected", "result", "linearization_row", "index", "outcome", "highlight", "sendings", "untraced", "timed"]) add(`op_${name}`, []);
  for (const name of ["call", "done", "linearization_time"]) add(`op_${name}`, [], true);
  for (const name of ["attempt_operation", "attempt_row", "attempt_step", "mid_operation", "mid_text", "key_operation", "key_text", "carried_row", "carried_value"]) add(name, []);
  const header = JSON.stringify({
    format: 1, files: [], warnings: [], replicas, names: {}, is_foreign: false, facts: [], findings: [], source: "", grades: [], strings, zero_ns: 0, records_per_chunk: 100, chunks: 1,
    columns: columns.map(([name, wide, values]) => ({ name, wide, count: values.length })),
    verdict: { state: "ok", summary: "", rows: [] },
  });
  const bytes = [Buffer.alloc(4), Buffer.from(header), ...columns.map(([, , values]) => Buffer.from(encodeColumn(values)))];
  bytes[0].writeUInt32LE(Buffer.byteLength(header));
  const all = deflateSync(Buffer.concat(bytes)).toString("base64");
  const blocks: Record<string, string> = { "contents-0": rows.map(() => "\t\n").join(""), filters: "\x01\0\0\0\0" };
  return Trace.read((name) => (name === "trace" ? all : deflateSync(blocks[name]).toString("base64")));
}

function encodeColumn(values: number[]): number[] {
  const bytes: number[] = [];
  let before = 0;
  for (const value of values) {
    const d = value - before;
    before = value;
    let n = d >= 0 ? 2 * d : -2 * d - 1;
    for (; n >= 0x80; n = Math.floor(n / 0x80)) bytes.push((n % 0x80) + 0x80);
    bytes.push(n);
  }
  return bytes;
}
