// Which operations stand in one row. A server counts each connection as a client, and there may be thousands.

interface Timed {
  client: string;
  call: number;
  done: number;
}

export const mostRows = 24;

/** By the row's name. Few clients have a row each. Of many, those share one that are not there at the same time, as far
 * as there are rows enough.
 * @param all  in the order of calls, as are those of each row */
export function clientRows<Operation extends Timed>(all: Operation[]): Map<string, Operation[]> {
  const clients = new Map<string, Operation[]>();
  for (const o of all) {
    const known = clients.get(o.client);
    if (known) known.push(o);
    else clients.set(o.client, [o]);
  }
  if (clients.size <= mostRows) return clients;
  const ends: number[] = [];
  const rowOf = new Map<string, number>();
  for (const [client, list] of clients) {
    let row = ends.findIndex((end) => end <= list[0].call);
    if (row < 0) row = ends.length < mostRows ? ends.length : ends.indexOf(Math.min(...ends));
    ends[row] = list.reduce((end, o) => Math.max(end, o.done === Infinity ? o.call : o.done), ends[row] ?? 0);
    rowOf.set(client, row);
  }
  const rows = ends.map(() => [] as Operation[]);
  for (const o of all) rows[rowOf.get(o.client)!].push(o);
  return new Map(rows.map((list, row) => [`clients ${row + 1}`, list]));
}
