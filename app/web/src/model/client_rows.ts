// Assigns operations to display rows. A server treats each connection as a client, so there may be thousands.

interface Timed {
  client: string;
  call: number;
  done: number;
}

/** This many leave room for five replicas on a laptop. */
export const maxRows = 9;

/** Groups operations by row label. Up to `maxRows` clients get one row each. Beyond that, clients share rows,
 * without overlapping in time if possible.
 * @param all  sorted by call time; each row keeps that order */
export function clientRows<Operation extends Timed>(all: Operation[]): Map<string, Operation[]> {
  const clients = new Map<string, Operation[]>();
  for (const op of all) {
    const existing = clients.get(op.client);
    if (existing) existing.push(op);
    else clients.set(op.client, [op]);
  }
  if (clients.size <= maxRows) return clients;
  const ends: number[] = [];
  const rowOf = new Map<string, number>();
  for (const [client, list] of clients) {
    let row = ends.findIndex((end) => end <= list[0].call);
    if (row < 0) row = ends.length < maxRows ? ends.length : ends.indexOf(Math.min(...ends));
    ends[row] = list.reduce((end, op) => Math.max(end, op.done === Infinity ? op.call : op.done), ends[row] ?? 0);
    rowOf.set(client, row);
  }
  const rows = ends.map(() => [] as Operation[]);
  for (const op of all) rows[rowOf.get(op.client)!].push(op);
  return new Map(rows.map((list, row) => [`clients ${row + 1}`, list]));
}
