// Colours from the style sheet, and hatch patterns that convey the same information without colour.

import { isClient, Kind } from "../model/records";
import type { Trace } from "../model/trace";
import { find } from "./dom";

export interface Theme {
  foreground: string;
  muted: string;
  line: string;
  background: string;
  surface: string;
  accent: string;
  error: string;
  warn: string;
  client: string;
  election: string;
  replication: string;
  storage: string;
  value: string;
  leader: string;
  candidate: string;
  follower: string;
  shade: string;
  inactive: string;
  terms: string[];
}

const names = [
  "foreground", "muted", "line", "background", "surface", "accent", "error", "warn", "client", "election", "replication", "storage", "value",
  "leader", "candidate", "follower", "shade", "inactive",
] as const;

export function readTheme(): Theme {
  const style = getComputedStyle(document.documentElement);
  const value = (name: string) => style.getPropertyValue(`--${name}`).trim();
  const theme = Object.fromEntries(names.map((name) => [name, value(name)])) as unknown as Theme;
  theme.terms = [0, 1, 2, 3, 4, 5].map((i) => value(`term-${i}`));
  return theme;
}

const themeKey = "troupe-theme";

/** A browser may refuse a page its storage. The theme then lasts only until a reload. */
function withStorage(use: (storage: Storage) => void): void {
  try {
    use(localStorage);
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
  }
}

/** Applies the theme that the user has last chosen. */
export function restoreTheme(): void {
  withStorage((storage) => (document.documentElement.dataset.theme ||= storage.getItem(themeKey) ?? ""));
}

/** Restores the theme, and calls `changed` when it switches between light and dark. */
export function onThemeChange(changed: () => void): void {
  restoreTheme();
  const dark = matchMedia("(prefers-color-scheme: dark)");
  const root = document.documentElement;
  dark.addEventListener("change", changed);
  find("#theme").addEventListener("click", () => {
    const isDark = root.dataset.theme ? root.dataset.theme === "dark" : dark.matches;
    const next = (root.dataset.theme = isDark ? "light" : "dark");
    withStorage((storage) => storage.setItem(themeKey, next));
    changed();
  });
}

export function termColour(theme: Theme, term: number): string {
  return theme.terms[term % theme.terms.length];
}

/** Determines the colour and glyph of a message. */
export type Category = "election" | "replication" | "client" | "storage" | "timer" | "own" | "other";

const categories: Record<string, Category> = {
  pre_vote_request: "election", pre_vote_reply: "election", vote_request: "election", vote_reply: "election",
  timeout_now: "election", role_changed: "election", transfer_leadership: "election",
  append_request: "replication", append_accepted: "replication", append_rejected: "replication",
  commit_notice: "replication", snapshot_chunk: "replication", snapshot_reply: "replication", committed: "replication",
  proposal_outcomes: "replication", install_snapshot: "replication", propose: "replication",
  client_request: "client", send_reply: "client", client_requests: "client", read_requests: "client", reads_ready: "client",
  reads_rejected: "client", locate_leader: "client", leader_contact: "client",
  forward_request: "client", forward_rejected: "client", read_index_request: "client", read_index_response: "client",
  submitted: "client", local_reads: "client", apply_entries: "replication", health_tick: "timer",
  socket_events: "client", request_batch: "client", response_batch: "client",
  write: "storage", write_done: "storage", snapshot_taken: "storage", raft_tick: "timer", tick: "timer", flush: "timer",
};

/** These types take the category of the message that they wrap. */
const wrapperTypes = ["received", "outbound", "from_peer", "to_peers"];

export function categoryOf(trace: Trace, row: number): Category {
  const { kind, type, inner, from, to } = trace.row(row);
  if (kind === Kind.actor) return "own";
  if (kind === Kind.network && (isClient(from) || isClient(to))) return "client";
  // Foreign replicas choose their own names, but most take them from the paper.
  if (trace.isForeign) return /vote|elect/i.test(type) ? "election" : /append|heart|entr|commit|replic/i.test(type) ? "replication" : "other";
  const name = wrapperTypes.includes(type) ? inner : type;
  return Object.hasOwn(categories, name) ? categories[name] : "other";
}

export function categoryColour(theme: Theme, category: Category): string {
  if (category === "timer" || category === "other") return theme.muted;
  return category === "own" ? theme.value : theme[category];
}

const patterns = new Map<string, CanvasPattern>();

/** A diagonal hatch pattern, cross-hatched if `crossed` is set. */
export function hatch(ctx: CanvasRenderingContext2D, colour: string, crossed = false, gap = 6): CanvasPattern {
  const ratio = devicePixelRatio || 1;
  const key = `${colour} ${crossed} ${gap} ${ratio}`;
  const cached = patterns.get(key);
  if (cached) return cached;
  const tile = document.createElement("canvas");
  tile.width = tile.height = Math.round(gap * ratio);
  const t = tile.getContext("2d")!;
  t.strokeStyle = colour;
  t.lineWidth = ratio;
  const n = tile.width;
  t.beginPath();
  for (const shift of [-n, 0, n]) {
    t.moveTo(shift, n);
    t.lineTo(shift + n, 0);
    if (crossed) {
      t.moveTo(shift, 0);
      t.lineTo(shift + n, n);
    }
  }
  t.stroke();
  const pattern = ctx.createPattern(tile, "repeat")!;
  pattern.setTransform(new DOMMatrix().scale(1 / ratio));
  patterns.set(key, pattern);
  return pattern;
}
