// Network messages as arrows from sender to receiver, with their delivery outcome.

import type { Fault } from "./faults";
import { isClient, Kind, startOfInstant, type Records } from "./records";
import { lowerBound } from "./sorted";

/** The messages in which a network actor receives input from a peer. */
const inputTypes = ["datagram", "link_events"];
/** The senders of a message that can link to another replica: only the first frame of a read links through `link_events`. */
const inputSenders = ["transport", "peer_network"];

/** More arrows would be unreadable. Above this limit, only lost messages are drawn. */
export const maxArrows = 700;

/** The delivery outcome, which determines how an arrow is drawn. */
export enum DeliveryOutcome {
  arrived,
  duplicated,
  late,
  lost,
  dead,
  inFlight,
}

export interface Arrow {
  /** The network record, or the sender's record if the network was not traced. */
  row: number;
  /** The row in which the message was received, or -1. */
  arrival: number;
  from: string;
  to: string;
  type: string;
  sent: number;
  arrived: number;
  outcome: DeliveryOutcome;
}

export const isDropped = (outcome: DeliveryOutcome) => outcome === DeliveryOutcome.lost || outcome === DeliveryOutcome.dead;

/** A message is late if it takes more than this multiple of the median latency, or if it is reordered. */
const lateFactor = 4;

export class Arrows {
  readonly count: number;
  readonly sent: Float64Array;
  readonly arrived: Float64Array;
  readonly outcomes: Uint8Array;
  readonly medianLatency: number;
  private readonly rows: Int32Array;
  private readonly arrivals: Int32Array;
  private readonly from: Int32Array;
  private readonly to: Int32Array;
  /** Arrows slower than the 99th percentile. Listed separately, so that a range query need not scan far back. */
  private readonly outliers: number[] = [];
  private readonly p99Latency: number;
  private readonly indexByRow = new Map<number, number>();
  /** Indexes of the lost messages, sorted by send time. */
  readonly lost: Int32Array;
  readonly lostTimes: Float64Array;

  constructor(
    private readonly trace: Records,
    private readonly faults: Fault[],
    foldedRows: Set<number>,
  ) {
    const found = this.collect().filter((f) => !foldedRows.has(f.row));
    found.sort((a, b) => a.sent - b.sent);
    this.count = found.length;
    this.rows = Int32Array.from(found, (f) => f.row);
    this.arrivals = Int32Array.from(found, (f) => f.arrival);
    this.sent = Float64Array.from(found, (f) => f.sent);
    this.arrived = Float64Array.from(found, (f) => f.arrived);
    this.from = Int32Array.from(found, (f) => f.from);
    this.to = Int32Array.from(found, (f) => f.to);
    this.outcomes = Uint8Array.from(found, (f) => f.outcome);
    for (let i = this.count - 1; i >= 0; --i) this.indexByRow.set(this.rows[i], i);
    const latencies = found.filter((f) => f.arrival >= 0 || f.arrived > f.sent + 1).map((f) => f.arrived - f.sent).sort((a, b) => a - b);
    this.medianLatency = latencies.length > 0 ? latencies[latencies.length >> 1] : trace.isForeign ? 1e4 : 1e5;
    this.p99Latency = Math.max(latencies.length > 0 ? latencies[Math.floor(latencies.length * 0.99)] : 0, this.medianLatency);
    this.markLate();
    this.extendZeroDurations();
    for (let i = 0; i < this.count; ++i) if (this.arrived[i] - this.sent[i] > this.p99Latency) this.outliers.push(i);
    this.lost = Int32Array.from([...this.outcomes.keys()].filter((i) => isDropped(this.outcomes[i])));
    this.lostTimes = Float64Array.from(this.lost, (i) => this.sent[i]);
  }

  /** The arrow of a network record. For a duplicated message, returns the first copy. */
  findByRow(row: number): Arrow | undefined {
    const i = this.indexByRow.get(row);
    return i === undefined ? undefined : this.at(i);
  }

  at(i: number): Arrow {
    return {
      row: this.rows[i],
      arrival: this.arrivals[i],
      from: this.nameOf(this.from[i]),
      to: this.nameOf(this.to[i]),
      type: this.typeOf(i),
      sent: this.sent[i],
      arrived: this.arrived[i],
      outcome: this.outcomes[i],
    };
  }

  /** Counts the messages sent in this interval, which approximates the number of visible arrows. */
  countIn(from: number, to: number): number {
    return lowerBound(this.sent, to) - lowerBound(this.sent, from);
  }

  /** Yields the indexes of the arrows that overlap this interval. */
  *within(from: number, to: number): Generator<number> {
    for (const i of this.outliers) if (this.sent[i] < from - this.p99Latency && this.arrived[i] >= from) yield i;
    const end = lowerBound(this.sent, to);
    for (let i = lowerBound(this.sent, from - this.p99Latency); i < end; ++i) if (this.arrived[i] >= from) yield i;
  }

  /** IDs past the end of the string table refer to replicas. */
  private nameOf(id: number): string {
    const { strings } = this.trace.header;
    return id < strings.length ? strings[id] : this.trace.replicas[id - strings.length];
  }

  private typeOf(i: number): string {
    const t = this.trace;
    return t.kind(this.rows[i]) === Kind.network ? t.type(this.rows[i]) : t.inner(this.rows[i]);
  }

  private collect() {
    const t = this.trace;
    const [from, to, outcomeOf] = [t.int32Column("from"), t.int32Column("to"), t.int32Column("outcome")];
    const [queued, elapsed] = [t.float64Column("queued"), t.float64Column("elapsed")];
    const stringCount = t.header.strings.length;
    const replicaIds = t.replicas.map((name, r) => (t.header.strings.includes(name) ? t.header.strings.indexOf(name) : stringCount + r));
    const found: { row: number; arrival: number; sent: number; arrived: number; from: number; to: number; outcome: DeliveryOutcome }[] = [];
    // Whether the record ends the flight that its cause has begun: at the receiver, or in a drill.
    const isDroppedLater = (row: number) => {
      const [outcome, cause] = [t.text(outcomeOf[row]), t.causes[row]];
      const wasHeld = cause >= 0 && t.text(outcomeOf[cause]) === "held" && to[cause] === to[row];
      return cause >= 0 && t.kind(cause) === Kind.network && (outcome === "dead" || outcome === "full" || (outcome === "lost" && wasHeld));
    };
    const arrivalsOf = (row: number) =>
      [...t.effectsOf(row)].filter((e) => (t.kind(e) === Kind.message ? inputTypes.includes(t.type(e)) : isDroppedLater(e)));
    for (let row = 0; row < t.count; ++row) {
      if (t.kind(row) === Kind.network) {
        const outcome = t.text(outcomeOf[row]);
        if (isDroppedLater(row)) continue;
        const at = t.begin[row];
        const base = { row, sent: this.sendTime(row), from: from[row], to: to[row] };
        if (outcome === "lost" || outcome === "partitioned" || outcome === "dead" || outcome === "full") {
          found.push({ ...base, arrival: -1, arrived: at, outcome: outcome === "lost" || outcome === "partitioned" ? DeliveryOutcome.lost : DeliveryOutcome.dead });
          continue;
        }
        if (t.isForeign || isClient(t.text(to[row]))) {
          // The receiver is not traced, so the arrival has no record of its own.
          const arrived = elapsed[row] > 0 ? startOfInstant(at + elapsed[row]) : base.sent;
          found.push({ ...base, arrival: -1, arrived, outcome: this.outcomeAt(t.text(to[row]), arrived, outcome) });
          continue;
        }
        const ends = arrivalsOf(row);
        const isDuplicated = outcome === "duplicated" || ends.length > 1;
        for (const end of ends) {
          const isDead = t.kind(end) === Kind.network;
          const arrivalOutcome = t.text(outcomeOf[end]) === "lost" ? DeliveryOutcome.lost : isDead ? DeliveryOutcome.dead : isDuplicated ? DeliveryOutcome.duplicated : DeliveryOutcome.arrived;
          found.push({ ...base, arrival: end, arrived: t.begin[end] - queued[end], outcome: arrivalOutcome });
        }
        if (ends.length === 0) found.push({ ...base, arrival: -1, arrived: at, outcome: DeliveryOutcome.inFlight });
      } else if (t.kind(row) === Kind.message && inputSenders.includes(t.text(from[row]))) {
        // Between real processes, the receiver's record links directly to the sender's.
        const cause = t.causes[row];
        if (cause < 0 || t.kind(cause) !== Kind.message || t.replica(cause) === t.replica(row)) continue;
        const [a, b] = [replicaIds[t.replica(cause)], replicaIds[t.replica(row)]];
        found.push({
          row: cause, arrival: row, sent: t.begin[cause], arrived: t.begin[row] - queued[row], from: a, to: b, outcome: DeliveryOutcome.arrived,
        });
      }
    }
    // With direct links, a network record without an arrival would duplicate an arrow.
    const hasDirectLinks = found.some((f) => t.kind(f.row) === Kind.message);
    return hasDirectLinks ? found.filter((f) => f.outcome !== DeliveryOutcome.inFlight) : found;
  }

  /** The simulator records an outcome when a message is sent, but its receiver may be killed before it arrives. */
  private outcomeAt(receiver: string, arrived: number, recorded: string): DeliveryOutcome {
    const isDown = this.faults.some((f) => f.kind === "kill" && f.from < arrived && (arrived < f.to || f.to === this.trace.last) && this.trace.replicas[f.replicas[0]] === receiver);
    if (isDown) return DeliveryOutcome.dead;
    return recorded === "duplicated" ? DeliveryOutcome.duplicated : recorded === "held" ? DeliveryOutcome.inFlight : DeliveryOutcome.arrived;
  }

  /** The time at which the sending actor handled the message. */
  private sendTime(row: number): number {
    const { causes, begin } = this.trace;
    const cause = causes[row];
    const maxDelay_ns = 1e8; // an older cause is unlikely to be the sender
    const isSender = cause >= 0 && this.trace.kind(cause) === Kind.message && begin[row] - begin[cause] < maxDelay_ns;
    return isSender ? begin[cause] : begin[row];
  }

  private markLate(): void {
    const newest = new Map<number, number>(); // per link, the latest send time delivered so far
    const byArrival = [...this.rows.keys()].filter((i) => this.arrivals[i] >= 0 || this.arrived[i] > this.sent[i] + 1).sort((a, b) => this.arrived[a] - this.arrived[b]);
    const links = this.trace.header.strings.length;
    const usual_ns = this.medianLatency < 1 ? 1e5 : this.medianLatency; // a drill may deliver most messages in no time
    for (const i of byArrival) {
      const link = this.from[i] * links + this.to[i];
      const overtaken = (newest.get(link) ?? -Infinity) >= this.sent[i] + 1;
      newest.set(link, Math.max(newest.get(link) ?? -Infinity, this.sent[i]));
      const isLong = this.arrived[i] - this.sent[i] > lateFactor * usual_ns;
      if (this.outcomes[i] === DeliveryOutcome.arrived && (overtaken || isLong)) this.outcomes[i] = DeliveryOutcome.late;
    }
  }

  /** Gives zero-duration arrows a nominal duration, so that they are visible. */
  private extendZeroDurations(): void {
    // The simulator's clients get their replies at once, and may call again at once.
    const isInstant = (i: number) => this.trace.isForeign && isClient(this.nameOf(this.to[i])) && !isDropped(this.outcomes[i]);
    for (let i = 0; i < this.count; ++i)
      if (this.arrivals[i] < 0 && this.arrived[i] < this.sent[i] + 1 && !isInstant(i)) this.arrived[i] = this.sent[i] + this.medianLatency;
  }
}
