// The parts of the Cluster view that come from one member's metrics.

import {metricsOf} from "./api.js";
import {FSYNC, fsyncLevel} from "./faults.js";
import {$, formatCount, formatDuration, formatRate, latencyCells, setRows, setText, show} from "./format.js";
import {observe} from "./health.js";
import {MetricHistory, labelOf, labelsOf} from "./metrics.js";
import {nameOfHex} from "./names.js";
import {detectAuth, refreshing} from "./session.js";
import {BACKUP_STALE_SECONDS, FAULT_CODES} from "./thresholds.js";
import {isProxy, poll} from "./views.js";

export const METRICS_MS = 2000;
const cluster = new MetricHistory();
const lines = {calls: [], failed: []};

export function callRates(history) {
  const all = history.rate("grpc_server_handled_total", {}, 2);
  const failed = FAULT_CODES.reduce((sum, grpc_code) => sum + history.rate("grpc_server_handled_total", {grpc_code}, 2), 0);
  return {all, failed: all === null ? null : failed};
}

function drawLine(id, values, value) {
  if (value === null) return;
  values.push(value);
  if (values.length > 60) values.shift();
  const most = Math.max(...values, 1);
  const points = values.map((each, at) => `${(at * 120) / Math.max(values.length - 1, 1)},${23 - (each / most) * 22}`).join(" ");
  const line = $(id).firstElementChild ?? $(id).appendChild(document.createElementNS("http://www.w3.org/2000/svg", "polyline"));
  line.setAttribute("points", points);
}

// The page comes with its server's release, but may stay open across an upgrade.
export function showRelease(metrics) {
  const release = labelOf(metrics.latest, "gatehouse_build_info", "version");
  if (release) show("release", release);
}

async function askMetrics() {
  let families;
  try {
    families = await metricsOf("/metrics");
    cluster.add(performance.now(), families);
  } finally {
    detectAuth(families && cluster);
  }
  if (!isProxy) showRelease(cluster);
  const id = labelOf(cluster.latest, "etcd_server_id", "server_id");
  for (const each of document.querySelectorAll(".source")) setText(each, id ? `on member ${nameOfHex(id)}` : "");
  const {all, failed} = callRates(cluster);
  show("calls", formatRate(all));
  show("failed", formatRate(failed));
  drawLine("calls-line", lines.calls, all);
  drawLine("failed-line", lines.failed, failed);
  show("rest", cluster.latest.has("gatehouse_build_info") ? formatRate(cluster.rate("gatehouse_rest_requests_total", {}, 2)) : "not reported");
  show("pending", formatCount(cluster.value("etcd_server_proposals_pending")));
  show("key-count", formatCount(cluster.value("etcd_debugging_mvcc_keys_total")));
  show("watchers", formatCount(cluster.value("etcd_debugging_mvcc_watcher_total")));
  show("streams", formatCount(cluster.value("etcd_debugging_mvcc_watch_stream_total")));
  show("events-rate", formatRate(cluster.rate("etcd_debugging_mvcc_events_total", {}, 2)));
  show("slow", formatCount(cluster.value("etcd_debugging_mvcc_slow_watcher_total")));
  showBackup();
  showMethods();
  showLatencies();
  return cluster;
}

function showMethods() {
  const methods = new Map();
  for (const {labels} of cluster.latest.get("grpc_server_started_total") ?? []) methods.set(labels.grpc_service + "/" + labels.grpc_method, labels);
  const busy = [...methods].map(([key, {grpc_service, grpc_method}]) => {
    const wanted = {grpc_service, grpc_method};
    return {key, wanted, rate: cluster.rate("grpc_server_started_total", wanted) ?? 0};
  }).filter((each) => each.rate > 0).sort((a, b) => b.rate - a.rate).slice(0, 6);
  setRows($("methods"), busy.map(({key, wanted, rate}) => ({key, cells: [
    key, {text: formatRate(rate), className: "n"}, ...latencyCells(cluster, "grpc_server_handling_seconds", wanted)]})));
}

function showLatencies() {
  const row = (key, metric, wanted, level) => ({key, cells: [
    key, {text: formatRate(cluster.rate(metric + "_count", wanted)), className: "n"}, ...latencyCells(cluster, metric, wanted, level)]});
  const peer = "etcd_network_peer_round_trip_time_seconds";
  setRows($("latencies"), [
    row("WAL fsync", FSYNC, {}, fsyncLevel(cluster)),
    row("Backend commit", "etcd_disk_backend_commit_duration_seconds", {}),
    ...labelsOf(cluster.latest, peer + "_count", "To").map((To) => row(`Round trip to ${nameOfHex(To)}`, peer, {To})),
  ]);
}

function showBackup() {
  if (!cluster.latest.has("gatehouse_backup_enabled")) return show("backup", "not reported", "soft");
  if (!cluster.value("gatehouse_backup_enabled")) return show("backup", "not enabled", "soft");
  const age = cluster.value("gatehouse_backup_age_seconds");
  const exists = cluster.value("gatehouse_backup_revision") > 0;
  show("backup", exists ? `${formatDuration(age)} ago` : "none yet", age > BACKUP_STALE_SECONDS ? "bad" : exists ? "good" : "warn");
}

export function startTraffic() {
  // In every view, for the banners.
  poll(null, METRICS_MS, refreshing("metrics-note", "the metrics", ".from-metrics", async () => {
    await observe("metrics", askMetrics);
  }));
}
