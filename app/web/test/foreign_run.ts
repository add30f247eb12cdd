// Writes the trace that the simulator would record for foreign replicas. Times are in milliseconds.

import { writeReport, type Report } from "./reports";

export const replicas = ["0000", "0001", "0002", "0003", "0004"];
const ns = (ms: number) => Math.round(ms * 1e6);

interface Message {
  type: string;
  MID?: string;
  key?: string;
  value?: string;
  expected?: string;
  error?: number;
  leader?: string;
  term?: number;
  carries?: string[];
  outcome?: string;
  padding?: string;
}

export class ForeignRun {
  private readonly records: object[] = [];

  constructor() {
    for (const replica of replicas) this.note(0, "start", replica);
  }

  /** Returns the id of the record. */
  note(at: number, event: string, replica?: string, text = "", cause?: number): number {
    return this.records.push({ event, at: ns(at), replica, text, cause });
  }

  /** Returns the id of the record. The message takes 0.1 ms. */
  send(at: number, from: string, to: string, { outcome = "sent", carries, ...fields }: Message): number {
    const { type, MID, key, value, expected, error, leader, term } = fields;
    const content = { leader, term, value, expected, error, carries, body: JSON.stringify({ src: from, dst: to, ...fields }) };
    return this.records.push({ event: "network", at: ns(at), arrival: outcome === "sent" ? ns(at + 0.1) : undefined, from, to, outcome, type, MID, key, bytes: 1, content });
  }

  /** A request and, a millisecond later, its reply. Returns the id of the reply. */
  call(at: number, client: string, replica: string, request: Message, reply: Message): number {
    const MID = String(this.records.length);
    this.send(at, client, replica, { ...request, MID });
    return this.send(at + 1, replica, client, { ...reply, MID });
  }

  /** The leader sends a message to each follower, which replies. */
  heartbeat(at: number, leader: string, term: number, followers = replicas.filter((r) => r !== leader)): void {
    for (const follower of followers) this.send(at, leader, follower, { type: "append", leader, term });
    for (const follower of followers) this.send(at + 0.1, follower, leader, { type: "appended", leader, term });
  }

  report(name: string, end: number): Report {
    this.note(end, "end");
    return writeReport(name, { scenario: name, replicas: replicas.length, seed: 1, command: `troupe-sim ${name} --replica ./mine` }, this.records);
  }
}
