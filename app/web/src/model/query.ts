// The search syntax: filters and words that must all match, such as `type:append_request term:3 0002`.

import { Kind } from "./records";
import type { Trace } from "./trace";

export interface Query {
  type?: string;
  term?: string;
  key?: string;
  client?: string;
  mid?: string;
  replica?: string;
  actor?: string;
  outcome?: string;
  words: string[];
}

export const fields = ["type", "term", "key", "client", "mid", "replica", "actor", "outcome"] as const;

/** Throws an Error with a one-line message if a field is unknown. */
export function parseQuery(text: string): Query {
  const query: Query = { words: [] };
  for (const word of text.trim().split(/\s+/).filter(Boolean)) {
    const colon = word.indexOf(":");
    if (colon < 0) {
      query.words.push(word.toLowerCase());
      continue;
    }
    const name = word.slice(0, colon).toLowerCase();
    const field = fields.find((f) => f === name);
    if (!field) throw new Error(`unknown field "${name}"; expected one of: ${fields.join(", ")}`);
    const value = word.slice(colon + 1);
    if (value) query[field] = value;
  }
  return query;
}

export function isEmpty(query: Query): boolean {
  return query.words.length === 0 && fields.every((f) => query[f] === undefined);
}

/** Applies the filters that do not need the record's content. */
function matchesRow(trace: Trace, row: number, query: Query): boolean {
  const r = trace.row(row);
  const isNetwork = r.kind === Kind.network;
  if (query.type && r.type !== query.type && r.inner !== query.type) return false;
  if (query.outcome && r.outcome !== query.outcome) return false;
  if (query.actor && (isNetwork ? "net" : r.to) !== query.actor) return false;
  if (query.replica && trace.replicas[r.replica] !== query.replica && !(isNetwork && (r.from === query.replica || r.to === query.replica)))
    return false;
  return true;
}

/** The key is the first argument of a command such as `["SET","key","value"]`. */
function hasKey(line: string, prefix: string): boolean {
  return [...line.matchAll(/"command":\["[^"]*","([^"]*)/g)].some(([, key]) => key.startsWith(prefix));
}

/** Keys and MIDs are long, so they match by prefix. */
function matchesContent(trace: Trace, row: number, line: string, query: Query): boolean {
  const r = trace.row(row);
  const isNetwork = r.kind === Kind.network;
  if (query.mid && !r.mid.startsWith(query.mid) && !line.includes(`"MID":"${query.mid}`)) return false;
  if (query.key && !hasKey(line, query.key) && !trace.operations.findByMid(r.mid)?.key.startsWith(query.key)) return false;
  if (query.client && !line.includes(`"client":"${query.client}"`) && !(isNetwork && (r.from === query.client || r.to === query.client)))
    return false;
  if (query.term && !new RegExp(`"term":${Number(query.term)}\\b`).test(line)) return false;
  if (query.words.length === 0) return true;
  const all = `${r.type} ${r.inner} ${r.outcome} ${r.mid} ${r.from} ${r.to} ${trace.replicas[r.replica] ?? ""} #${r.id} ${trace.noteOf(row)} ${line}`.toLowerCase();
  return query.words.every((word) => all.includes(word));
}

/** Yields the matching rows chunk by chunk, so that the caller can show partial results. */
export async function* search(trace: Trace, query: Query): AsyncGenerator<{ rows: number[]; progress: number }> {
  const size = trace.header.records_per_chunk;
  const needsText = query.words.length > 0 || query.mid || query.key || query.client || query.term;
  for (let chunk = 0; chunk < trace.header.chunks; ++chunk) {
    const end = Math.min(trace.count, (chunk + 1) * size);
    const rows: number[] = [];
    for (let row = chunk * size; row < end; ++row) if (matchesRow(trace, row, query)) rows.push(row);
    const lines = needsText && rows.length > 0 ? await trace.chunk(chunk) : [];
    yield {
      rows: needsText ? rows.filter((row) => matchesContent(trace, row, lines[row % size] ?? "", query)) : rows,
      progress: (chunk + 1) / trace.header.chunks,
    };
  }
}
