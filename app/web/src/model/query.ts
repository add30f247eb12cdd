// The search syntax: filters and words that must all match, such as `type:append_request term:3 0002`.

import { commandOf, type Operation } from "./operations";
import { Kind } from "./records";
import type { Trace } from "./trace";
import { jsonString } from "./typed_values";

export const fields = ["type", "term", "key", "client", "mid", "replica", "actor", "outcome"] as const;
type Field = (typeof fields)[number];

export type Query = Partial<Record<Field, string>> & { words: string[] };

/** A word with a colon is a filter only if it begins with the name of one, because keys such as `user:1` are common. */
export function parseQuery(text: string): Query {
  const query: Query = { words: [] };
  for (const word of text.split(/\s+/).filter(Boolean)) {
    const field = fields.find((name) => word.toLowerCase().startsWith(`${name}:`));
    if (!field) query.words.push(word);
    else if (word.length > field.length + 1) query[field] = word.slice(field.length + 1);
  }
  return query;
}

export function isEmpty(query: Query): boolean {
  return query.words.length === 0 && fields.every((f) => query[f] === undefined);
}

/** Has 1 for each row that is known to meet a condition, and 0 for the others. */
type Marks = Uint8Array;

/** A row meets a condition if it is marked, or else if its line of contents has the pattern. */
interface Condition {
  marks: Marks;
  /** Each match of the pattern contains each line of the literal, in some case. */
  text?: { pattern: RegExp; literal: string };
}

const escaped = (text: string) => text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
const inJson = (text: string) => JSON.stringify(text).slice(1, -1);

/** A pattern ignores case without changing the word. In lower case, `İ` would be two characters that no text has. */
function containing(word: string): (text: string) => boolean {
  const pattern = new RegExp(escaped(word), "i");
  return (text) => pattern.test(text);
}

function equalTo(wanted: string): (text: string) => boolean {
  const lower = wanted.toLowerCase();
  return (text) => text.toLowerCase() === lower;
}

/** Keys and MIDs are long, so their beginning is enough, in any case. But a whole one matches only itself. */
function identifier(wanted: string, isKnown: (test: (text: string) => boolean) => boolean) {
  const isExact = isKnown((text) => text === wanted);
  const isWhole = isExact || isKnown(equalTo(wanted));
  const whole = new RegExp(`^${escaped(wanted)}${isWhole ? "$" : ""}`, isExact ? "" : "i");
  return {
    test: (text: string) => whole.test(text),
    /** @param before  a pattern for what precedes the prefix */
    after(prefix: string, before = "") {
      const literal = `${prefix}${inJson(wanted)}${isWhole ? '"' : ""}`;
      return { literal, pattern: new RegExp(before + escaped(literal), isExact ? "g" : "gi") };
    },
  };
}
const midOf = (trace: Trace, wanted: string) => identifier(wanted, (test) => trace.operations.all.some((op) => op.mids.some(test)));
const keyOf = (trace: Trace, wanted: string) => identifier(wanted, (test) => trace.operations.all.some((op) => op.keys.some(test)));

/** Marks the rows that have a string in one of these columns that passes the test. Tests each string at most once. */
function anyColumn(trace: Trace, names: string[], test: (text: string) => boolean): Marks {
  const marks = new Uint8Array(trace.count);
  const passes = new Int8Array(trace.header.strings.length).fill(-1);
  for (const column of names.map((name) => trace.int32Column(name)))
    for (let row = 0; row < column.length; ++row) {
      if (passes[column[row]] < 0) passes[column[row]] = Number(test(trace.text(column[row])));
      marks[row] |= passes[column[row]];
    }
  return marks;
}

/** Adds the rows of the replicas whose names pass the test. */
function orOnReplica(trace: Trace, test: (name: string) => boolean, marks: Marks): Marks {
  const [passes, replicas] = [trace.replicas.map(test), trace.int32Column("replica")];
  for (let row = 0; row < marks.length; ++row) if (replicas[row] >= 0 && passes[replicas[row]]) marks[row] = 1;
  return marks;
}

function onNetwork(trace: Trace, test: (endpoint: string) => boolean): Marks {
  const [marks, kinds] = [anyColumn(trace, ["from", "to"], test), trace.int32Column("kind")];
  for (let row = 0; row < marks.length; ++row) if (kinds[row] !== Kind.network) marks[row] = 0;
  return marks;
}

/** Adds the rows that have one of these tags, in any case. */
async function orTagged(trace: Trace, tags: string[], marks: Marks): Promise<Marks> {
  const tests = tags.map(equalTo);
  for (const rows of await trace.searchIndex.tagged((tag) => tests.some((test) => test(tag)))) for (const row of rows) marks[row] = 1;
  return marks;
}

const filters: Record<Field, (trace: Trace, value: string) => Condition | Promise<Condition>> = {
  async type(trace, value) {
    const marks = anyColumn(trace, ["type", "inner"], equalTo(value));
    for (const row of trace.actorPaths.rows) if (["actor", trace.row(row).outcome].includes(value.toLowerCase())) marks[row] = 1;
    if (trace.operations.all.some((op) => op.fields && equalTo(value)(op.kind))) {
      const literal = `"command":["${inJson(value)}",`;
      return { marks, text: { literal, pattern: new RegExp(escaped(literal), "gi") } };
    }
    // If no record has that type, it may be the act or the reason of a decision.
    return { marks: marks.includes(1) ? marks : await orTagged(trace, [`type:${value}`], marks) };
  },
  term: async (trace, value) => ({ marks: await orTagged(trace, [`term:${Number(value)}`], new Uint8Array(trace.count)) }),
  async key(trace, value) {
    const key = keyOf(trace, value);
    const found = trace.operations.all.filter((op) => op.keys.some(key.test));
    const mids = new Set(found.flatMap((op) => op.mids));
    const marks = anyColumn(trace, ["mid"], (mid) => mids.has(mid));
    for (let row = marks.indexOf(1); row >= 0; row = marks.indexOf(1, row + 1)) // another client may use the same MID
      marks[row] = Number(trace.operations.findByRow(row)?.keys.some(key.test) ?? false);
    if (trace.actorPaths.rows.length > 0)
      for (const rows of await trace.searchIndex.tagged((tag) => tag.startsWith("key:") && key.test(tag.slice("key:".length)))) for (const row of rows) marks[row] = 1;
    // The key is the first argument of a command such as `["SET","key","value"]`.
    if (!found.some((op) => op.fields)) return { marks, text: key.after('","', '"command":\\["[^"\\n]*') };
    // In a typed command, it is any of `"keys":["1","tea"]`.
    return { marks, text: key.after('"', String.raw`,"keys":\[(?:${jsonString},)*`) };
  },
  async client(trace, value) {
    const ids = [value, ...Object.keys(trace.header.names).filter((id) => equalTo(value)(trace.nameOf(id)))];
    const isNamed = equalTo(value);
    const marks = trace.actorPaths.mark(onNetwork(trace, isNamed), ({ machine, senderMachine }) => isNamed(machine) || isNamed(senderMachine));
    return { marks: await orTagged(trace, ids.map((id) => `client:${inJson(id)}`), marks) };
  },
  mid(trace, value) {
    const mid = midOf(trace, value);
    const marks = anyColumn(trace, ["mid"], mid.test);
    // A server's batches of requests and of replies have their ids in another form.
    for (const op of trace.operations.all) if (op.mids.every(mid.test)) for (const { row } of op.attempts) marks[row] = 1;
    return { marks, text: mid.after('"MID":"') };
  },
  replica(trace, value) {
    const isNamed = equalTo(trace.nameOf(value.toUpperCase()));
    return { marks: trace.actorPaths.mark(orOnReplica(trace, isNamed, onNetwork(trace, isNamed)), ({ machine }) => isNamed(machine)) };
  },
  actor(trace, value) {
    // A user's actor has a number, as in `gateway#7` and `action r12`. Either part of the latter finds it.
    const isNamed = (name: string) => [name, name.replace(/#\d+$/, ""), ...(/^action r\d+$/.test(name) ? name.split(" ") : [])].some(equalTo(value));
    const [marks, isNet, kinds] = [anyColumn(trace, ["to"], isNamed), equalTo(value)("net"), trace.int32Column("kind")];
    for (let row = 0; row < marks.length; ++row) if (kinds[row] === Kind.network) marks[row] = Number(isNet);
    return { marks };
  },
  outcome: (trace, value) => ({ marks: anyColumn(trace, ["outcome"], equalTo(value)) }),
};

function wordCondition(trace: Trace, word: string): Condition {
  const hasWord = containing(word);
  const marks = orOnReplica(trace, hasWord, anyColumn(trace, ["type", "inner", "outcome", "mid", "from", "to"], hasWord));
  for (const row of trace.int32Column("note_row")) if (hasWord(trace.noteOf(row))) marks[row] = 1;
  trace.actorPaths.mark(marks, ({ machine, text }) => hasWord(machine) || hasWord(text));
  // The contents have a typed command in two parts, and escape the quotes of a typed value.
  for (const op of trace.operations.all) if (op.fields && [commandOf(op), op.result].some(hasWord)) for (const { row } of op.attempts) marks[row] = 1;
  const named = /^#?\d+$/.test(word) ? trace.rowOfId(Number(word.replace("#", ""))) : -1;
  if (named >= 0) marks[named] = 1;
  // JSON escapes a quote or a backslash, and does so again in a message's body and in a typed value.
  const parts = word.split(/(["\\])/);
  const pattern = parts.map((part, i) => (i % 2 ? String.raw`\\{0,7}` : "") + escaped(part)).join("");
  return { marks, text: { literal: parts.filter((_, i) => i % 2 === 0).join("\n"), pattern: new RegExp(pattern, "gi") } };
}

/** Marks the lines that have the pattern. One scan of the whole text is far faster than one for each line. */
function markLines(pattern: RegExp, text: string, marks: Marks): void {
  let [line, end] = [-1, -1];
  for (pattern.lastIndex = 0; pattern.test(text); pattern.lastIndex = end + 1) {
    for (; end < pattern.lastIndex - 1; ++line) end = text.indexOf("\n", end + 1) >>> 0;
    marks[line] = 1;
  }
}

/** The rows from `first` to before `end` that all of these have marked. */
function markedByAll(all: Marks[], first: number, end: number): number[] {
  const rows = [];
  for (let row = first; row < end; ++row) {
    let isMarked = 1;
    for (let i = 0; i < all.length; ++i) isMarked &= all[i][row];
    if (isMarked) rows.push(row);
  }
  return rows;
}

/** Yields the matching rows chunk by chunk, so that the caller can show partial results. */
export async function* search(trace: Trace, query: Query): AsyncGenerator<{ rows: number[]; progress: number }> {
  const { records_per_chunk: size, chunks } = trace.header;
  const conditions = query.words.map((word) => wordCondition(trace, word));
  for (const field of fields) if (query[field]) conditions.push(await filters[field](trace, query[field]));
  const mayMatch = await Promise.all(conditions.map(async ({ text }) => (text ? trace.searchIndex.mayContain(text.literal) : [])));
  if (chunks === 0) yield { rows: [], progress: 1 };
  for (let chunk = 0; chunk < chunks; ++chunk) {
    const first = chunk * size;
    const decided = conditions.filter((_, i) => !mayMatch[i][chunk]);
    let rows = markedByAll(decided.map(({ marks }) => marks), first, Math.min(trace.count, first + size));
    for (const { marks, text } of conditions.filter((_, i) => mayMatch[i][chunk])) {
      if (rows.some((row) => !marks[row])) markLines(text!.pattern, await trace.searchIndex.textOf(chunk), marks.subarray(first));
      rows = rows.filter((row) => marks[row]);
    }
    yield { rows, progress: (chunk + 1) / chunks };
  }
}

/** The request that the query asks for, among those of one event. */
export function soughtAmong(trace: Trace, requests: Operation[], { mid, key, client, type, words }: Query): Operation | undefined {
  const [midTest, keyTest] = [mid && midOf(trace, mid).test, key && keyOf(trace, key).test];
  const filtered = requests.filter((op) => (!midTest || op.mids.some(midTest)) && (!keyTest || op.keys.some(keyTest)) && (!client || equalTo(client)(op.client)));
  const ofType = type ? filtered.find((op) => op.fields && equalTo(type)(op.kind)) : undefined;
  const having = (matcher: typeof equalTo) => {
    const tests = words.map(matcher);
    return filtered.find((op) => tests.some((test) => [...op.mids, ...op.keys, op.value, op.fields && commandOf(op)].some(test)));
  };
  return having(equalTo) ?? having(containing) ?? ofType ?? (mid || key || client ? filtered[0] : undefined);
}
