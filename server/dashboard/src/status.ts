// The schema of /live.json, which server/app/monitoring/status_history.cpp generates every second.

import type { Band, Role } from "../../../app/web/src/model/states";

export interface NodeStatus {
  id: string;
  name: string;
  /** The peer address. */
  address: string;
  /** Where clients reach the node, as in a URL. Empty if unknown. */
  host: string;
  /** "voter", "learner" or "joining" */
  role: string;
  /** Whether this is the reporting node. */
  is_self: boolean;
  /** 0 if HTTP is disabled. */
  http_port: number;
  applied: number;
  lag: number;
  clients: number;
  memory: number;
  round_trip_us: number;
  /** Such as "online", "reloading" or "halted"; see server/cluster/member_condition.hpp. */
  condition: string;
  disk: "ok" | "low" | "full" | "exhausted";
  /** In bytes; absent if unknown or unlimited. */
  disk_available?: number;
  // One sample per second, oldest first:
  /** One letter per sample: L leader, F follower, N learner, x unreachable, stalled or halted. */
  roles: string;
  commands: number[];
  median_us: number[];
  tail_us: number[];
}

export interface ClusterEvent {
  time: number;
  kind: "leader" | "member" | "warning" | "recovery";
  text: string;
}

export interface Problem {
  text: string;
  /** Whether some or all writes through the reporting node fail or hang because of it. */
  affects_writes: boolean;
}

/** What only the reporting node knows. Sizes are in bytes. */
export interface LocalStatus {
  keys: number;
  memory: number;
  /** 0 if unlimited. */
  maxmemory: number;
  resident_memory: number;
  /** With less than `reserve` available, the node is low on space. Absent without a data directory. */
  disk?: { total: number; available: number; reserve: number };
  /** Since the start, or since CONFIG RESETSTAT. */
  errors_by_code: Record<string, number>;
  // One sample per second, oldest first:
  errors: number[];
  /** 0 if there was no sync. */
  sync_median_us: number[];
  sync_tail_us: number[];
}

export interface SlotMove {
  slot: number;
  /** The name of the other shard. */
  shard: string;
  phase: string;
}

export interface ShardStatus {
  name: string;
  /** Whether its leader has reported recently. */
  is_reachable: boolean;
  /** Both ends are included. */
  slots: { first: number; last: number }[];
  nodes: { name: string; host: string; http_port: number; is_leader: boolean; is_online: boolean }[];
  // Absent until the shard has reported:
  keys?: number;
  memory?: number;
  maxmemory?: number;
  /** Empty if it accepts writes. */
  write_refusal?: string;
  completed_moves?: number;
  outgoing?: SlotMove;
  incoming?: SlotMove;
}

export interface ClusterStatus {
  cluster: string;
  /** The verdict of `troupe-admin status`. */
  health: "healthy" | "degraded" | "unavailable";
  problems: Problem[];
  local: LocalStatus;
  /** Unix time in milliseconds. */
  time: number;
  /** The maximum number of samples. */
  span: number;
  terms: number[];
  /** Empty until the node is a member and has loaded its data. */
  servers: NodeStatus[];
  events: ClusterEvent[];
  /** Absent unless the topology is sharded. */
  shards?: ShardStatus[];
}

const roles: Record<string, Role> = { L: "leader", F: "follower", N: "learner", x: "unknown" };

export const isReachable = (node: NodeStatus) => !node.roles.endsWith("x");
export const isLeader = (node: NodeStatus) => node.roles.endsWith("L");

/** Times are in seconds relative to now. */
export function bandsOf(node: NodeStatus, terms: number[]): Band[] {
  const bands: Band[] = [];
  for (let ago = node.roles.length; ago > 0; --ago) {
    const role = roles[node.roles.at(-ago)!];
    const term = terms.at(-ago) ?? 0;
    const last = bands.at(-1);
    if (last && last.role === role && (last.term === term || role === "unknown")) last.to = 1 - ago;
    else bands.push({ role, term, from: -ago, to: 1 - ago });
  }
  return bands;
}

/** Pads the front with nulls, so that all series have `span` samples. */
export function padded(list: number[], span: number): (number | null)[] {
  return [...Array<null>(Math.max(0, span - list.length)).fill(null), ...list.slice(-span)];
}
