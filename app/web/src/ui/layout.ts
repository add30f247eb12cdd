// The vertical layout of the canvas, in CSS pixels.

import { isNodeClient } from "../model/actor_paths";
import type { Fault } from "../model/faults";
import { DeliveryOutcome, type Arrow } from "../model/arrows";
import { Kind, actorIndex, type Row } from "../model/records";
import type { Trace } from "../model/trace";
import type { Scene } from "./timeline";

export const sizes = { fault: 13, client: 12, band: 16, collapsed: 18, output: 12, actor: 22, ownActors: 22, gap: 4 };
const maxExtra = 48;
/** Faults that do not fit in these rows are shown only as ticks. */
const maxFaultRows = 3;

export interface Lane {
  replica: number;
  top: number;
  /** The y coordinate below the role band. */
  body: number;
  bottom: number;
  expanded: boolean;
  /** The height of the output at the bottom; 0 unless a foreign replica printed something. */
  output: number;
  /** The height of the track of the user's own actors at the bottom; 0 if the trace has none. */
  ownActors: number;
}

export interface Layout {
  /** The first fault row has a tick per note. Intervals are in the rows below it. */
  faultsTop: number;
  faultRows: Map<Fault, number>;
  /** The track of the clients' own actors ends here, if there is one. */
  clientsTop: number;
  clients: string[];
  lanes: Lane[];
  height: number;
}

function layOut(trace: Trace, expanded: ReadonlySet<number>, extra = 0): Layout {
  const faultsTop = 2;
  const faultRows = assignRows(trace.faults.filter((s) => s.kind === "partition" || s.kind === "other"));
  const rows = 1 + Math.max(0, ...[...faultRows.values()].map((row) => row + 1));
  const ownActors = trace.actorPaths.tracks.length > 0 ? sizes.ownActors : 0;
  const clientsTop = faultsTop + rows * sizes.fault + 2 + ownActors;
  let y = clientsTop + trace.clients.length * sizes.client + 2 * sizes.gap;
  const lanes = trace.replicas.map((_, replica) => {
    const isExpanded = expanded.has(replica);
    const top = y;
    const body = top + sizes.band;
    const output = trace.isForeign && trace.output[replica].rows.length > 0 ? sizes.output : 0;
    const bottom = body + (isExpanded ? trace.actors.length * sizes.actor : sizes.collapsed + extra) + output + ownActors;
    y = bottom + sizes.gap;
    return { replica, top, body, bottom, expanded: isExpanded, output, ownActors };
  });
  return { faultsTop, faultRows, clientsTop, clients: trace.clients, lanes, height: y };
}

/** Distributes spare height among the collapsed lanes. It leaves room for the plots only if the lanes have enough. */
export function fitLayout(trace: Trace, expanded: ReadonlySet<number>, available: number, plotsHeight: number): Layout {
  const compact = layOut(trace, expanded);
  const collapsed = compact.lanes.filter((lane) => !lane.expanded).length;
  const height = available - plotsHeight >= compact.height + (collapsed * maxExtra) / 4 ? available - plotsHeight : available;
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
  return lane.expanded ? lane.body + (actor + 0.5) * sizes.actor : (lane.body + lane.bottom - lane.output - lane.ownActors) / 2;
}

/** @param replica  -1 for the clients */
export const ownActorsY = (layout: Layout, replica: number) => (replica < 0 ? layout.clientsTop : layout.lanes[replica].bottom) - sizes.ownActors / 2;

export const outputY = (lane: Lane) => lane.bottom - lane.output / 2;

/** The y coordinate of the arrows to and from a replica or client, or -1 if the name is unknown. */
export function endpointY(layout: Layout, trace: Trace, name: string): number {
  const replica = trace.replicas.indexOf(name);
  if (replica >= 0) return actorY(layout.lanes[replica], 0);
  const client = layout.clients.indexOf(trace.operations.rowNames.get(name) ?? name);
  return client >= 0 ? layout.clientsTop + (client + 0.5) * sizes.client : -1;
}

export interface Line {
  x1: number;
  y1: number;
  x2: number;
  y2: number;
}

/** A message that does not arrive ends just short of its receiver. */
export function lineOf({ layout, trace, x }: Scene, arrow: Arrow): Line | undefined {
  const [y1, end] = [endpointY(layout, trace, arrow.from), endpointY(layout, trace, arrow.to)];
  if (y1 < 0 || end < 0) return undefined;
  const shortfall = arrow.outcome === DeliveryOutcome.lost || arrow.outcome === DeliveryOutcome.inFlight ? 10 : 0;
  return { x1: x(arrow.sent), y1, x2: x(arrow.arrived), y2: end - Math.sign(end - y1) * shortfall };
}

/** Returns -1 if the record has no position on the canvas. */
export function rowY(scene: Scene, row: number): number {
  const { layout, trace } = scene;
  const record = trace.row(row);
  if (record.kind === Kind.network) return networkRecordY(scene, record);
  if (record.kind === Kind.actor) return ownActorsY(layout, record.replica);
  if (record.replica < 0) return layout.faultsTop + sizes.fault / 2;
  const lane = layout.lanes[record.replica];
  if (trace.isOutput(row)) return outputY(lane);
  return record.kind === Kind.note ? lane.top + sizes.band / 2 : actorY(lane, Math.max(0, actorIndex(record.to)));
}

/** A network record is positioned on the arrow of its message. */
function networkRecordY(scene: Scene, record: Row): number {
  // A node and its own actors share a lane, so a message between them has no arrow.
  if (scene.trace.actorPaths.tracks.length > 0 && [record.from, record.to].some(isNodeClient))
    return endpointY(scene.layout, scene.trace, isNodeClient(record.from) ? record.to : record.from);
  const arrow = scene.trace.arrows.findByRow(record.row);
  if (!arrow) return endpointY(scene.layout, scene.trace, record.to); // a drop at the end of another record's arrow
  const line = lineOf(scene, arrow);
  if (!line) return -1;
  const progress = (scene.x(record.begin) - line.x1) / (line.x2 - line.x1 || 1);
  return line.y1 + (line.y2 - line.y1) * Math.max(0, Math.min(1, progress));
}
