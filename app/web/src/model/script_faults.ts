// The faults of a diagnosis's script. Each of its notes says in words what the network does until the next one.

import type { Fault } from "./faults";
import type { Records } from "./records";

/** What a simulator notes besides: the events of a scenario, the leader, and errors, which have a colon. */
const otherNotes = /^((kill|crash|pause|part)_\w+|resume|restart|loss|duplicate|delay|reorder|leader is)\b|:/;
const endings = /^all (messages arrive|faults end)/;

/** The replicas that the note separates from the others. Empty if it is only about some kinds of messages. */
function cutOffBy(trace: Records, text: string): number[] {
  const [, cutOff, connected] = /(?:^|and )([0-9A-F]{4}(?: and [0-9A-F]{4})?) (?:is|are) cut off|^(in touch are[0-9A-F, ]*|all are cut off)/.exec(text) ?? [];
  return [...trace.header.replicas.keys()].filter((replica) => {
    const id = trace.header.replicas[replica];
    return connected === undefined ? cutOff?.includes(id) : !connected.includes(id);
  });
}

export function scriptFaults(trace: Records): Fault[] {
  const notes = trace.isForeign ? trace.notes.filter(({ event, text }) => event === "fault" && !otherNotes.test(text)) : [];
  return notes.flatMap(({ row, text }, i) => {
    const replicas = cutOffBy(trace, text);
    const to = i + 1 < notes.length ? trace.begin[notes[i + 1].row] : trace.last;
    return endings.test(text) ? [] : [{ kind: replicas.length > 0 ? "partition" : "other", earliest: trace.begin[row], from: trace.begin[row], to, replicas, label: text, row }];
  });
}
