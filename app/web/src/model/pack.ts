// Decodes the trace embedded in the page (see app/web/report/pack.hpp): a JSON header, numeric columns, and the record
// contents in chunks that are decompressed on demand.

export interface TraceFile {
  path: string;
  mode: string;
  program: string;
  scenario: string;
  replica: string;
  command: string;
  seed: string;
}

interface ColumnList {
  columns: { name: string; count: number; wide: boolean }[];
}

export interface Header extends ColumnList {
  format: number;
  files: TraceFile[];
  /** What the files lack. */
  warnings: string[];
  /** Their ids. */
  replicas: string[];
  /** The names of servers, by id. */
  names: Record<string, string>;
  /** The replicas recorded nothing themselves, so only their messages and their output are known. */
  is_foreign: boolean;
  /** A MID alone identifies a request, as among nodes. Otherwise it does so only with its client. */
  has_unique_mids: boolean;
  strings: string[];
  /** The trace clock value shown as time 0. Times in columns are relative to it. */
  zero_ns: number;
  records_per_chunk: number;
  chunks: number;
  verdict: { state: "ok" | "violation" | "unknown"; summary: string; rows: number[] };
  /** What led to the failure. */
  facts: Sentence[];
  /** Broken rules of Raft, and their evidence. */
  findings: Sentence[];
  /** The source lines behind a finding; may be empty. */
  source: string;
  /** The counts and tiers of the run, and then the explanation of each bad one; may be empty. */
  grades: string[];
}

/** A sentence that explains the run. `row` is -1 if no single event shows it. */
export interface Sentence {
  text: string;
  row: number;
  /** It is about the arrival of that message, and not about its sending. */
  is_at_arrival: boolean;
}

export type Column = Int32Array | Float64Array;

export interface Pack {
  header: Header;
  columns: Map<string, Column>;
  chunk(index: number): Promise<string>;
  /** Decompresses another block of the page. */
  block(name: string): Promise<Uint8Array>;
}

/** Returns a base64 block by name, from a script element of the page or from a test. */
export type Source = (name: string) => string;

export async function unpack(source: Source): Promise<Pack> {
  const block = async (name: string) => new Uint8Array(await inflate(source(name)));
  const chunk = async (index: number) => new TextDecoder().decode(await block(`contents-${index}`));
  return { ...readColumns<Header>(await block("trace")), chunk, block };
}

/** The bytes that follow their size at this offset. */
export function sizedBytes(bytes: Uint8Array, offset: number): Uint8Array {
  return bytes.subarray(offset + 4, offset + 4 + new DataView(bytes.buffer).getUint32(offset, true));
}

export function readColumns<H extends ColumnList>(bytes: Uint8Array): { header: H; columns: Map<string, Column> } {
  const json = sizedBytes(bytes, 0);
  const header = JSON.parse(new TextDecoder().decode(json)) as H;
  const reader = new VarintReader(bytes, 4 + json.length);
  const columns = new Map<string, Column>();
  for (const c of header.columns) columns.set(c.name, reader.column(c.count, c.wide));
  return { header, columns };
}

async function inflate(base64: string): Promise<ArrayBuffer> {
  const stream = new Response(fromBase64(base64)).body!.pipeThrough(new DecompressionStream("deflate"));
  return new Response(stream).arrayBuffer();
}

function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const fast = Uint8Array as unknown as { fromBase64?: (text: string) => Uint8Array<ArrayBuffer> };
  if (fast.fromBase64) return fast.fromBase64(text);
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; ++i) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

/** Reads delta-encoded zigzag varints. */
class VarintReader {
  constructor(
    private readonly bytes: Uint8Array,
    private offset: number,
  ) {}

  column(count: number, wide: boolean): Column {
    const column = wide ? new Float64Array(count) : new Int32Array(count);
    let value = 0;
    for (let i = 0; i < count; ++i) {
      const n = this.next();
      value += n % 2 === 0 ? n / 2 : -(n + 1) / 2;
      column[i] = value;
    }
    return column;
  }

  private next(): number {
    let byte = this.bytes[this.offset++];
    if (byte < 0x80) return byte;
    let n = byte & 0x7f;
    // Multiply, because JavaScript shifts truncate to 32 bits.
    for (let factor = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = this.bytes[this.offset++];
      n += (byte & 0x7f) * factor;
    }
    return n;
  }
}
