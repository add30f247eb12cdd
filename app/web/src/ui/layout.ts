// The vertical layout of the canvas, in CSS pixels.

import type { Fault } from "../model/faults";
import { pathFraction } from "../model/arrows";
import { Kind, actorIndex, actors, type Row } from "../model/records";
import type { Trace } from "../model/trace";

export const sizes = { fault: 13, client: 14, band: 20, collapsed: 28, actor: 24, gap: 10 };
const maxExtra = 36;
/** Faults that do not fit in these rows are shown only as ticks. */
const maxFaultRows = 6;

export interface Lane {
  replica: number;
  top: number;
  /** The y coordinate below the role band. */
  body: number;
  bottom: number;
  expanded: boolean;
}

export interface Layout {
  /** The first fault row has a tick per note. Intervals are in the rows below it. */
  faultsTop: number;
  faultRows: Map<Fault, number>;
  clientsTop: number;
  clients: string[];
  lanes: Lane[];
  height: number;
}

function layOut(trace: Trace, expanded: ReadonlySet<number>, extra = 0): Layout {
  const faultsTop = 4;
  const faultRows = assignRows(trace.faults.filter((s) => s.kind === "partition" || s.kind === "other"));
  const rows = 1 + Math.max(0, ...[...faultRows.values()].map((row) => row + 1));
  const clientsTop = faultsTop + rows * sizes.fault + 4;
  let y = clientsTop + trace.clients.length * sizes.client + sizes.gap;
  const lanes = trace.replicas.map((_, replica) => {
    const isExpanded = expanded.has(replica);
    const top = y;
    const body = top + sizes.band;
    const bottom = body + (isExpanded ? actors.length * sizes.actor : sizes.collapsed + extra);
    y = bottom + sizes.gap;
    return { replica, top, body, bottom, expanded: isExpanded };
  });
  return { faultsTop, faultRows, clientsTop, clients: trace.clients, lanes, height: y };
}

/** Distributes spare height among the collapsed lanes. */
export function fitLayout(trace: Trace, expanded: ReadonlySet<number>, height: number): Layout {
  const compact = layOut(trace, expanded);
  const collapsed = compact.lanes.filter((lane) => !lane.expanded).length;
  const extra = Math.floor((height - compact.height) / Math.max(1, collapsed));
  return extra > 0 ? layOut(trace, expanded, Math.min(extra, maxExtra)) : compact;
}

/** Assigns each fault to the first row in which it overlaps no other. */
function assignRows(faults: Fault[]): Map<Fault, number> {
  const ends: number[] = [];
  const rows = new Map<Fault, number>();
  for (const s of faults) {
    let row = ends.findIndex((end) => end <= s.from);
    if (row < 0) row = ends.length;
    if (row >= maxFaultRows) continue;
    ends[row] = s.to;
    rows.set(s, row);
  }
  return rows;
}

/** In a collapsed lane, all actors share one y coordinate. */
export function actorY(lane: Lane, actor: number): number {
  return lane.expanded ? lane.body + (actor + 0.5) * sizes.actor : (lane.body + lane.bottom) / 2;
}

/** The y coordinate of the arrows to and from a replica or client, or -1 if the name is unknown. */
export function endpointY(layout: Layout, trace: Trace, name: string): number {
  const replica = trace.replicas.indexOf(name);
  if (replica >= 0) return actorY(layout.lanes[replica], 0);
  const client = layout.clients.indexOf(name);
  return client >= 0 ? layout.clientsTop + (client + 0.5) * sizes.client : -1;
}

/** Returns -1 if the record has no position on the canvas. */
export function rowY(layout: Layout, trace: Trace, row: number): number {
  const record = trace.row(row);
  if (record.kind === Kind.network) return networkRecordY(layout, trace, row, record);
  if (record.replica < 0) return layout.faultsTop + sizes.fault / 2;
  const lane = layout.lanes[record.replica];
  return record.kind === Kind.note ? lane.top + sizes.band / 2 : actorY(lane, Math.max(0, actorIndex(record.to)));
}

/** A network record is positioned on the arrow of its message. */
function networkRecordY(layout: Layout, trace: Trace, row: number, record: Row): number {
  const arrow = trace.arrows.findByRow(row);
  if (!arrow) return endpointY(layout, trace, record.to); // a drop at the end of another record's arrow
  const [from, to] = [endpointY(layout, trace, arrow.from), endpointY(layout, trace, arrow.to)];
  if (from < 0 || to < 0) return -1;
  const progress = (record.begin - arrow.sent) / (arrow.arrived - arrow.sent || 1);
  return from + (to - from) * pathFraction(arrow.outcome) * Math.max(0, Math.min(1, progress));
}
