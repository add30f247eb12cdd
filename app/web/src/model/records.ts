// The trace records as rows in chronological order, with their causal links.

import type { Column, Header, Pack } from "./pack";
import { SearchIndex } from "./search_index";
import { lowerBound, upperBound } from "./sorted";

export enum Kind {
  message,
  network,
  note,
  /** One of the user's own actors has handled something. The row's `outcome` says what. */
  actor,
}

/** The actors in display order. Only a node has the last two. */
const allActors = ["network", "router", "raft", "log_store", "applier", "supervisor"];
const sharedTracks: Record<string, string> = { peer_network: "network", caller: "applier" };

/** The index in `actors`, or -1. The two network actors of a server share a track, and a node's replies are on its applier's. */
export const actorIndex = (name: string): number => allActors.indexOf(Object.hasOwn(sharedTracks, name) ? sharedTracks[name] : name);

export interface Row {
  row: number;
  id: number;
  kind: Kind;
  begin: number;
  sent: number;
  end: number;
  cause: number;
  replica: number;
  from: string;
  to: string;
  type: string;
  inner: string;
  outcome: string;
  mid: string;
  depth: number;
}

/** The message content and the Raft state changes of a record, as JSON, and a sentence for each decision of Raft. */
export interface Contents {
  content: string;
  raft: string;
  decisions: string[];
}

export interface Note {
  row: number;
  event: string;
  /** -1 if the note is not about a specific replica. */
  replica: number;
  text: string;
}

/** On virtual time, handling a message takes no time. Spreads the rows of an instant over the half nanosecond that ends
 * with it, so that a time identifies a row, and an axis can separate them. */
function breakTies(times: Float64Array): Float64Array {
  const distinct = times.slice();
  for (let first = 0, end = 0; first < times.length; first = end) {
    while (times[end] === times[first]) ++end;
    for (let row = first; row < end; ++row) distinct[row] -= (end - 1 - row) / (end - first) / 2;
  }
  return distinct;
}

/** A time that precedes all rows of this nanosecond. */
export const startOfInstant = (time: number) => Math.ceil(time) - 0.5;

export const isClient = (name: string) => name.length === 4 && name >= "C000" && name < "FFFF";

export class Records {
  readonly header: Header;
  readonly count: number;
  /** The time of each row. Rows of the same nanosecond differ by a fraction of it: see `breakTies`. */
  readonly begin: Float64Array;
  readonly causes: Int32Array;
  /** The names of servers, the numbers of a drill's replicas, and the ids of other replicas. */
  readonly replicas: string[];
  readonly isForeign: boolean;
  /** The notes other than output. */
  readonly notes: Note[];
  /** Message rows and their times, indexed by replica and actor. A foreign replica has the messages that it sent. */
  readonly tracks: { rows: Int32Array; times: Float64Array }[][];
  /** The names of those tracks. */
  readonly actors: string[];
  readonly first: number;
  readonly last: number;
  readonly networkTimes: Float64Array;
  readonly searchIndex: SearchIndex;

  private readonly columns: Map<string, Column>;
  private readonly readChunk: (n: number) => Promise<string>;
  private readonly chunks = new Map<number, Promise<string[]>>();
  private readonly firstEffect: Int32Array;
  private readonly effects: Int32Array;

  constructor(pack: Pack) {
    this.header = pack.header;
    this.columns = pack.columns;
    this.readChunk = pack.chunk;
    this.searchIndex = new SearchIndex(pack);
    this.replicas = pack.header.replicas.map((id) => this.nameOf(id));
    this.isForeign = pack.header.is_foreign;
    this.begin = breakTies(this.float64Column("begin"));
    this.count = this.begin.length;
    this.causes = this.causeRows();
    [this.firstEffect, this.effects] = this.effectLists();
    this.notes = this.readNotes();
    this.first = this.count > 0 ? this.begin[0] : 0;
    this.last = this.count > 0 ? this.begin[this.count - 1] : 1;
    const tracks = this.sortIntoTracks();
    const hasNodes = tracks.some((own) => own[actorIndex("supervisor")].rows.length > 0);
    this.actors = hasNodes ? allActors : allActors.slice(0, actorIndex("applier"));
    this.tracks = tracks.map((own) => own.slice(0, this.actors.length));
    this.networkTimes = this.timesOnNetwork();
  }

  hasColumn(name: string): boolean {
    return this.columns.has(name);
  }
  int32Column(name: string): Int32Array {
    return this.columns.get(name) as Int32Array;
  }
  float64Column(name: string): Float64Array {
    return this.columns.get(name) as Float64Array;
  }
  text(id: number): string {
    return this.header.strings[id];
  }

  /** The name of the server with this id. Any other id is returned as it is. */
  nameOf(id: string): string {
    return Object.hasOwn(this.header.names, id) ? this.header.names[id] : id;
  }

  /** Replaces the ids in a sentence with their names. */
  withNames(text: string): string {
    return text.replace(/(?<![\w."])[0-9A-F]{4}(?![\w"])/g, (id) => this.nameOf(id));
  }

  isOutput(row: number): boolean {
    return this.kind(row) === Kind.note && this.type(row) === "output";
  }
  kind(row: number): Kind {
    return this.int32Column("kind")[row];
  }
  type(row: number): string {
    return this.text(this.int32Column("type")[row]);
  }
  /** The type of the wrapped message, or the command name. */
  inner(row: number): string {
    return this.text(this.int32Column("inner")[row]);
  }
  /** The replica index, or -1 for network records and cluster-wide notes. */
  replica(row: number): number {
    return this.int32Column("replica")[row];
  }
  actor(row: number): number {
    return actorIndex(this.text(this.int32Column("to")[row]));
  }
  row(row: number): Row {
    const begin = this.begin[row];
    return {
      row,
      id: this.float64Column("id")[row],
      kind: this.kind(row),
      begin,
      sent: begin - this.float64Column("queued")[row],
      end: begin + this.float64Column("elapsed")[row],
      cause: this.causes[row],
      replica: this.replica(row),
      from: this.text(this.int32Column("from")[row]),
      to: this.text(this.int32Column("to")[row]),
      type: this.type(row),
      inner: this.inner(row),
      outcome: this.text(this.int32Column("outcome")[row]),
      mid: this.text(this.int32Column("mid")[row]),
      depth: this.int32Column("depth")[row],
    };
  }

  rowOfId(id: number): number {
    return this.float64Column("id").indexOf(id);
  }

  /** The text of a note. Empty for other records. */
  noteOf(row: number): string {
    return this.kind(row) === Kind.note ? this.text(this.int32Column("note_text")[lowerBound(this.int32Column("note_row"), row)]) : "";
  }

  /** The last row that began at or before this time, or -1. */
  rowAt(time: number): number {
    return upperBound(this.begin, time) - 1;
  }

  effectsOf(row: number): Int32Array {
    return this.effects.subarray(this.firstEffect[row], this.firstEffect[row + 1]);
  }

  async contents(row: number): Promise<Contents> {
    const size = this.header.records_per_chunk;
    const lines = await this.chunk(Math.floor(row / size));
    const [content = "", raft = "", ...decisions] = (lines[row % size] ?? "").split("\t");
    // The names of a decision's act and reason precede its sentence. Only the search needs them.
    return { content, raft, decisions: decisions.map((decision) => this.withNames(decision.replace(/^\w+ \w+ /, ""))) };
  }

  /** The contents of up to `records_per_chunk` records, one line each. */
  chunk(index: number): Promise<string[]> {
    let chunk = this.chunks.get(index);
    if (!chunk) {
      chunk = this.readChunk(index).then((text) => text.split("\n"));
      this.chunks.set(index, chunk);
      // Bound the cache, because the contents of a long trace may not fit in memory.
      const maxCachedChunks = 64;
      if (this.chunks.size > maxCachedChunks) this.chunks.delete(this.chunks.keys().next().value!);
    }
    return chunk;
  }

  private causeRows(): Int32Array {
    const distances = this.int32Column("cause");
    // The simulator cannot see why a foreign replica sends a message.
    return distances.map((distance, row) => (distance === 0 || this.isForeign ? -1 : row - distance));
  }

  private effectLists(): [Int32Array, Int32Array] {
    const first = new Int32Array(this.count + 1);
    for (const cause of this.causes) if (cause >= 0) ++first[cause + 1];
    for (let i = 0; i < this.count; ++i) first[i + 1] += first[i];
    const next = first.slice();
    const all = new Int32Array(first[this.count]);
    for (let row = 0; row < this.count; ++row) {
      const cause = this.causes[row];
      if (cause >= 0) all[next[cause]++] = row;
    }
    return [first, all];
  }

  private readNotes(): Note[] {
    const rows = this.int32Column("note_row").filter((row) => !this.isOutput(row) && !["name", "state_machine"].includes(this.type(row)));
    const all = Array.from(rows, (row) => ({ row, event: this.type(row), replica: this.replica(row), text: this.noteOf(row) }));
    // A killed process cannot record its own crash. Fall back to the simulator's fault notes.
    const hasCrashes = all.some((n) => n.event === "crash");
    const deathOf = (n: Note) => (n.event === "violation" && n.replica >= 0 && n.text.startsWith("died:") ? [{ ...n, event: "crash" }] : []);
    return all.flatMap((n) => [n, ...deathOf(n), ...(hasCrashes ? [] : this.expandFaultNote(n))]);
  }

  /** Derives per-replica notes from a fault note such as `kill_leader 0004`. */
  private expandFaultNote({ row, event, text }: Note): Note[] {
    const match = /^(?:kill|crash)(?:_\w+)? (.+)$/.exec(text);
    if (event !== "fault" || !match) return [];
    const targets = match[1].split(" ").map((name) => this.replicas.indexOf(name));
    return targets.filter((r) => r >= 0).map((replica) => ({ row, event: "crash", replica, text: "" }));
  }

  private sortIntoTracks() {
    const lists = this.replicas.map(() => allActors.map(() => [] as number[]));
    for (let row = 0; row < this.count; ++row) {
      if (this.isForeign && this.kind(row) === Kind.network) lists[this.replicas.indexOf(this.text(this.int32Column("from")[row]))]?.[0].push(row);
      const actor = this.kind(row) === Kind.message ? this.actor(row) : -1;
      if (actor >= 0 && this.replica(row) >= 0) lists[this.replica(row)][actor].push(row);
    }
    return lists.map((all) =>
      all.map((list) => ({
        rows: Int32Array.from(list.sort((a, b) => this.begin[a] - this.begin[b])), // a reply is recorded before its cause
        times: Float64Array.from(list, (row) => this.begin[row]),
      })),
    );
  }

  private timesOnNetwork(): Float64Array {
    const from = this.int32Column("from");
    const timesOf = (predicate: (row: number) => boolean) => this.begin.filter((_, row) => predicate(row));
    const recorded = timesOf((row) => this.kind(row) === Kind.network);
    // Without a simulator, only lost messages have network records, so use the received messages instead.
    return recorded.length > 0 && this.header.files.some((file) => !file.replica) ? recorded : timesOf((row) => this.text(from[row]) === "transport");
  }
}
