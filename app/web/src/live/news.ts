// What a server tells of its cluster, anew every second: app/server/status_history.cpp writes it.

import type { Band, Role } from "../model/states";

export interface Server {
  id: string;
  name: string;
  /** Of its port for other servers. */
  address: string;
  /** Where the one that tells hears it; empty: it is that one, or is not heard. */
  host: string;
  /** votes, learns, joins */
  role: string;
  /** It is the one that tells. */
  is_self: boolean;
  /** 0: no browser can look there. */
  http_port: number;
  applied: number;
  lag: number;
  clients: number;
  memory: number;
  round_trip_us: number;
  // The last seconds, the newest at the end:
  /** A letter each: L leads, F follows, N learns, x was not heard. */
  roles: string;
  commands: number[];
  median_us: number[];
  tail_us: number[];
}

export interface Happening {
  time: number;
  kind: "leader" | "member" | "warning";
  text: string;
}

export interface News {
  cluster: string;
  /** In milliseconds, since 1970. */
  time: number;
  /** How many seconds are told, once there are as many. */
  span: number;
  terms: number[];
  servers: Server[];
  events: Happening[];
}

const roles: Record<string, Role> = { L: "leader", F: "follower", N: "learner", x: "unknown" };

export const isHeard = (s: Server) => !s.roles.endsWith("x");
export const leads = (s: Server) => s.roles.endsWith("L");

/** In seconds, of which 0 is now. */
export function bandsOf(s: Server, terms: number[]): Band[] {
  const bands: Band[] = [];
  for (let ago = s.roles.length; ago > 0; --ago) {
    const role = roles[s.roles.at(-ago)!];
    const term = terms.at(-ago) ?? 0;
    const last = bands.at(-1);
    if (last && last.role === role && (last.term === term || role === "unknown")) last.to = 1 - ago;
    else bands.push({ role, term, from: -ago, to: 1 - ago });
  }
  return bands;
}

/** With nothing where there was nothing to tell, so that all servers have as many. */
export function padded(list: number[], span: number): (number | null)[] {
  return [...Array<null>(Math.max(0, span - list.length)).fill(null), ...list.slice(-span)];
}
