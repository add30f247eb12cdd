// The index of the search must hide no match, and must spare the search most chunks.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseQuery, search } from "../src/model/query";
import { Trace } from "../src/model/trace";
import { runScenario, writeReport, type Report } from "./reports";

async function open(report: Report) {
  const page = readFileSync(new URL(report.url), "utf8");
  const blocks = new Map([...page.matchAll(/<script type="text\/plain" id="([^"]+)">([^<]*)</g)].map(([, name, text]) => [name, text]));
  const inflated: string[] = [];
  const trace = await Trace.read((name) => {
    inflated.push(name);
    return blocks.get(name)!;
  });
  const find = async (query: string) => {
    const rows = [];
    for await (const found of search(trace, parseQuery(query))) rows.push(...found.rows);
    return rows;
  };
  return { trace, find, inflatedChunks: () => inflated.filter((name) => name.startsWith("contents-")).length };
}

async function linesOf(trace: Trace): Promise<string[]> {
  const lines = [];
  for (let chunk = 0; chunk < trace.header.chunks; ++chunk) lines.push(...(await trace.chunk(chunk)).slice(0, -1));
  return lines;
}

const rowsWhere = (lines: string[], has: (line: string, row: number) => boolean) => [...lines.keys()].filter((row) => has(lines[row], row));

const run = runScenario("advanced-4", 5);

test("any piece of a record's contents finds every record that has it, in any case", async () => {
  const { trace, find } = await open(run);
  const lines = (await linesOf(trace)).map((line) => line.toLowerCase());
  const words = lines.flatMap((line) => line.split(/\s+/)).filter(Boolean);
  let seed = 1;
  const below = (limit: number) => (seed = (seed * 48271) % 0x7fffffff) % limit;
  for (let round = 0; round < 300; ++round) {
    const word = words[below(words.length)];
    const from = below(word.length);
    const piece = word.slice(from, from + 1 + below(24));
    const found = new Set(await find(round % 2 ? piece : piece.toUpperCase()));
    assert.deepEqual(rowsWhere(lines, (line, row) => line.includes(piece) && !found.has(row)), [], piece);
  }
});

test("terms, clients and decisions are found without a look at the contents", async () => {
  const lines = await linesOf((await open(run)).trace);
  const { trace, find, inflatedChunks } = await open(run);
  for (const term of [0, 1, 2, 3, 10]) assert.deepEqual(await find(`term:${term}`), rowsWhere(lines, (line) => new RegExp(`"term":${term}\\b`).test(line)));
  assert.deepEqual(await find("client:c002"), rowsWhere(lines, (line, row) => line.includes('"client":"C002"') || [trace.row(row).from, trace.row(row).to].includes("C002")));
  for (const name of ["commits", "reported_committed"]) assert.deepEqual(await find(`type:${name}`), rowsWhere(lines, (line) => new RegExp(`\\t(\\w+ )?${name} `).test(line)));
  for (const query of ["term:1", "client:c002", "type:commits"]) assert.notDeepEqual(await find(query), [], query);
  assert.equal(inflatedChunks(), 0);
});

test("a search for one request decompresses only the chunks that have it", async () => {
  const { MID } = run.records.find((record) => record.type === "put")!;
  const { trace, find, inflatedChunks } = await open(run);
  assert.deepEqual([await find("no-such-word-at-all"), inflatedChunks()], [[], 0]);
  const chunks = new Set((await find(`mid:${MID}`)).map((row) => Math.floor(row / trace.header.records_per_chunk)));
  assert.ok(chunks.size > 0 && chunks.size < trace.header.chunks);
  assert.ok(inflatedChunks() <= chunks.size);
});

test("a search of a trace without records ends with no match", async () => {
  const { trace } = await open(writeReport("no-records", {}, []));
  assert.deepEqual((await search(trace, parseQuery("word")).next()).value, { rows: [], progress: 1 });
});

test("keys and clients may have quotes, backslashes and letters beyond ASCII", async () => {
  const names = ['a"b', "tail\\", "Größe-ÉTÉ-1", "ключ", "[x]{y}@`z", "😀😀😀😀"];
  const records = names.map((name, i) => ({
    event: "message", replica: "0000", from: "router", to: "raft", type: "propose", sent: i, begin: i, end: i, content: { id: { client: name, MID: `m${i}` }, command: ["SET", name, "v"] },
  }));
  const { find } = await open(writeReport("odd-names", {}, records));
  for (const [row, name] of names.entries())
    for (const query of [`key:${name}`, `client:${name}`, JSON.stringify(name)]) assert.deepEqual(await find(query), [row], query);
  assert.deepEqual(await find("größe-été"), [2]);
  assert.deepEqual(await find("КЛЮЧ"), [3]);
});

test("a value is found as its user has written it, also if it is JSON or has a dotted capital I", async () => {
  const values = ['{"name":"Ann","path":"C:\\dir"}', "İzmir", "plain"];
  const records = values.map((value, i) => ({ event: "message", replica: "0000", from: "router", to: "raft", type: "propose", sent: i, begin: i, end: i, content: { command: ["SET", "k", value] } }));
  const { find } = await open(writeReport("quoted-values", {}, records));
  for (const [row, value] of values.entries()) assert.deepEqual(await find(value), [row], value);
  for (const query of ['"name":"ann"', "c:\\dir"]) assert.deepEqual(await find(query), [0], query);
  assert.deepEqual(await find('"name":"bob"'), []);
});
