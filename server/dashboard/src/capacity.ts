// Renders the tiles for keys, memory, disk, sync time and errors of the reporting node.

import { formatBytes, formatCount, formatRoughDuration } from "../../../app/web/src/format";
import { element, find } from "../../../app/web/src/ui/dom";
import type { ClusterStatus, LocalStatus } from "./status";

type State = "ok" | "warning" | "error";

interface Tile {
  id: string;
  title: string;
  value: string;
  detail: string;
  state?: State;
  /** How much of the limit is used; 1 is all of it. */
  fill?: number;
}

/** In seconds. */
const recent = 60;
// These match the alert rules.
const almostFull = 0.9;
const slowSync_us = 250_000;

const stateOf = (fill: number): State => (fill > 1 ? "error" : fill > almostFull ? "warning" : "ok");

function memoryTile({ memory, maxmemory, resident_memory }: LocalStatus): Tile {
  const tile = { id: "memory", title: "Memory", value: formatBytes(memory) };
  const process = `the process uses ${formatBytes(resident_memory)}`;
  if (maxmemory === 0) return { ...tile, detail: `no maxmemory; ${process}` };
  const fill = memory / maxmemory;
  return { ...tile, value: `${tile.value} of ${formatBytes(maxmemory)}`, detail: process, fill, state: stateOf(fill) };
}

/** The limit is the point at which the node is low on space, not the size of the disk. */
function diskTile({ disk }: LocalStatus): Tile {
  const tile = { id: "disk", title: "Disk" };
  if (!disk) return { ...tile, value: "–", detail: "no disk limit applies" };
  const fill = Math.max(0, disk.total - disk.available) / Math.max(1, disk.total - disk.reserve);
  const value = `${formatBytes(disk.available)} free`;
  return { ...tile, value, detail: `of ${formatBytes(disk.total)}; writes need ${formatBytes(disk.reserve)}`, fill, state: disk.available < disk.reserve ? "error" : stateOf(fill) };
}

function syncTile(local: LocalStatus): Tile {
  const tile = { id: "sync", title: "Disk sync" };
  const medians = local.sync_median_us.slice(-recent).filter((us) => us > 0).sort((a, b) => a - b);
  if (medians.length === 0) return { ...tile, value: "–", detail: "none in the last minute" };
  const worst = Math.max(...local.sync_tail_us.slice(-recent));
  const value = formatRoughDuration(medians[medians.length >> 1] * 1000);
  return { ...tile, value, detail: `worst p99 in a minute: ${formatRoughDuration(worst * 1000)}`, state: worst > slowSync_us ? "warning" : "ok" };
}

function errorTile(local: LocalStatus): Tile {
  const count = local.errors.slice(-recent).reduce((sum, n) => sum + n, 0);
  const codes = Object.entries(local.errors_by_code).filter(([, n]) => n > 0).sort((a, b) => b[1] - a[1]).slice(0, 3);
  const detail = codes.length > 0 ? `in total: ${codes.map(([code, n]) => `${code} ${formatCount(n)}`).join(", ")}` : "none in total";
  return { id: "errors", title: "Errors in the last minute", value: formatCount(count), detail, state: count > 0 ? "warning" : "ok" };
}

export function renderCapacity({ local, shards }: ClusterStatus): void {
  const keys: Tile = { id: "keys", title: "Keys", value: formatCount(local.keys), detail: shards ? "in this shard" : "in all databases" };
  const tiles = [keys, memoryTile(local), diskTile(local), syncTile(local), errorTile(local)].map((tile) => {
    const container = element("div", "tile");
    container.dataset.tile = tile.id;
    container.dataset.state = tile.state ?? "ok";
    container.append(element("h2", "", tile.title), element("p", "value", tile.value), element("p", "hint", tile.detail));
    if (tile.fill === undefined) return container;
    const bar = element("span");
    bar.style.width = `${100 * Math.min(1, tile.fill)}%`;
    container.appendChild(element("div", "meter")).append(bar);
    return container;
  });
  find("#capacity").replaceChildren(...tiles);
}
