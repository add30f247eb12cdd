// Draws the controls of a replica, the list of messages and the clients' requests.

import { element, find } from "../ui/dom";
import { isRefusal, leaderOf, targetOf, timeOut, toggleLink, typeOf, type Actions, type Choice, type ClientRequest, type Frame, type Message } from "./frame";
import { singleClick } from "./presses";

/** @param id  lets the button keep the focus when it is drawn again */
function button(id: string, label: string, press: (event: MouseEvent) => void, properties: Partial<HTMLButtonElement> = {}): HTMLButtonElement {
  return Object.assign(element("button", "", label), { id, onclick: press }, properties);
}

function holding<T extends HTMLElement>(parent: T, ...children: (Node | string)[]): T {
  parent.append(...children);
  return parent;
}

function drawControls(frame: Frame, choice: Choice, actions: Actions): void {
  const replica = frame.replicas[choice.replica - 1];
  const { number, role, is_paused } = replica;
  const offer = (id: string, label: string, statement: string, properties = {}) => button(id, label, singleClick(() => actions.run(statement)), { title: statement, ...properties });
  const isDown = role === "down";
  find("#chosen").textContent = `Replica ${number}${replica.vote ? `, voted for ${replica.vote}` : ""}`;
  const title = frame.unlisted_keys > 0 ? `Values at ${number}, without ${frame.unlisted_keys} of the keys` : `Values at ${number}`;
  find("#values").textContent = replica.values.join(" ").length > 7 || frame.unlisted_keys > 0 ? `${title}: ${replica.values.join(" ")}` : ""; // too long for their column
  find("#put").textContent = `Put at ${targetOf(frame, choice)}`;
  find("#get").textContent = `Get at ${targetOf(frame, choice)}`;
  find("#process").replaceChildren(
    isDown ? offer("power", "Restart", `restart ${number}`) : offer("power", "Crash", `crash ${number}`),
    is_paused ? offer("pause", "Resume", `resume ${number}`) : offer("pause", "Pause", `pause ${number}`, { disabled: isDown }),
    offer("timeout", "Time out", timeOut(replica, frame), { disabled: isDown || is_paused || role === "leader" }),
    offer("wipe", "Wipe disk", `wipe ${number}`, { disabled: !isDown }),
  );
  const leader = leaderOf(frame)?.number;
  const change = (id: string, label: string, statement: string) => offer(id, label, `${statement} at ${leader ?? "leader"}`, { disabled: !leader });
  find("#membership").replaceChildren("Ask the leader to", ...(replica.membership === "none" ? [change("add", `Add ${number} as a learner`, `add ${number} as learner`)]
    : [...(replica.membership === "learner" ? [change("promote", `Promote ${number}`, `promote ${number}`)] : []), change("remove", `Remove ${number}`, `remove ${number}`)]));
  const links = frame.replicas.filter((other) => other !== replica).map((other) => {
    const statement = toggleLink(replica, other);
    return offer(`link-${other.number}`, String(other.number), statement, { ariaPressed: String(statement.startsWith("heal")) });
  });
  find("#links").replaceChildren("Links", ...links, offer("isolate", "Cut all", `cut ${number} from all`), offer("heal", "Heal all", "heal", { disabled: !frame.cuts }));
}

/** What the paper calls Troupe's messages and their fields. */
const paperNames: Record<string, string> = {
  vote_request: "RequestVote", vote_reply: "RequestVote", pre_vote_request: "PreVote", pre_vote_reply: "PreVote", snapshot_chunk: "InstallSnapshot",
  append_request: "AppendEntries", append_accepted: "AppendEntries", append_rejected: "AppendEntries",
  previous_index: "prevLogIndex", previous_term: "prevLogTerm", last_index: "lastLogIndex", last_term: "lastLogTerm", granted: "voteGranted",
};

/** What tells a message from the others of its link, in few letters. */
function labelOf(message: Message): string {
  const type = typeOf(message);
  const name = paperNames[type] ?? type.replaceAll("_", " ");
  const indexes = (message.entries ?? []).map((entry) => entry.index);
  if (type === "append_request") return `${name} ${indexes.length === 0 ? "(heartbeat)" : [...new Set([indexes[0], indexes.at(-1)])].join("–")}`;
  return /vote_reply|^append/.test(type) ? `${name}: ${isRefusal(message) ? "no" : "yes"}` : name;
}

function messageDetails(message: Message): HTMLElement {
  const nameOf = (field: string) => (field === "commit" && typeOf(message) === "append_request" ? "leaderCommit" : (paperNames[field] ?? field));
  const fields = message.text.slice(typeOf(message).length).replace(/(\w+) (\d+)/g, (_, field: string, value: string) => `${nameOf(field)}=${value}`);
  const entries = (message.entries ?? []).map((entry) => element("p", "", `Entry ${entry.index} of term ${entry.term}: ${entry.text}`));
  const count = Number(/ entries (\d+)/.exec(message.text)?.[1]);
  if (message.entries && count > entries.length) entries.unshift(element("p", "", `The first ${entries.length} of ${count} entries:`));
  return Object.assign(holding(element("div"), ...(message.reason ? [element("p", "", message.reason)] : []), ...entries, element("code", "", fields)), { id: "fields" });
}

function drawMessages(frame: Frame, choice: Choice, actions: Actions): void {
  const count = frame.message_count > frame.messages.length ? `the oldest ${frame.messages.length} of ${frame.message_count}` : frame.message_count || "none";
  find("#message-count").textContent = `(${count})`;
  const offer = (id: string, label: string, statement: string) => button(id, label, () => actions.run(statement), { title: statement, disabled: frame.message_count === 0 });
  find("#all-messages").replaceChildren(offer("deliver-these", "deliver these", "deliver all in flight"), offer("deliver-all", "and all replies", "deliver all"), offer("drop-all", "drop these", "drop all"));
  Object.assign(find("#cuts"), { textContent: frame.cuts && `Cut (dashed): ${frame.cuts}`, title: frame.cuts });
  find("#messages").replaceChildren(...frame.messages.flatMap((message, position) => {
    const { number, from, to, is_blocked } = message;
    const isChosen = number === choice.message;
    const row = holding(element("div", "message"),
      button(`inspect-${position}`, `${from} → ${to} ${labelOf(message)}${is_blocked ? " (cut)" : ""}`, () => actions.choose({ message: isChosen ? 0 : number }), { ariaPressed: String(isChosen), title: `Show this ${typeOf(message)}, and the reason for it` }),
      ...["deliver", "drop", "duplicate"].map((verb) => button(`${verb}-${position}`, verb, () => actions.run(`${verb} message ${number}`), { className: "action", disabled: is_blocked && verb !== "drop" })));
    return isChosen ? [row, messageDetails(message)] : [row];
  }));
  document.querySelector("#fields")?.scrollIntoView({ block: "nearest" });
}

/** Why the replica that was asked has not answered. Empty if it has, or if the request has got into a log. */
function silenceOf({ at, reply, is_pending, was_logged }: ClientRequest, { replicas }: Frame): string {
  if (at === 0 || was_logged || (reply !== "" && reply !== `redirect to ${at}`)) return "";
  if (!is_pending) return `${at} will not answer: it was down, or has crashed since`;
  if (replicas[at - 1].is_paused) return `${at} is paused`;
  return replicas[at - 1].role === "leader" ? `${at} must first make sure that it still leads, and that it has applied all committed entries` : `${at} waits until it knows a working leader`;
}

/** Says only what no later event can contradict, unless the client sends the request again. */
function fateOf({ is_write, is_committed, was_logged, may_return, logs }: ClientRequest, { replicas }: Frame): string {
  if (!is_write) return "";
  if (is_committed) return logs > 0 || replicas.some((replica) => replica.snapshot > 0) ? "committed" : "committed, but a wiped disk has taken it from every log";
  if (logs > 0) return `in ${logs} of ${replicas.length} logs, not known to be committed`;
  if (may_return) return "waiting: it is in no log now, but may still be committed";
  return was_logged ? "lost from every log. That is allowed: it was never committed, so no client got “ok”" : "not in any log";
}

/** Makes the reply's value visible if it is empty, or ends with a space. */
const describeReply = (reply: string) => reply.replace(/(?<=^ok |^mismatch, found )(.* )?$/, (value) => (value ? `"${value}"` : "(no value)"));

function drawRequests(frame: Frame, actions: Actions): void {
  find("#request-count").textContent = frame.request_count > frame.requests.length ? `the newest ${frame.requests.length} of ${frame.request_count}` : "newest first";
  find("#requests").replaceChildren(...frame.requests.map((request, position) => {
    const { client, text, at, reply, replier } = request;
    const target = /^redirect to (\d+)$/.exec(reply)?.[1];
    const canFollow = target && client && Number(target) !== at && frame.requests.find((other) => other.client === client) === request;
    const answer = canFollow
      ? button(`follow-${position}`, reply, () => actions.run(`client ${client} retries at ${target}`), { className: "follow", title: "Follow the redirect" })
      : reply === "" || Number(target) === at ? "no reply" : describeReply(reply) + (replier === at ? "" : `, from ${replier}`);
    return holding(element("li"), element("span", "", `${client && `${client}: `}${text}${at ? ` at ${at}` : ""}`), holding(element("b"), answer), element("p", "hint", [fateOf(request, frame), silenceOf(request, frame)].filter(Boolean).join(". ")));
  }));
}

export function drawPanels(frame: Frame, choice: Choice, actions: Actions): void {
  drawControls(frame, choice, actions);
  drawMessages(frame, choice, actions);
  drawRequests(frame, actions);
  find("#time").textContent = `${frame.time.toFixed(3)} s`;
  find("#violations").hidden = frame.violations.length === 0;
  find("#violations").replaceChildren(...frame.violations.map((text) => element("p", "", `✕ Violated: ${text}`)));
}
