// Checks the Grafana dashboard and the alert rules against a real Prometheus that scrapes a real cluster. It is not named
// *.test.ts, because the other tests do not need Prometheus.

import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { reservePorts } from "../../test/clients/ports.mjs";
import { Cluster, sendCommand } from "./servers";

interface Panel {
  title: string;
  targets?: { expr: string; legendFormat?: string }[];
  /** Those of a collapsed row. */
  panels?: Panel[];
}
interface Dashboard {
  templating: { list: { name: string; type: string; query: string; multi?: boolean }[] };
  panels: Panel[];
}
interface Sample {
  metric: Record<string, string>;
  value: [number, string];
}

const dashboard: Dashboard = JSON.parse(readFileSync("../../server/deploy/grafana/troupe.json", "utf8"));
const targets = dashboard.panels.flatMap((panel) => [panel, ...(panel.panels ?? [])]).flatMap(({ title, targets }) => (targets ?? []).map((target) => ({ title, ...target })));
const directory = mkdtempSync(join(tmpdir(), "troupe-prometheus-"));
let cluster: Cluster;
let shards: Cluster;
let prometheus: ChildProcess;
let address: string;
let load: NodeJS.Timeout;

async function api<T>(path: string, parameters: Record<string, string> = {}): Promise<T> {
  const reply = await (await fetch(`http://${address}/api/v1/${path}?${new URLSearchParams(parameters)}`)).json();
  assert.equal(reply.status, "success", `${JSON.stringify(parameters)}: ${reply.error}`);
  return reply.data;
}

/** Repeats the check until it passes, because samples take a few scrapes to arrive. */
async function eventually(check: () => Promise<void>): Promise<void> {
  for (const deadline = Date.now() + 60_000; ; await sleep(500)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** Replaces the variables as Grafana does, with all values of each selected. A query about shards gets a shard as its cluster. */
async function expand(expression: string): Promise<string> {
  const node = (expression.includes("troupe_shard_") ? shards : cluster).servers[0];
  const chosen = /raft_cluster:(\w+)/.exec(await sendCommand(node, "INFO raft"))![1];
  const values = new Map([["__rate_interval", "10s"]]);
  const substitute = (text: string) => text.replaceAll(/\$(\w+)/g, (_, name) => values.get(name) ?? assert.fail(`unknown variable $${name}`));
  for (const { name, query, multi } of dashboard.templating.list.filter((variable) => variable.type === "query")) {
    const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(query)!;
    const found = await api<string[]>(`label/${label}/values`, { "match[]": substitute(selector) });
    assert.ok(found.length > 0, `the variable $${name} has no value`);
    values.set(name, multi ? `(${found.join("|")})` : found.find((value) => value === chosen) ?? assert.fail(`$${name} lacks ${chosen}`));
  }
  return substitute(expression);
}

const evaluate = async (expression: string) => (await api<{ result: Sample[] }>("query", { query: await expand(expression) })).result;
const valueOf = async (title: string) => Number((await evaluate(targets.find((target) => target.title === title)!.expr))[0]?.value[1]);

async function alertRules() {
  type Rule = { name: string; query: string; health: string; alerts: { labels: Record<string, string> }[] };
  return (await api<{ groups: { rules: Rule[] }[] }>("rules")).groups.flatMap((group) => group.rules);
}

before(async () => {
  cluster = await Cluster.start({ hasCertificates: true }); // their expiry is a metric
  shards = await Cluster.startShards();
  await shards.moveSlot(0);
  const job = (job_name: string, { servers }: Cluster) => ({ job_name, static_configs: [{ targets: servers.map((server) => new URL(server.url).host) }] });
  address = `127.0.0.1:${(await reservePorts(1))[0]}`;
  const config = {
    global: { scrape_interval: "1s", evaluation_interval: "1s" },
    rule_files: [resolve("../../server/deploy/prometheus/alerts.yaml")],
    scrape_configs: [job("troupe", cluster), job("troupe-shards", shards)],
  };
  writeFileSync(join(directory, "config.yaml"), JSON.stringify(config));
  const options = [`--config.file=${directory}/config.yaml`, `--storage.tsdb.path=${directory}/data`, `--web.listen-address=${address}`, "--log.level=error"];
  prometheus = spawn("prometheus", options, { stdio: "inherit" });
  load = setInterval(() => cluster.servers.forEach((server) => void sendCommand(server, "INCR n")), 100);
  await eventually(async () => assert.equal(await valueOf("Nodes up"), 3));
});
after(() => {
  clearInterval(load);
  prometheus?.kill("SIGKILL");
  cluster?.stop();
  shards?.stop();
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
});

test("every query of the dashboard returns numbers, with the labels that its legend uses", () =>
  eventually(async () => {
    for (const { title, expr, legendFormat = "" } of targets) {
      const samples = await evaluate(expr);
      assert.ok(samples.length > 0, `${title}: no result for ${expr}`);
      for (const { metric, value } of samples) {
        assert.ok(Number.isFinite(Number(value[1])), `${title}: ${value[1]} for ${expr}`);
        for (const [, label] of legendFormat.matchAll(/{{(\w+)}}/g)) assert.ok(label in metric, `${title}: no label ${label}`);
      }
    }
  }));

test("the dashboard and the alert rules name only metrics that the nodes have", async () => {
  const known = await api<string[]>("label/__name__/values");
  const rules = await alertRules();
  assert.ok(rules.length > 0);
  const expressions = [...targets.map((target) => target.expr), ...rules.map((rule) => rule.query)];
  assert.deepEqual(expressions.join().match(/troupe_\w+/g)!.filter((name) => !known.includes(name)), []);
  await eventually(async () => assert.deepEqual((await alertRules()).filter((rule) => rule.health !== "ok"), []));
});

test("the dashboard and an alert follow failing writes", async () => {
  const state = async () => {
    const { alerts } = (await alertRules()).find((rule) => rule.name === "TroupeWritesFailing")!;
    return [await valueOf("Health"), await valueOf("Writes"), alerts.map((alert) => alert.labels.reason)];
  };
  await eventually(async () => assert.deepEqual(await state(), [0, 0, []]));
  await sendCommand(cluster.servers[0], "CONFIG SET maxmemory 1");
  await eventually(async () => assert.deepEqual(await state(), [1, 1, ["maxmemory"]]));
  await sendCommand(cluster.servers[0], "CONFIG SET maxmemory 0");
  await eventually(async () => assert.deepEqual(await state(), [0, 0, []]));
});
