// The page of a real cluster's trace must say what `stats` and `explain` say, and what has happened.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { compareWithEachFileMissing, now, seedsUpTo, type Incident } from "../../../app/web/test/agreement";
import { Cluster, sendCommand, type ServerProcess } from "./servers";

/** Several election timeouts. */
const traceSeconds = 6;

/** Each connection numbers its commands from the start, so the clients share all of their MIDs. */
async function writeAsClient(server: ServerProcess, client: string): Promise<void> {
  const socket = connect(server.port, "127.0.0.1");
  const replies = createInterface(socket)[Symbol.asyncIterator]();
  for (let n = 0; n < 3; ++n) {
    socket.write(`SET ${client}-${n} value\r\n`);
    assert.equal((await replies.next()).value, "+OK");
  }
  socket.destroy();
}

/** Returns once the trace has begun, which the refusal of a second one shows. */
async function beginTrace(leader: ServerProcess): Promise<void> {
  assert.match(await Promise.race([1, 2].map(() => sendCommand(leader, `TROUPE TRACE ${traceSeconds}`))), /already in progress/);
}

async function traceIncident(cluster: Cluster, kind: Incident["kind"], seed: number): Promise<Incident> {
  const [leader, ...followers] = cluster.servers;
  const heir = followers[seed % 2];
  await beginTrace(leader);
  await Promise.all([0, 1, 2, 3, 4].map((n) => writeAsClient(cluster.servers[(n + seed) % 3], `before-${n}`)));
  const began = now();
  if (kind === "handover") assert.match(await sendCommand(leader, `TROUPE TRANSFER-LEADER ${heir.name}`), /^\+OK/);
  else leader.process.kill(kind === "kill" ? "SIGKILL" : "SIGSTOP");
  if (kind === "kill") await once(leader.process, "exit");
  await Promise.all(followers.map((server) => writeAsClient(server, `after-${server.name}`)));
  const ended = now();
  leader.process.kill("SIGCONT");
  return { kind, leader: leader.name, began, ended };
}

test("the page of servers agrees with the tools on a leader's kill, pause and handover, with each file missing in turn", async (context) => {
  for (const seed of seedsUpTo(1)) {
    const record = async (kind: Incident["kind"]) => {
      const cluster = await Cluster.start();
      context.after(() => cluster.stop());
      const incident = await traceIncident(cluster, kind, seed);
      const files = await cluster.traceFiles();
      for (const { name } of cluster.servers) cluster.kill(name);
      return { incident, files };
    };
    // The comparisons block this thread, so they wait for all recordings.
    for (const { incident, files } of await Promise.all([record("kill"), record("pause"), record("handover")]))
      await context.test(`${incident.kind}, seed ${seed}`, () => compareWithEachFileMissing(files, incident, seed, "troupe-server-tools"));
  }
});
