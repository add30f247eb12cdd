// Derives the intervals of partitions, crashes and other faults from the simulator's notes.

import type { Pause } from "./leaders";
import type { Records } from "./records";

export type FaultKind = "partition" | "kill" | "pause" | "other";

export interface Fault {
  kind: FaultKind;
  /** Before `from` if it is known only that the fault began between the two. */
  earliest: number;
  from: number;
  to: number;
  /** Its victims, as indexes into `trace.replicas`. Empty means all replicas. */
  replicas: number[];
  label: string;
  row: number;
}

const replicaIdPattern = /\b[0-9A-F]{4}\b/g;
/** What an in-process cluster records: `SUBJECT: STATE` for each change, and `SUBJECT ends`. */
const conditionPattern = /^(partition|link quality|[a-z ]+ of [0-9A-F]{4})(?:: (.*)| ends)$/;
/** A simulator ends all replicas within this time, in ns. That is no fault. */
const shutdownTime = 1e9;

export const pauseFault = ({ replica, first, from, to }: Pause): Fault => ({ kind: "pause", earliest: from, from, to, replicas: [replica], label: "paused", row: first });

/** A scenario's note, such as `part_hard 0000 0001 0004`, lists the majority. The others are the victims. */
function splitOff(trace: Records, majority: number[]): Pick<Fault, "replicas" | "label"> {
  const replicas = [...trace.replicas.keys()].filter((r) => !majority.includes(r));
  const namesOf = (side: number[]) => side.map((r) => trace.replicas[r]).join(" ");
  return { replicas, label: `partition: ${namesOf(replicas)} cut off from ${namesOf(majority)}` };
}

export function findFaults(trace: Records): Fault[] {
  const all: Fault[] = [];
  const active = new Map<string, Fault>();
  const close = (name: string, time: number) => {
    const fault = active.get(name);
    if (fault) fault.to = time;
    active.delete(name);
  };
  const start = (name: string, fault: Fault) => {
    close(name, fault.from);
    active.set(name, fault);
    all.push(fault);
  };
  const replicasIn = (text: string) => (text.match(replicaIdPattern) ?? []).map((id) => trace.header.replicas.indexOf(id)).filter((r) => r >= 0);
  const hasConditions = trace.notes.some((n) => n.event === "fault" && conditionPattern.test(n.text));
  for (const { row, event, replica, text } of trace.notes) {
    const from = trace.begin[row];
    const earliest = trace.row(row).sent;
    const base = { earliest, from, to: trace.last, row };
    const replicas = replicasIn(text);
    // A replica that died by itself has two notes: the crash and the violation.
    const death = trace.isForeign && !["", "killed by the scenario"].includes(text) ? "died" : "killed";
    const wasKilled = event === "crash" || (event === "unknown" && earliest < from); // its peers have seen that
    if (wasKilled && !active.has(`kill ${replica}`)) start(`kill ${replica}`, { ...base, kind: "kill", replicas: [replica], label: death });
    if ((event === "exit" || event === "unknown") && from < trace.last - shutdownTime && !active.has(`kill ${replica}`))
      start(`kill ${replica}`, { ...base, kind: "kill", replicas: [replica], label: event === "exit" ? "exited" : "is no longer traced" });
    if (event === "start") close(`kill ${replica}`, from);
    if (event !== "fault") continue;
    const [, subject, state] = conditionPattern.exec(text) ?? [];
    if (subject && state === undefined) close(subject, from);
    // In `0000 from 0001 0002; 0003 to 0004`, the smaller side of each cut comes first.
    else if (subject === "partition") start(subject, { ...base, kind: "partition", replicas: replicasIn(state.replace(/ (from|to) [^;]*/g, "")), label: trace.withNames(text) });
    else if (subject) start(subject, { ...base, kind: "other", replicas, label: trace.withNames(text) });
    if (text.startsWith("part_end")) close("partition", from);
    else if (text.startsWith("part_") && replicas.length > 0) start("partition", { ...base, kind: "partition", ...splitOff(trace, replicas) });
    // A fault of all links is `loss 0.1`, and later `loss ends`.
    const linkFault = /^(loss|duplicate|delay|reorder) (\S+)$/.exec(text);
    if (linkFault?.[2] === "ends") close(linkFault[1], from);
    else if (linkFault) start(linkFault[1], { ...base, kind: "other", replicas: [], label: text });
    if (text.startsWith("all faults end")) for (const [name, fault] of active) if (fault.kind !== "kill") close(name, from);
    // Chaos runs number their faults: `f3 at 0.2 s for 0.4 s: partition 0002`, and later `f3 ends`. That is
    // the plan, so the conditions take precedence.
    const chaosFault = hasConditions ? null : /^(f\d+) (?:at [^:]*: (.*)|(ends))$/.exec(text);
    if (chaosFault?.[3]) close(chaosFault[1], from);
    else if (chaosFault) {
      const label = chaosFault[2];
      const isPartition = /^(partition|drop messages to) /.test(label);
      const isInstant = !text.includes(" for ") && !text.includes(", persistent");
      // Crashes and pauses have their own notes.
      if (/^(crash|pause) /.test(label) || isInstant) continue;
      start(chaosFault[1], { ...base, kind: isPartition ? "partition" : "other", replicas, label });
    }
  }
  return all;
}
