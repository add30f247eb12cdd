// Draws the controls of a replica, the logs, the list of messages and the clients' requests.

import { element, find } from "../ui/dom";
import { isRefusal, toggleLink, typeOf, type Actions, type Choice, type ClientRequest, type Frame } from "./frame";

/** @param id  lets the button keep the focus when it is drawn again */
function button(id: string, label: string, press: () => void, properties: Partial<HTMLButtonElement> = {}): HTMLButtonElement {
  return Object.assign(element("button", "", label), { id, onclick: press }, properties);
}

function holding<T extends HTMLElement>(parent: T, ...children: (Node | string)[]): T {
  parent.append(...children);
  return parent;
}

function drawControls(frame: Frame, choice: Choice, actions: Actions): void {
  const replica = frame.replicas[choice.replica - 1];
  const { number, role, is_paused } = replica;
  const offer = (id: string, label: string, statement: string, properties = {}) => button(id, label, () => actions.run(statement), { title: statement, ...properties });
  const isDown = role === "down";
  find("#chosen").textContent = `Replica ${number}${replica.vote ? `, voted for ${replica.vote}` : ""}`;
  find("#values").textContent = replica.values.join(" ").length > 9 ? `Values at ${number}: ${replica.values.join(" ")}` : ""; // too long for their column
  find("#put").textContent = `Put at ${number}`;
  find("#get").textContent = `Get at ${number}`;
  find("#process").replaceChildren(
    isDown ? offer("power", "Restart", `restart ${number}`) : offer("power", "Crash", `crash ${number}`),
    is_paused ? offer("pause", "Resume", `resume ${number}`) : offer("pause", "Pause", `pause ${number}`, { disabled: isDown }),
    offer("timeout", "Time out", `timeout ${number}`, { disabled: isDown || is_paused || role === "leader" }),
    offer("wipe", "Wipe disk", `wipe ${number}`, { disabled: !isDown }),
  );
  const links = frame.replicas.filter((other) => other !== replica).map((other) => {
    const statement = toggleLink(replica, other);
    return offer(`link-${other.number}`, String(other.number), statement, { ariaPressed: String(statement.startsWith("heal")) });
  });
  find("#links").replaceChildren("Cut or heal link to", ...links, offer("isolate", "Cut all", `cut ${number} from all`), offer("heal", "Heal all", "heal", { disabled: !frame.cuts }));
}

function drawLogs({ replicas }: Frame): void {
  const indexes = [...new Set(replicas.flatMap((replica) => replica.log.map((entry) => entry.index)))].sort((a, b) => a - b);
  const fixed = (tag: "th" | "td", ...texts: string[]) => holding(element(tag, "fixed"), ...texts.map((text) => Object.assign(element("span", "", text), { title: text })));
  const rows = replicas.map(({ number, role, commit, snapshot, values, log }) => {
    const cells = indexes.map((index) => {
      const entry = log[index - log[0]?.index];
      if (!entry) return element("td", "hint", index <= snapshot ? "snapshot" : index < log[0]?.index ? "…" : "");
      const cell = holding(element("td", index <= commit ? "entry committed" : "entry"), element("b", "", String(entry.term)), ` ${entry.text.replace(/^put /, "")}`);
      cell.title = `Entry ${index} of term ${entry.term}: ${entry.text}`;
      cell.style.setProperty("--colour", `var(--term-${entry.term % 6})`);
      return cell;
    });
    return holding(element("tr"), fixed("td", String(number), String(commit), role === "down" ? "(down)" : values.join(" ")), ...cells);
  });
  const table = find("#logs");
  table.replaceChildren(holding(element("tr"), fixed("th", "replica", "commit", "values"), ...indexes.map((index) => element("th", "", String(index)))), ...rows);
  table.parentElement!.scrollLeft = table.scrollWidth;
}

function drawMessages(frame: Frame, choice: Choice, actions: Actions): void {
  const count = frame.message_count > frame.messages.length ? `the oldest ${frame.messages.length} of ${frame.message_count}` : frame.message_count || "none";
  find("#message-count").textContent = `(${count})`;
  find("#all-messages").replaceChildren(...["deliver", "drop"].map((verb) => button(`${verb}-all`, `${verb} all`, () => actions.run(`${verb} all`), { disabled: frame.message_count === 0 })));
  find("#cuts").textContent = frame.cuts && `Cut (dashed): ${frame.cuts}`;
  find("#messages").replaceChildren(...frame.messages.flatMap((message, position) => {
    const { number, from, to, text, is_blocked } = message;
    const isChosen = number === choice.message;
    const remark = is_blocked ? " (link is cut)" : isRefusal(message) ? " (no)" : / entries 0/.test(text) ? " (heartbeat)" : "";
    const row = holding(element("div", "message"),
      button(`inspect-${position}`, `${from} → ${to} ${typeOf(message)}${remark}`, () => actions.choose({ message: isChosen ? 0 : number }), { ariaPressed: String(isChosen), title: `Show the fields of message ${number}` }),
      ...["deliver", "drop", "duplicate"].map((verb) => button(`${verb}-${position}`, verb, () => actions.run(`${verb} message ${number}`), { disabled: is_blocked && verb !== "drop" })));
    const fields = text.slice(typeOf(message).length).replace(/ (\d+)/g, "=$1");
    return isChosen ? [row, Object.assign(element("code", "", fields), { id: "fields" })] : [row];
  }));
  document.querySelector("#fields")?.scrollIntoView({ block: "nearest" });
}

function fateOf({ is_write, is_committed, was_logged, logs }: ClientRequest, { replicas }: Frame): string {
  if (!is_write) return "";
  if (is_committed) return logs > 0 || replicas.some((replica) => replica.snapshot > 0) ? "committed" : "committed, but lost: no log has it any more";
  if (logs > 0) return `in ${logs} of ${replicas.length} logs, not committed`;
  return was_logged ? "lost from every log. That is allowed: it was never committed, so no client got “ok”" : "not in any log";
}

function drawRequests(frame: Frame, actions: Actions): void {
  find("#requests").replaceChildren(...frame.requests.map((request, position) => {
    const { client, text, at, reply, replier } = request;
    const target = /^redirect to (\d+)$/.exec(reply)?.[1];
    const canFollow = target && client && Number(target) !== at && frame.requests.find((other) => other.client === client) === request;
    const answer = canFollow
      ? button(`follow-${position}`, reply, () => actions.run(`client ${client} retries at ${target}`), { title: "Follow the redirect" })
      : reply === "" || Number(target) === at ? "no reply" : reply.replace(/ $/, " (no value)") + (replier === at ? "" : `, from ${replier}`);
    return holding(element("tr"), element("td", "", `${client && `${client}: `}${text}${at ? ` at ${at}` : ""}`), holding(element("td"), answer), element("td", "hint", fateOf(request, frame)));
  }));
}

export function drawPanels(frame: Frame, choice: Choice, actions: Actions): void {
  drawControls(frame, choice, actions);
  drawLogs(frame);
  drawMessages(frame, choice, actions);
  drawRequests(frame, actions);
  find("#time").textContent = `${frame.time.toFixed(3)} s of virtual time`;
  find("#events").textContent = frame.events.map((event) => event.trim()).join("\n");
  find("#violations").hidden = frame.violations.length === 0;
  find("#violations").replaceChildren(...frame.violations.map((text) => element("p", "", `✕ Violated: ${text}`)));
}
