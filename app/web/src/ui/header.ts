// The page header: run summary, verdict and replay command.

import { abbreviate, formatCount, formatDuration } from "../format";
import type { Trace } from "../model/trace";
import { element, find } from "./dom";

export function renderHeader(trace: Trace, jumpToViolation: () => void): void {
  const { header } = trace;
  const file = header.files.find((f) => f.scenario) ?? header.files[0];
  const name = file?.scenario || header.files.map((f) => trace.nameOf(f.replica)).sort().join(", ") || "trace";
  // A real node names its cluster as the scenario, and has no seed.
  const hasSeed = Boolean(file?.scenario) && (file.mode === "virtual" || file.seed !== "0" || file.replica === "");
  document.title = `${header.verdict.state === "violation" ? "✕ " : ""}${name}${hasSeed ? `, seed ${file.seed}` : ""} · Troupe`;
  find("#name").textContent = name;
  find("#summary").textContent = [
    `${trace.replicas.length} ${trace.replicas.length === 1 ? "replica" : "replicas"}`,
    ...(hasSeed ? [`seed ${file.seed}`] : []),
    file?.mode === "virtual" ? "virtual time" : "real time",
    formatDuration(trace.last - trace.first),
    `${formatCount(trace.count)} events`,
  ].join(" · ");
  // The arguments of one process replay nothing.
  const command = hasSeed || file?.mode === "virtual" ? file.command : "";
  find("#command").textContent = find("#command").title = command;
  find("#replay").hidden = command === "";
  find("#copy").addEventListener("click", () => void copy(command, find("#copy")));
  showVerdict(trace, jumpToViolation);
  find("#trace-warning").hidden = header.warnings.length === 0;
  find("#trace-warning").append(...header.warnings.map((text) => element("li", "", text)));
}

function showVerdict(trace: Trace, jumpToViolation: () => void): void {
  const { state } = trace.header.verdict;
  const summary = trace.withNames(trace.header.verdict.summary);
  const container = find("#verdict");
  container.dataset.state = state;
  if (state !== "violation") {
    container.title = summary;
    container.append(element("span", "", `${state === "ok" ? "✓" : "?"} ${summary}`));
    return;
  }
  const button = element("button", "", `✕ ${summary.startsWith("broken rule") ? "" : "Failed: "}${summary.replace(/\b[0-9A-F]{32}\b/g, (random) => abbreviate(random))}`);
  button.title = `${summary}\n\nGo to the failure (v)`;
  button.addEventListener("click", jumpToViolation);
  container.append(button);
}

/** Falls back to execCommand, because the Clipboard API may be unavailable for file URLs. */
export async function copy(text: string, button: HTMLElement): Promise<void> {
  const before = button.textContent;
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    const field = element("textarea");
    field.value = text;
    document.body.append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
  }
  button.textContent = "copied";
  button.dataset.copied = text;
  setTimeout(() => (button.textContent = before), 1200);
}
