// The dashboard's entry point. Polls /live.json once per second and renders it.

import { find } from "../../../app/web/src/ui/dom";
import { onThemeChange } from "../../../app/web/src/ui/theme";
import { renderCapacity } from "./capacity";
import { renderEvents, renderHeader, renderNodes, showConnectionError } from "./panels";
import { renderShards } from "./shards";
import type { ClusterStatus } from "./status";
import { HistoryCharts } from "./history";

const second = 1000;
const requestTimeout = 4 * second;

const charts = new HistoryCharts();
let latest: ClusterStatus | undefined;
let lastResponseTime = Date.now();

function drawCharts(): void {
  if (latest && latest.servers.length > 0) charts.draw(latest);
}

function show(status: ClusterStatus): void {
  latest = status;
  renderHeader(status);
  find("main").hidden = status.servers.length === 0;
  renderShards(status);
  renderCapacity(status);
  renderNodes(status);
  renderEvents(status);
  drawCharts();
  document.body.dataset.ready = "true";
}

async function poll(): Promise<void> {
  try {
    // Use an absolute URL: fetch rejects a relative one if the page URL contains credentials.
    const response = await fetch(`${location.origin}/live.json`, { signal: AbortSignal.timeout(requestTimeout) });
    if (!response.ok) throw new Error(await response.text());
    show((await response.json()) as ClusterStatus);
    lastResponseTime = Date.now();
    delete document.body.dataset.stale;
    find("#failure").hidden = true;
  } catch {
    document.body.dataset.stale = "true";
    showConnectionError(latest, Math.round((Date.now() - lastResponseTime) / second));
  }
  setTimeout(() => void whenVisible(poll), second);
}

/** Suspends polling while the tab is hidden. */
function whenVisible(action: () => Promise<void>): void {
  if (!document.hidden) return void action();
  document.title = "Troupe"; // the tab must not show a verdict that nobody updates
  document.addEventListener("visibilitychange", () => whenVisible(action), { once: true });
}

onThemeChange(drawCharts);
new ResizeObserver(drawCharts).observe(find("#history"));
void poll();
