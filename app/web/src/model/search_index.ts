// What a search reads besides the columns: the tags, the filters and the text of app/web/report/contents.hpp. Each is
// decompressed when a search first needs it.

import { readColumns, sizedBytes, type Column, type Pack } from "./pack";

/** Decompressing takes most of the time of a scan, so the next one reuses this many characters. */
const maxKeptLength = 200e6;
const hashBits = 22;

/** The hashes of the 4-grams of a text, as `make_filter` has them. Skips those beyond ASCII, whose case it cannot fold. */
function hashesOf(text: string): number[] {
  const hashes = [];
  for (const run of text.match(/[ -~]{4,}/g) ?? [])
    for (let at = 0; at + 4 <= run.length; ++at) {
      const gram = [0, 1, 2, 3].reduce((sum, i) => sum | (run.charCodeAt(at + i) << (8 * i)), 0x20202020);
      hashes.push(Math.imul(gram, 0x9e3779b1) >>> (32 - hashBits));
    }
  return hashes;
}

function splitFilters(bytes: Uint8Array): Uint8Array[] {
  const filters = [];
  for (let offset = 0; offset < bytes.length; offset += 4 + filters.at(-1)!.length) filters.push(sizedBytes(bytes, offset));
  return filters;
}

export class SearchIndex {
  private tags?: Promise<Map<string, Column>>;
  private filters?: Promise<Uint8Array[]>;
  private readonly keptTexts = new Map<number, string>();
  private keptLength = 0;

  constructor(private readonly pack: Pack) {}

  /** The rows of each tag that passes the test. */
  async tagged(test: (tag: string) => boolean): Promise<Column[]> {
    this.tags ??= this.pack.block("tags").then((bytes) => readColumns(bytes).columns);
    return [...(await this.tags)].filter(([tag]) => test(tag)).map(([, rows]) => rows);
  }

  /** For each chunk, whether it may contain the text, in any case. */
  async mayContain(text: string): Promise<boolean[]> {
    this.filters ??= this.pack.block("filters").then(splitFilters);
    const hashes = hashesOf(text);
    return (await this.filters).map((filter) =>
      hashes.every((hash) => {
        const bit = Math.floor((hash * 8 * filter.length) / 2 ** hashBits);
        return (filter[bit >> 3] >> (bit & 7)) & 1;
      }),
    );
  }

  /** The contents of a chunk's records, one line each. */
  async textOf(chunk: number): Promise<string> {
    const kept = this.keptTexts.get(chunk);
    if (kept !== undefined) return kept;
    const text = await this.pack.chunk(chunk);
    if ((this.keptLength += text.length) <= maxKeptLength) this.keptTexts.set(chunk, text);
    return text;
  }
}
