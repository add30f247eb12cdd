// Renders the map of the hash slots and the table of shards.

import { formatBytes, formatCount } from "../../../app/web/src/format";
import { element, find } from "../../../app/web/src/ui/dom";
import { nodeColour } from "./history";
import { nodeLink } from "./panels";
import type { ClusterStatus, ShardStatus } from "./status";

const slotCount = 16384;

const countSlots = (shard: ShardStatus) => shard.slots.reduce((sum, { first, last }) => sum + last - first + 1, 0);
/** Shards keep their rows and colours while slots move. */
const labelOf = (shard: ShardStatus) => shard.nodes.map((node) => node.name).sort()[0] ?? shard.name;

function slotBars(shard: ShardStatus, colour: string): HTMLElement[] {
  return shard.slots.map(({ first, last }) => {
    const bar = element("span");
    bar.style.left = `${(100 * first) / slotCount}%`;
    bar.style.width = `${(100 * (last - first + 1)) / slotCount}%`;
    bar.style.background = colour;
    bar.title = `slots ${first} to ${last}: ${shard.name}`;
    return bar;
  });
}

function describeMoves({ outgoing, incoming }: ShardStatus): string {
  const moves = [
    outgoing && `slot ${outgoing.slot} to ${outgoing.shard} (${outgoing.phase})`,
    incoming && `slot ${incoming.slot} from ${incoming.shard} (${incoming.phase})`,
  ];
  return moves.filter(Boolean).join(", ") || "–";
}

function shardRow(shard: ShardStatus, colour: string, status: ClusterStatus): HTMLElement {
  const isOwn = shard.name === status.cluster;
  const self = status.servers.find((node) => node.is_self)?.name;
  const row = element("tr", !shard.is_reachable || shard.write_refusal ? "down" : "");
  const swatch = element("span", "swatch");
  swatch.style.background = colour;
  const header = element("th");
  header.scope = "row";
  header.append(swatch, shard.name);
  if (isOwn) header.append(element("small", "", " this shard"));
  const cell = (field: string, name: string, text: string) => {
    const container = element("td", "", text);
    container.dataset.field = field;
    if (name) container.dataset.name = name;
    return container;
  };
  const known = (value: number | undefined, format: (n: number) => string) => (value === undefined ? "–" : format(value));
  const state = cell("state", "", !shard.is_reachable ? "unreachable" : shard.write_refusal ? "refuses writes" : "ok");
  state.title = shard.write_refusal ?? "";
  const nodes = cell("nodes", "nodes", "");
  for (const node of shard.nodes) {
    const link = nodeLink({ ...node, is_self: isOwn && node.name === self });
    link.className = !shard.is_reachable ? "" : !node.is_online ? "offline" : node.is_leader ? "leader" : "";
    link.title = link.className;
    nodes.append(link, " ");
  }
  row.append(
    header,
    state,
    cell("slots", "slots", formatCount(countSlots(shard))),
    cell("keys", "keys", known(shard.keys, formatCount)),
    cell("memory", "memory", known(shard.memory, formatBytes) + (shard.maxmemory ? ` of ${formatBytes(shard.maxmemory)}` : "")),
    cell("moved", "moved out", known(shard.completed_moves, formatCount)),
    cell("moving", "moving", describeMoves(shard)),
    nodes,
  );
  return row;
}

export function renderShards(status: ClusterStatus): void {
  find("#shards").hidden = !status.shards;
  const shards = [...(status.shards ?? [])].sort((a, b) => labelOf(a).localeCompare(labelOf(b), "en", { numeric: true }));
  const colour = (i: number) => `var(${nodeColour(i)})`;
  const sum = (value: (shard: ShardStatus) => number | undefined) => shards.reduce((total, shard) => total + (value(shard) ?? 0), 0);
  const unassigned = slotCount - sum(countSlots);
  const keys = sum((shard) => shard.keys);
  const totals = `${formatCount(keys)} ${keys === 1 ? "key" : "keys"}, ${formatBytes(sum((shard) => shard.memory))}`;
  find("#shard-totals").textContent = unassigned > 0 ? `${totals}; unassigned slots: ${formatCount(unassigned)}` : totals;
  find("#slot-map").replaceChildren(...shards.flatMap((shard, i) => slotBars(shard, colour(i))));
  find("#shards tbody").replaceChildren(...shards.map((shard, i) => shardRow(shard, colour(i), status)));
}
