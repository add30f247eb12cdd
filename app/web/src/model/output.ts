// The lines that foreign replicas printed.

import type { Records } from "./records";

/** The rows and times of each replica's lines, in order. */
export function outputOf(trace: Records): { rows: Int32Array; times: Float64Array }[] {
  const all = trace.int32Column("note_row").filter((row) => trace.isOutput(row));
  return trace.replicas.map((_, replica) => {
    const rows = all.filter((row) => trace.replica(row) === replica);
    return { rows, times: Float64Array.from(rows, (row) => trace.begin[row]) };
  });
}
