// Draws the list of events, and the notes on where Troupe differs from the paper.

import { element, find } from "../ui/dom";
import type { Film, Frame, Narration } from "./frame";

/** The program sends this many of the events before a frame (app/sim/play/film.cpp). */
const maxShownEvents = 300;

const clockOf = (event: Narration) => event.time.toFixed(3);

const differences: Record<NonNullable<Narration["difference"]>, string> = {
  pre_vote: "Pre-votes. In the paper, a replica whose timeout ends becomes a candidate at once. Troupe first asks whether it could win, so that a replica that is cut off does not keep raising its term.",
  stickiness: "Stickiness. In figure 2, any request with a higher term deposes the leader. Here a replica sticks to its leader, and supports no candidate for one election timeout after hearing from it. Section 6 of the paper adds that rule for removed servers.",
  check_quorum: "Check-quorum. In the paper, a leader that is cut off keeps its role until it sees a later term. Here it steps down once no majority has responded for an election timeout.",
  commit_notice: "Commit notices. In the paper, followers learn the commit index from the next append. Troupe also has a short message for it, so that they can apply entries sooner.",
  vote_commit: "Votes with a commit index. In the paper, a new leader learns which entries are committed only by committing one of its own term. In Troupe, a vote also carries the voter's commit index. That counts no copies: it passes on what an earlier leader has decided, and saves repeated replies.",
  members: "Changes of members. Section 6 of the paper changes the members in two phases, with a joint consensus. Troupe follows the thesis, and changes one voter at a time.",
};

/** Makes one event of those that several replicas have had for the same reason, at the same time. Each replica's events keep their order. */
export function merged(events: Narration[]): Narration[] {
  const groups: { key: string; event: Narration; replicas: string[] }[] = [];
  events.forEach((event, i) => {
    const [, replica = "", rest = ` ${i}`] = /^(\d+)( .*)$/s.exec(event.text) ?? [];
    const key = clockOf(event) + rest;
    const position = groups.findLastIndex((group) => group.key === key);
    const equal = groups[position];
    const goesOn = (one: string) => groups.slice(position + 1).some((later) => later.replicas.includes(one));
    if (!equal || equal.replicas.includes(replica) || (goesOn(replica) && equal.replicas.some(goesOn))) {
      groups.push({ key, event, replicas: [replica] });
      return;
    }
    if (goesOn(replica)) groups.push(...groups.splice(position, 1));
    equal.replicas.push(replica);
  });
  return groups.map(({ event, replicas }) => {
    const all = replicas.sort((a, b) => Number(a) - Number(b));
    return all.length === 1 ? event : { ...event, text: event.text.replace(/^\d+/, `Each of ${all.slice(0, -1).join(", ")} and ${all.at(-1)}`) };
  });
}

const noteOn = ({ difference }: Narration) => (difference ? [element("p", "difference", differences[difference])] : []);

function item(event: Narration, className: string): HTMLElement {
  const [, act = event.text, reason = ""] = /^(.*?\banswers? .*?: .*?|.*?)(: .*)$/s.exec(event.text) ?? [];
  const made = element("li", className);
  made.append(element("time", "", clockOf(event)), " ", element("b", "", act), reason, ...(className ? [] : noteOn(event)));
  return made;
}

/** The items of the last step's events. Among those of one time, the routine ones come last.
 * @param events  newest first */
function freshItems(events: Narration[]): HTMLElement[] {
  const hasMain = events.some((event) => !event.is_routine);
  const isRoutine = (event: Narration) => hasMain && event.is_routine === true;
  return events.toSorted((a, b) => Number(clockOf(b)) - Number(clockOf(a)) || Number(isRoutine(a)) - Number(isRoutine(b)))
    .map((event) => item(event, isRoutine(event) ? "fresh routine" : "fresh"));
}

/** @param fresh_from  the number of events before the step that has led to this frame */
export function drawEvents(film: Film, frame: Frame, fresh_from: number): void {
  const end = frame.event_count - film.first_event;
  const sent = film.events.slice(Math.max(0, end - maxShownEvents), end);
  // The limit can fall among the events of one time. Merged, a part of those would look like all.
  const whole = sent.length < frame.event_count ? sent.filter((event) => clockOf(event) !== clockOf(sent[0])) : sent;
  const [events, merge] = whole.length > 0 ? [whole, merged] : [sent, (part: Narration[]) => part];
  const omitted = frame.event_count - events.length;
  const firstFresh = Math.max(0, fresh_from - omitted);
  const [earlier, latest] = [events.slice(0, firstFresh), events.slice(firstFresh)];
  const rest = omitted > 0 ? [element("li", "omitted", `The ${omitted} earlier events are not listed. Move the slider back to see them.`)] : [];
  find("#events").replaceChildren(...freshItems(merge(latest).toReversed()), ...merge(earlier).toReversed().map((event) => item(event, "")), ...rest);
  find("#events").scrollTop = 0;
  find("#event-count").textContent = omitted > 0 ? `the newest ${events.length} of ${frame.event_count}` : "newest first";
  // The first events of a step can be out of view, so its notes have a place of their own.
  find("#notes").replaceChildren(...latest.flatMap(noteOn));
}
