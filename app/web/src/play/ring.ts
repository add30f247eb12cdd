// Draws the replicas in a ring, with their links and the messages in flight.

import { find } from "../ui/dom";
import { isRefusal, toggleLink, typeOf, type Actions, type Choice, type Frame, type Message, type Replica } from "./frame";
import { singleClick } from "./presses";

type Point = [number, number];

const [halfWidth, halfHeight, replicaRadius, chipRadius] = [257, 233, 51, 14];
const between = (a: Point, b: Point, part: number): Point => [a[0] + (b[0] - a[0]) * part, a[1] + (b[1] - a[1]) * part];
const distance = (a: Point, b: Point) => Math.hypot(a[0] - b[0], a[1] - b[1]);
const moveTo = ([x, y]: Point) => `translate(${x}px, ${y}px)`;

function shape(parent: Element, tag: string, attributes: Record<string, unknown>, text = ""): SVGElement {
  const made = parent.appendChild(document.createElementNS("http://www.w3.org/2000/svg", tag));
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
  made.textContent = text;
  return made;
}

function pressable(parent: Element, attributes: Record<string, unknown>, title: string, press: () => void): SVGElement {
  const group = shape(parent, "g", { role: "button", ...attributes });
  shape(group, "title", {}, title);
  group.addEventListener("click", press);
  group.addEventListener("keydown", (event) => (event.key === "Enter" || event.key === " ") && press());
  return group;
}

export class Ring {
  private readonly root = find("#ring");
  private centres: Point[] = [];
  private scale = 1;
  private chips = new Map<number, { message: Message; at: Point; element: SVGElement }>();
  private timers = new Map<number, string>();
  private motion: KeyframeAnimationOptions = {};

  constructor(private readonly actions: Actions) {}

  /** @param flight_ms  the time in which messages that are gone fly to their receivers, and new ones leave; 0: at once */
  draw(frame: Frame, choice: Choice, flight_ms: number): void {
    const count = frame.replicas.length;
    this.scale = Math.min(count <= 5 ? 1.4 : count <= 7 ? 1.25 : 1, 10 / count);
    const [ringWidth, ringHeight] = [halfWidth, halfHeight].map((half) => half - replicaRadius * this.scale);
    this.centres = frame.replicas.map((_, i) => [ringWidth * Math.sin((2 * Math.PI * i) / count), -ringHeight * Math.cos((2 * Math.PI * i) / count)]);
    this.motion = { duration: matchMedia("(prefers-reduced-motion: reduce)").matches ? 0 : flight_ms / 2, fill: "backwards" };
    this.root.replaceChildren();
    for (const a of frame.replicas) for (const b of frame.replicas.slice(a.number)) this.drawLink(a, b);
    this.drawMessages(frame, choice);
    for (const replica of frame.replicas) this.drawReplica(replica, frame, choice);
  }

  /** The half at a replica is dashed if that cannot send on the link. */
  private drawLink(a: Replica, b: Replica): void {
    const group = shape(this.root, "g", { class: "link" });
    shape(group, "title", {}, toggleLink(a, b));
    group.addEventListener("click", singleClick(() => this.actions.run(toggleLink(a, b))));
    const middle = between(this.centres[a.number - 1], this.centres[b.number - 1], 0.5);
    const isCovered = this.centres.some((centre) => distance(middle, centre) < replicaRadius * this.scale + 4);
    const [x2, y2] = between(middle, [0, 0], isCovered ? 0.15 : 0); // so that it passes the replica between them
    for (const [from, to] of [[a, b], [b, a]]) {
      const [x1, y1] = this.centres[from.number - 1];
      for (const name of [from.cut_to.includes(to.number) ? "cut" : "", "target"]) shape(group, "line", { x1, y1, x2, y2, class: name });
    }
  }

  private drawReplica(replica: Replica, frame: Frame, choice: Choice): void {
    const { number, role, term, vote, timer, is_paused } = replica;
    const standing = { voter: "", learner: "learner", none: "no member" }[replica.membership];
    const name = (role === "follower" && standing) || role.replace("_", "-");
    const attributes = { id: `replica-${number}`, class: `replica ${role} ${replica.membership} ${is_paused ? "paused" : ""}`, tabindex: 0, "aria-pressed": number === choice.replica };
    const title = `Replica ${number}: ${name} in term ${term}, ${vote ? `has voted for ${vote}` : "has not voted"}`;
    const group = pressable(this.root, attributes, title, () => this.actions.choose({ replica: number }));
    group.style.transform = `${moveTo(this.centres[number - 1])} scale(${this.scale})`;
    shape(group, "circle", { class: "mark", r: replicaRadius });
    shape(group, "circle", { class: "body", r: replicaRadius - 8 });
    const hasTimer = timer !== undefined && role !== "leader";
    const strokeDasharray = `${hasTimer ? Math.min(1, timer / frame.max_timer) : 0} 1`;
    shape(group, "circle", { class: "timer", r: replicaRadius - 5, pathLength: 1, "stroke-dasharray": strokeDasharray })
      .animate({ strokeDasharray: [this.timers.get(number) ?? strokeDasharray, strokeDasharray] }, this.motion);
    this.timers.set(number, strokeDasharray);
    shape(group, "text", { y: -26, class: "number" }, String(number));
    shape(group, "text", { y: -8, "font-weight": 600, ...(name.length > 8 ? { textLength: 76, lengthAdjust: "spacingAndGlyphs" } : {}) }, name);
    shape(group, "text", { y: 8 }, `term ${term}`);
    shape(group, "text", { y: 24, class: "time" }, is_paused ? "paused" : hasTimer ? `${timer.toFixed(2)} s` : "");
    if (standing && standing !== name) shape(group, "text", { y: -replicaRadius - 3, class: "standing" }, standing);
    this.drawVotes(group, replica);
  }

  /** A dot for each voter, with its number: filled if it has granted its vote, and struck out if it has refused. */
  private drawVotes(parent: Element, { votes = [] }: Replica): void {
    const spacing = Math.min(17, 110 / votes.length);
    votes.forEach(({ number, answer }, i) => {
      const dot = shape(parent, "g", { class: `vote ${answer}`, transform: `translate(${(i - (votes.length - 1) / 2) * spacing} ${replicaRadius - 5}) scale(${spacing / 17})` });
      shape(dot, "title", {}, `${number}: ${answer}`);
      shape(dot, "circle", { r: 8 });
      shape(dot, "text", {}, String(number));
      if (answer === "refused") shape(dot, "line", { x1: -6, y1: 6, x2: 6, y2: -6 });
    });
  }

  private drawMessages(frame: Frame, choice: Choice): void {
    const earlier = this.chips;
    this.chips = new Map();
    const gone = this.motion.duration ? [...earlier.values()].filter((chip) => !frame.messages.some((m) => m.number === chip.message.number)) : [];
    for (const { message, element } of gone) {
      this.root.appendChild(element).classList.add("leaving");
      element.animate({ transform: moveTo(this.centres[message.to - 1] ?? [0, 0]) }, { ...this.motion, fill: "both" }).onfinish = () => element.remove();
    }
    for (const message of frame.messages) {
      const at = this.freePlace(message);
      if (!at) continue; // the list has it
      const element = this.drawChip(message, at, choice);
      const origin = earlier.get(message.number)?.at ?? this.centres[message.from - 1];
      element.animate({ transform: [moveTo(origin), moveTo(at)] }, { ...this.motion, delay: gone.length > 0 ? Number(this.motion.duration) : 0 });
      this.chips.set(message.number, { message, at, element });
    }
  }

  /** A point on the right side of the message's link at which it covers nothing. */
  private freePlace({ from, to }: Message): Point | undefined {
    const [a, b] = [this.centres[from - 1], this.centres[to - 1]];
    const isFree = (at: Point) =>
      this.centres.every((centre) => distance(at, centre) > replicaRadius * this.scale + chipRadius + 2) &&
      [...this.chips.values()].every((chip) => distance(at, chip.at) > 2 * chipRadius + 5);
    const pointAt = (part: number, side: number): Point => {
      const [x, y] = between(a, b, part);
      return [x - ((b[1] - a[1]) * side) / distance(a, b), y + ((b[0] - a[0]) * side) / distance(a, b)];
    };
    return [0, 15, 30].flatMap((side) => [0.5, 0.44, 0.38, 0.32, 0.26, 0.2, 0.56, 0.62, 0.68, 0.74, 0.8].map((part) => pointAt(part, side))).find(isFree);
  }

  private drawChip(message: Message, at: Point, choice: Choice): SVGElement {
    const type = typeOf(message);
    const isReply = /reply|accepted|rejected|promise/.test(type);
    const classes = ["chip", isReply ? "" : "request", type.includes("vote") ? "election" : "", message.is_blocked ? "blocked" : ""];
    const attributes = { class: classes.join(" "), "aria-pressed": message.number === choice.message };
    const group = pressable(this.root, attributes, `${message.from} → ${message.to}: ${message.reason ?? message.text}`, () => this.actions.choose({ message: message.number }));
    group.style.transform = moveTo(at);
    const body = shape(group, "g", { transform: `scale(${chipRadius / 11})` });
    const [a, b] = [this.centres[message.from - 1], this.centres[message.to - 1]];
    // A drop whose tip points at the receiver.
    shape(body, "path", { d: "M15 0L7 7A10 10 0 1 1 7 -7Z", transform: `rotate(${(Math.atan2(b[1] - a[1], b[0] - a[0]) * 180) / Math.PI})` });
    shape(body, "text", {}, (isReply ? type[0] : type[0].toUpperCase()) + (isRefusal(message) ? "!" : ""));
    return group;
  }
}
