// The search syntax: filters and words that must all match, such as `type:append_request term:3 0002`.

import type { Operation } from "./operations";
import { Kind } from "./records";
import type { Trace } from "./trace";

export const fields = ["type", "term", "key", "client", "mid", "replica", "actor", "outcome"] as const;
type Field = (typeof fields)[number];

export type Query = Partial<Record<Field, string>> & { words: string[] };

/** A word with a colon is a filter only if it begins with the name of one, because keys such as `user:1` are common. */
export function parseQuery(text: string): Query {
  const query: Query = { words: [] };
  for (const word of text.split(/\s+/).filter(Boolean)) {
    const field = fields.find((name) => word.toLowerCase().startsWith(`${name}:`));
    if (!field) query.words.push(word.toLowerCase());
    else if (word.length > field.length + 1) query[field] = word.slice(field.length + 1);
  }
  return query;
}

export function isEmpty(query: Query): boolean {
  return query.words.length === 0 && fields.every((f) => query[f] === undefined);
}

/** A row meets a condition if its columns do, or else if its line of contents has the pattern. */
interface Condition {
  inColumns(row: number): boolean;
  pattern?: RegExp;
}

const escaped = (text: string) => text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
const inJson = (text: string) => escaped(JSON.stringify(text).slice(1, -1));
const equalTo = (wanted: string) => (text: string) => text.toLowerCase() === wanted.toLowerCase();

/** Keys and MIDs are long, so their beginning is enough, in any case. But a whole one matches only itself. */
function identifier(wanted: string, known: string[]) {
  const isExact = known.includes(wanted);
  const isWhole = isExact || known.some(equalTo(wanted));
  const whole = new RegExp(`^${escaped(wanted)}${isWhole ? "$" : ""}`, isExact ? "" : "i");
  return {
    test: (text: string) => whole.test(text),
    after: (prefix: string) => new RegExp(`${prefix}${inJson(wanted)}${isWhole ? '"' : ""}`, isExact ? "g" : "gi"),
  };
}
const midOf = (trace: Trace, wanted: string) => identifier(wanted, trace.operations.all.flatMap((op) => op.mids));
const keyOf = (trace: Trace, wanted: string) => identifier(wanted, trace.operations.all.map((op) => op.key));

/** Whether one of these columns of a row has a string that passes the test. Tests each distinct string only once. */
function anyColumn(trace: Trace, names: string[], test: (text: string) => boolean): (row: number) => boolean {
  const passes = Uint8Array.from(trace.header.strings, (text) => Number(test(text)));
  const columns = names.map((name) => trace.int32Column(name));
  return (row) => columns.some((column) => passes[column[row]] === 1);
}

function onReplica(trace: Trace, test: (name: string) => boolean): (row: number) => boolean {
  const [passes, replicas] = [trace.replicas.map(test), trace.int32Column("replica")];
  return (row) => replicas[row] >= 0 && passes[replicas[row]];
}

function onNetwork(trace: Trace, test: (endpoint: string) => boolean): (row: number) => boolean {
  const [isEndpoint, kinds] = [anyColumn(trace, ["from", "to"], test), trace.int32Column("kind")];
  return (row) => kinds[row] === Kind.network && isEndpoint(row);
}

const filters: Record<Field, (trace: Trace, value: string) => Condition> = {
  type(trace, value) {
    const inColumns = anyColumn(trace, ["type", "inner"], equalTo(value));
    const isRecordType = trace.causes.some((_, row) => inColumns(row));
    // Each decision begins with the names of its act and its reason.
    return { inColumns, pattern: isRecordType ? undefined : new RegExp(`\\t(?:\\w+ )?${escaped(value)} `, "gi") };
  },
  term: (_, value) => ({ inColumns: () => false, pattern: new RegExp(`"term":${Number(value)}\\b`, "g") }),
  key(trace, value) {
    const key = keyOf(trace, value);
    const mids = new Set(trace.operations.all.filter((op) => key.test(op.key)).flatMap((op) => op.mids));
    // The key is the first argument of a command such as `["SET","key","value"]`.
    return { inColumns: anyColumn(trace, ["mid"], (mid) => mids.has(mid)), pattern: key.after('"command":\\["[^"\\n]*","') };
  },
  client(trace, value) {
    const ids = [value, ...Object.keys(trace.header.names).filter((id) => equalTo(value)(trace.nameOf(id)))];
    return { inColumns: onNetwork(trace, equalTo(value)), pattern: new RegExp(`"client":"(?:${ids.map(inJson).join("|")})"`, "gi") };
  },
  mid(trace, value) {
    const mid = midOf(trace, value);
    return { inColumns: anyColumn(trace, ["mid"], mid.test), pattern: mid.after('"MID":"') };
  },
  replica(trace, value) {
    const isNamed = equalTo(trace.nameOf(value.toUpperCase()));
    const [isOwn, isEndpoint] = [onReplica(trace, isNamed), onNetwork(trace, isNamed)];
    return { inColumns: (row) => isOwn(row) || isEndpoint(row) };
  },
  actor(trace, value) {
    const [isReceiver, isNet, kinds] = [anyColumn(trace, ["to"], equalTo(value)), equalTo(value)("net"), trace.int32Column("kind")];
    return { inColumns: (row) => (kinds[row] === Kind.network ? isNet : isReceiver(row)) };
  },
  outcome: (trace, value) => ({ inColumns: anyColumn(trace, ["outcome"], equalTo(value)) }),
};

function wordCondition(trace: Trace, word: string): Condition {
  const hasWord = (text: string) => text.toLowerCase().includes(word);
  const [isNamed, isOwn] = [anyColumn(trace, ["type", "inner", "outcome", "mid", "from", "to"], hasWord), onReplica(trace, hasWord)];
  const others = new Set(trace.int32Column("note_row").filter((row) => hasWord(trace.noteOf(row))));
  if (/^#?\d+$/.test(word)) others.add(trace.rowOfId(Number(word.replace("#", ""))));
  return { inColumns: (row) => isNamed(row) || isOwn(row) || others.has(row), pattern: new RegExp(escaped(word), "gi") };
}

/** Marks the lines that have the pattern. One scan of the whole text is far faster than one for each line. */
function linesWith(pattern: RegExp, text: string, count: number): Uint8Array {
  const marks = new Uint8Array(count);
  let [line, end] = [-1, -1];
  for (pattern.lastIndex = 0; pattern.test(text); pattern.lastIndex = end + 1) {
    for (; end < pattern.lastIndex - 1; ++line) end = text.indexOf("\n", end + 1) >>> 0;
    marks[line] = 1;
  }
  return marks;
}

/** Decompressing takes most of a search's time, so the next one reuses this many characters. */
const maxKeptLength = 200e6;
const keptTexts = new WeakMap<Trace, { texts: string[]; length: number }>();

async function textOf(trace: Trace, chunk: number): Promise<string> {
  const kept = keptTexts.get(trace) ?? { texts: [], length: 0 };
  keptTexts.set(trace, kept);
  if (kept.texts[chunk] !== undefined) return kept.texts[chunk];
  const text = await trace.readChunk(chunk);
  if ((kept.length += text.length) <= maxKeptLength) kept.texts[chunk] = text;
  return text;
}

/** Yields the matching rows chunk by chunk, so that the caller can show partial results. */
export async function* search(trace: Trace, query: Query): AsyncGenerator<{ rows: number[]; progress: number }> {
  const { records_per_chunk: size, chunks } = trace.header;
  const conditions = [...fields.flatMap((field) => (query[field] ? [filters[field](trace, query[field])] : [])), ...query.words.map((word) => wordCondition(trace, word))];
  conditions.sort((a, b) => Number(a.pattern !== undefined) - Number(b.pattern !== undefined)); // a chunk may need no text
  for (let chunk = 0; chunk < chunks; ++chunk) {
    const first = chunk * size;
    let rows: number[] = [];
    for (let row = first; row < Math.min(trace.count, first + size); ++row) rows.push(row);
    for (const { inColumns, pattern } of conditions) {
      const marks = pattern && rows.length > 0 ? linesWith(pattern, await textOf(trace, chunk), size) : undefined;
      rows = rows.filter((row) => marks?.[row - first] === 1 || inColumns(row));
    }
    yield { rows, progress: (chunk + 1) / chunks };
  }
}

/** The request that the query asks for, among those of one event. */
export function soughtAmong(trace: Trace, requests: Operation[], { mid, key, client, words }: Query): Operation | undefined {
  const [midTest, keyTest] = [mid && midOf(trace, mid).test, key && keyOf(trace, key).test];
  const filtered = requests.filter((op) => (!midTest || op.mids.some(midTest)) && (!keyTest || keyTest(op.key)) && (!client || equalTo(client)(op.client)));
  const having = (test: (text: string, word: string) => boolean) => filtered.find((op) => words.some((word) => [...op.mids, op.key, op.value].some((text) => test(text.toLowerCase(), word))));
  return having((text, word) => text === word) ?? having((text, word) => text.includes(word)) ?? (mid || key || client ? filtered[0] : undefined);
}
