// Renders the header, the node table and the event list.

import { formatBytes, formatCount, formatRoughDuration } from "../format";
import { element, find } from "../ui/dom";
import { nodeColour } from "./history";
import { isReachable, isLeader, type ClusterStatus, type NodeStatus } from "./status";

export function renderHeader(status: ClusterStatus): void {
  const self = status.servers.find((node) => node.is_self);
  const unreachable = status.servers.filter((node) => !isReachable(node)).map((node) => node.name);
  const leader = status.servers.find(isLeader);
  const container = find("#verdict");
  const total = status.servers.length;
  if (!leader) [container.dataset.state, container.textContent] = ["error", "✕ no leader: writes are blocked"];
  else if (unreachable.length > 0) [container.dataset.state, container.textContent] = ["warning", `! ${unreachable.join(", ")} ${unreachable.length > 1 ? "are" : "is"} unreachable; ${leader.name} is leader`];
  else [container.dataset.state, container.textContent] = ["ok", `✓ ${leader.name} is leader${total > 1 ? `, all ${total} nodes are reachable` : ", single-node cluster"}`];
  find("#summary").textContent = `reported by ${self?.name ?? "this node"} · term ${status.terms.at(-1) ?? "?"}`;
  document.title = `${leader ? "" : "✕ "}${self?.name ?? "Troupe"} · Troupe`;
}

/** The URL of a peer's dashboard, if known. */
function dashboardUrl(node: NodeStatus): string | undefined {
  if (node.http_port === 0 || node.is_self || node.host === "") return undefined;
  const isLoopback = /^(127\.0\.0\.1|\[::1\])$/.test(node.host);
  return `${location.protocol}//${isLoopback ? location.hostname : node.host}:${node.http_port}/`;
}

function nodeLink(node: NodeStatus): HTMLElement {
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
    row.append(
      header,
      cell("role", "", reachable ? (isLeader(node) ? "leader" : node.role) : "unreachable"),
      cell("commands", "requests/s", ifReachable(formatCount(last(node.commands)))),
      cell("p50", "p50", ifReachable(time(last(node.median_us)))),
      cell("p99", "p99", ifReachable(time(last(node.tail_us)))),
      cell("applied", "applied", formatCount(node.applied)),
      cell("lag", "lag", ifReachable(formatCount(node.lag))),
      cell("clients", "clients", ifReachable(formatCount(node.clients))),
      cell("memory", "memory", ifReachable(formatBytes(node.memory))),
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
  const self = latest?.servers.find((node) => node.is_self)?.name ?? "This node";
  container.replaceChildren(`${self} has not responded for ${seconds} s. `);
  const peers = (latest?.servers ?? []).filter((node) => isReachable(node) && dashboardUrl(node));
  peers.forEach((node, i) => container.append(i === 0 ? "Try " : " or ", nodeLink(node)));
  container.hidden = false;
}
