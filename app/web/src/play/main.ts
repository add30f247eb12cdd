// Connects the playground to the page's buttons and keys.

import { find } from "../ui/dom";
import { onThemeChange } from "../ui/theme";
import { readAddress } from "./address";
import { titleOf } from "./lesson";
import { editor, input, Playground } from "./playground";
import { trackPresses } from "./presses";
import { findSource } from "./source";
import { newCluster } from "./text";

const source = findSource();
const playground = new Playground(source);
const help = find<HTMLDialogElement>("#help");
const isLive = !source.isRecording;

function bindButtons(): void {
  const on = (id: string, type: string, action: () => Promise<unknown> | undefined) => find(`#${id}`).addEventListener(type, () => void playground.enqueue(action));
  on("back", "click", () => playground.back());
  on("redo", "click", () => playground.redo());
  on("next-lesson", "click", () => playground.startFollowingLesson());
  on("step", "click", () => (playground.pause(), playground.step()));
  on("next", "click", () => playground.next());
  find("#wait").addEventListener("click", () => playground.run("wait 400 ms"));
  find("#run").addEventListener("click", () => playground.run("run 3 s"));
  for (const id of ["put", "get"]) find(`#${id}`).addEventListener("click", () => playground.request(id === "put"));
  on("show-timeline", "click", () => playground.toggleTimeline());
  on("reload", "click", () => playground.reload());
  on("save", "click", () => playground.save());
  let wanted = 0; // of all the positions through which the slider was dragged, only the last is drawn
  find("#slider").addEventListener("input", () => {
    playground.pause();
    wanted = Number(input("slider").value);
    void playground.enqueue(() => playground.seek(wanted));
  });
  on("slider", "change", async () => playground.remember());
  find("#start").addEventListener("change", () => {
    const text = input("start").value;
    playground.pause();
    if (text) void playground.enqueue(() => playground.start(text));
  });
  find("#start").addEventListener("pointerdown", () => (input("start").value = "")); // so that the same one can be chosen again
  on("file", "change", async () => {
    const [file] = input("file").files!;
    input("file").value = "";
    if (file?.size > 1 << 20) throw new Error(`${file.name} is too large for a drill.`);
    if (file) await playground.open(await file.text());
  });
  find("#open").addEventListener("click", () => find("#file").click());
  find("#play").addEventListener("click", () => playground.togglePlay());
  find("#show-help").addEventListener("click", () => help.showModal());
  on("restore", "click", async () => editor.restore());
  editor.box.addEventListener("focus", () => playground.pause());
  editor.box.addEventListener("input", () => playground.drawUndoButtons());
  addEventListener("resize", () => playground.draw(0));
  onThemeChange(() => void playground.enqueue(() => playground.drawTimeline()));
}

function bindStatements(): void {
  const field = input("statement");
  const typed: string[] = [];
  let recalled = 0;
  field.addEventListener("keydown", (event) => {
    const statement = field.value.trim();
    if (event.key === "ArrowUp" || event.key === "ArrowDown") {
      event.preventDefault();
      recalled = Math.max(0, Math.min(typed.length, recalled + (event.key === "ArrowUp" ? -1 : 1)));
      field.value = typed[recalled] ?? "";
    }
    if (event.key !== "Enter" || !statement) return;
    recalled = typed.push(statement);
    if (statement === "help" || statement === "?") {
      event.preventDefault(); // or it presses the dialog's button
      field.value = "";
      return help.showModal();
    }
    void playground.enqueue(async () => {
      await playground.append(statement);
      if (field.value.trim() === statement) field.value = "";
    });
  });
}

function bindKeys(): void {
  const buttons: Record<string, string> = { b: "back", s: "step", p: "play", n: "next", "?": "show-help", ...(isLive && { w: "wait", r: "run", t: "show-timeline" }) };
  addEventListener("keydown", (event) => {
    const { key, target, ctrlKey, metaKey, altKey } = event;
    if (key === "Enter" && target === editor.box && (ctrlKey || metaKey)) find("#reload").click();
    if (key === "Enter" && target === input("value")) find("#put").click();
    const isSliderKey = target === input("slider") && key.length > 1;
    if (ctrlKey || metaKey || altKey || help.open || isSliderKey || (target as Element).matches("input:not(#slider), textarea")) return;
    if (/^[1-9]$/.test(key)) playground.choose({ replica: Number(key) });
    if (key.toLowerCase() === "l") find("#start").focus();
    const isForward = key === "ArrowRight" || key === "PageDown"; // a presenter's remote sends PageDown and PageUp
    const isMove = isForward || key === "ArrowLeft" || key === "PageUp";
    if (isMove) void playground.enqueue(() => (isForward ? playground.forward() : playground.back()));
    const id = buttons[key.toLowerCase()];
    if (id || isMove || (key.length === 1 && key !== " ")) event.preventDefault(); // or a menu with the focus chooses an option
    document.getElementById(id)?.click();
  });
}

async function start(): Promise<void> {
  const { lessons, own } = await source.texts();
  playground.lessons = lessons;
  const clusters = [
    ...[3, 5, 7, 9].map((count) => new Option(`${count} new replicas`, newCluster(count))),
    new Option("5 that send one entry at a time, as in figure 8", newCluster(5, "set one_entry_per_append yes\n")),
    new Option("3 that take snapshots", newCluster(3, "set snapshot_after 1\n")),
    new Option("3 voters, and 2 that can be added", newCluster(5, "voters 1 2 3\n")),
  ];
  find("#start").append(
    ...lessons.map((lesson, i) => new Option(lessons.length > 1 ? `Lesson ${i + 1}: ${titleOf(lesson)}` : "From the start", lesson)),
    ...(own ? [new Option("Your drill, from its start", own)] : []),
    ...(isLive ? clusters : []),
  );
  const visit = () => {
    const address = readAddress(lessons, !isLive);
    const text = address.text ?? (isLive ? own || newCluster(5) : lessons[0]);
    return playground.visit(text, address);
  };
  addEventListener("hashchange", () => void playground.enqueue(visit));
  await visit();
}

document.body.classList.toggle("recording", !isLive);
if (!isLive) document.title = "A recording · Troupe";
trackPresses();
bindButtons();
bindStatements();
bindKeys();
void playground.enqueue(start).then(() => (document.body.dataset.ready = "true"));
