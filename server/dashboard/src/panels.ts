// Renders the header, the node table and the event list.

import { formatBytes, formatCount, formatRoughDuration } from "../../../app/web/src/format";
import { element, find } from "../../../app/web/src/ui/dom";
import { nodeColour } from "./history";
import { isReachable, isLeader, type ClusterStatus, type NodeStatus } from "./status";

const marks = { ok: "✓", warning: "!", error: "✕" };

function showVerdict(state: keyof typeof marks, text: string, name: string | undefined): void {
  const container = find("#verdict");
  container.dataset.state = state;
  const verdict = `${marks[state]} ${text}`;
  if (container.textContent !== verdict) container.textContent = verdict; // a screen reader announces each change
  document.title = `${state === "ok" ? "" : `${marks[state]} `}${name ? `${name} · ` : ""}Troupe`;
}

/** The node decides on the health. The page adds no rule of its own, so that it agrees with `status` and the alerts. */
export function renderHeader(status: ClusterStatus): void {
  const self = status.servers.find((node) => node.is_self)?.name;
  const leader = status.servers.find(isLeader)?.name;
  const total = status.servers.length;
  const [cause, ...others] = status.problems;
  if (status.health === "unavailable") showVerdict("error", "unavailable", self);
  else if (status.problems.some((problem) => problem.affects_writes)) showVerdict("error", "degraded: writes fail", self);
  else if (status.health === "degraded") showVerdict("warning", `degraded: ${cause.text}${others.length > 0 ? `, and ${others.length} more` : ""}`, self);
  else showVerdict("ok", `${leader} is leader, ${total > 1 ? `all ${total} nodes are reachable` : status.shards ? "single-node shard" : "single-node cluster"}`, self);
  find("#summary").textContent = self ? `reported by ${self} · term ${status.terms.at(-1)}` : "";
  find("#problems").replaceChildren(...status.problems.map((problem) => element("li", problem.affects_writes ? "error" : "warning", problem.text)));
}

type LinkedNode = Pick<NodeStatus, "name" | "host" | "http_port" | "is_self">;

/** The URL of a peer's dashboard, if known. */
function dashboardUrl(node: LinkedNode): string | undefined {
  if (node.http_port === 0 || node.is_self || node.host === "") return undefined;
  const isLoopback = /^(127\.0\.0\.1|\[::1\])$/.test(node.host);
  return `${location.protocol}//${isLoopback ? location.hostname : node.host}:${node.http_port}/`;
}

export function nodeLink(node: LinkedNode): HTMLElement {
  const page = dashboardUrl(node);
  const name = element(page ? "a" : "span", "", node.name);
  if (page) (name as HTMLAnchorElement).href = page;
  return name;
}

export function renderNodes(status: ClusterStatus): void {
  const last = (list: number[]) => list.at(-1) ?? 0;
  const time = (us: number) => (us > 0 ? formatRoughDuration(us * 1000) : "–");
  const rows = status.servers.map((node, i) => {
    const reachable = isReachable(node);
    const row = element("tr", isLeader(node) ? "leader" : reachable ? "" : "down");
    const header = element("th");
    const swatch = element("span", "swatch");
    swatch.style.background = `var(${nodeColour(i)})`;
    header.append(swatch, nodeLink(node));
    header.scope = "row";
    header.title = node.address;
    const cell = (field: string, name: string, text: string) => {
      const container = element("td", "", text);
      container.dataset.field = field;
      if (name) container.dataset.name = name;
      return container;
    };
    const ifReachable = (text: string) => (reachable ? text : "–");
    const disk = cell("disk", "disk free", ifReachable(node.disk_available === undefined ? "–" : formatBytes(node.disk_available)));
    disk.classList.toggle("low", node.disk !== "ok");
    row.append(
      header,
      cell("role", "", node.condition !== "online" ? node.condition : isLeader(node) ? "leader" : node.role),
      cell("commands", "requests/s", ifReachable(formatCount(last(node.commands)))),
      cell("p50", "p50", ifReachable(time(last(node.median_us)))),
      cell("p99", "p99", ifReachable(time(last(node.tail_us)))),
      cell("applied", "applied", formatCount(node.applied)),
      cell("lag", "lag", ifReachable(formatCount(node.lag))),
      cell("clients", "clients", ifReachable(formatCount(node.clients))),
      cell("memory", "memory", ifReachable(formatBytes(node.memory))),
      disk,
      cell("round_trip", "round trip", ifReachable(time(node.round_trip_us))),
    );
    return row;
  });
  find("#nodes tbody").replaceChildren(...rows);
}

export function renderEvents(status: ClusterStatus): void {
  const rows = status.events.map((e) => {
    const row = element("li");
    const at = new Date(e.time);
    const time = element("time", "", at.toTimeString().slice(0, 8));
    time.dateTime = at.toISOString();
    time.title = at.toLocaleString();
    row.dataset.kind = e.kind;
    row.append(time, element("span", "", e.text));
    return row;
  });
  find("#events ol").replaceChildren(...rows);
}

/** Reports a failed poll and links to the dashboards of the peers. */
export function showConnectionError(latest: ClusterStatus | undefined, seconds: number): void {
  const container = find("#failure");
  const self = latest?.servers.find((node) => node.is_self)?.name;
  showVerdict("error", "no response", self);
  find("#problems").replaceChildren();
  container.replaceChildren(`${self ?? "This node"} has not responded for ${seconds} s. `);
  const peers = (latest?.servers ?? []).filter((node) => isReachable(node) && dashboardUrl(node));
  peers.forEach((node, i) => container.append(i === 0 ? "Try " : " or ", nodeLink(node)));
  container.hidden = false;
}
