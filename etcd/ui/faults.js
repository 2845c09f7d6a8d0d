// The banners for faults that one process reports in its gauges.

import {formatBytes, formatPercent, formatSeconds} from "./format.js";
import {nameOfHex} from "./names.js";
import {DISK_LOW_MAX_BYTES, DISK_LOW_MIN_BYTES, DISK_LOW_SHARE, FSYNC_CRITICAL_SECONDS, FSYNC_WARNING_SECONDS} from "./thresholds.js";
import {EXPIRY_CRITICAL_SECONDS, EXPIRY_WARNING_SECONDS, QUOTA_CRITICAL_SHARE, QUOTA_WARNING_SHARE} from "./thresholds.js";
import {CLIENT_MEMORY_SHARE, DESCRIPTORS_SHARE} from "./thresholds.js";

export const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
const MIN_FSYNCS = 20;  // the p99 of fewer is that of a single slow one
const BANNER_NAMES_SHOWN = 5;

export const banner = (level, title, text) => ({level, title, text});

// The distinct values of `label` among the samples for which test(value, labels) holds, as one string.
function listWhere(metrics, name, label, test, format = String) {
  const found = (metrics.latest.get(name) ?? []).filter(({value, labels}) => test(value, labels));
  return [...new Set(found.map(({labels}) => format(labels[label] || '""')))].sort().join(", ");
}

const isZero = (value) => value === 0;
const exceedsShare = (metrics, used, share, limit) => metrics.value(limit) > 0 && metrics.value(used) > share * metrics.value(limit);

function* processFaults(metrics, who) {
  const now = Date.now() / 1000;
  const expiry = (test) => listWhere(metrics, "gatehouse_tls_expiry_timestamp_seconds", "file", (at, {kind}) => test(at - now, kind === "crl"));
  for (const [level, title, files] of [
    ["bad", "Certificate expired", expiry((left, isCrl) => !isCrl && left < 0)],
    ["bad", "Certificate expiring within a day", expiry((left, isCrl) => !isCrl && left >= 0 && left < EXPIRY_CRITICAL_SECONDS)],
    ["warn", "Certificate expiring", expiry((left, isCrl) => !isCrl && left >= EXPIRY_CRITICAL_SECONDS && left < EXPIRY_WARNING_SECONDS)],
    ["warn", "CRL overdue", expiry((left, isCrl) => isCrl && left < 0)],
    ["bad", "TLS reload failed", listWhere(metrics, "gatehouse_tls_last_reload_successful", "file", isZero)],
  ]) {
    if (files) yield banner(level, `${title} on ${who}`, `Replace ${files}.`);
  }
  if (exceedsShare(metrics, "gatehouse_client_memory_bytes", CLIENT_MEMORY_SHARE, "gatehouse_client_memory_max_bytes")) {
    yield banner("warn", `Client memory high on ${who}`, "Look for slow clients and large responses.");
  }
  if (exceedsShare(metrics, "process_open_fds", DESCRIPTORS_SHARE, "process_max_fds")) {
    yield banner("warn", `Descriptors low on ${who}`, "Find the clients with the most connections, or raise LimitNOFILE=.");
  }
}

const memberOf = (metrics) => `member ${listWhere(metrics, "etcd_server_id", "server_id", Boolean, nameOfHex)}`.trim();

export function* peerFaults(metrics) {
  if (!metrics) return;
  const lost = listWhere(metrics, "etcd_network_known_peers", "Remote",
                         (known, ends) => known && ends.Remote !== ends.Local && !metrics.value("etcd_network_active_peers", ends), nameOfHex);
  if (lost) yield banner("warn", "Members are unreachable", `There is no connection from ${memberOf(metrics)} to ${lost}.`);
}

// "bad", "warn", or empty if the disk is fast enough.
export function fsyncLevel(metrics) {
  const p99 = metrics.increase(`${FSYNC}_count`) >= MIN_FSYNCS ? metrics.quantile(0.99, FSYNC) : 0;
  return p99 > FSYNC_CRITICAL_SECONDS ? "bad" : p99 > FSYNC_WARNING_SECONDS ? "warn" : "";
}

// {name, size, quota, share} of each database, the fullest first. `statuses` are those of health.js. etcd before 3.6 has its
// quota only in its `metrics`, which also stand in for statuses that the user may not read.
export function databasesOf(statuses, metrics) {
  const usual = metrics?.value("etcd_server_quota_backend_bytes") ?? 0;
  const known = statuses.filter((each) => each?.size);
  if (known.length === 0 && metrics) {
    known.push({name: listWhere(metrics, "etcd_server_id", "server_id", Boolean, nameOfHex), size: metrics.value("etcd_mvcc_db_total_size_in_bytes")});
  }
  const byName = new Map(known.map(({name, size, quota}) => [name, {name, size, quota: Math.max(quota || usual, 0)}]));
  return [...byName.values()].map((each) => ({...each, share: each.quota && each.size / each.quota})).sort((a, b) => b.share - a.share || b.size - a.size);
}

export function* quotaFaults(databases) {
  const full = databases.filter(({share}) => share > QUOTA_WARNING_SHARE);
  if (full.length === 0) return;
  const {share} = full[0], names = full.map(({name}) => name).sort().join(", ");
  yield banner(share > QUOTA_CRITICAL_SHARE ? "bad" : "warn", `${share > 1 ? "Over" : "Near"} quota on member ${names}`,
               `${formatPercent(share)} is used. Compact, and then run defrag with the members' own addresses, or raise --quota-backend-bytes.`);
}

export function* memberFaults(metrics) {
  if (!metrics) return;
  const who = memberOf(metrics);
  const lowMark = (labels) => Math.min(Math.max(DISK_LOW_SHARE * metrics.value("gatehouse_disk_size_bytes", labels), DISK_LOW_MIN_BYTES), DISK_LOW_MAX_BYTES);
  const low = metrics.latest.get("gatehouse_disk_free_bytes")?.find(({value, labels}) => value < lowMark(labels));
  if (metrics.value("gatehouse_autopilot_standby")) yield banner("bad", `Standby on ${who}`, "It takes no part in Raft until you free up disk space.");
  else if (low) yield banner("warn", `Disk space low on ${who}`, `${formatBytes(low.value)} free (${low.labels.directory}).`);
  if (fsyncLevel(metrics)) {
    yield banner(fsyncLevel(metrics), `Slow disk on ${who}`, `The p99 of WAL fsync is ${formatSeconds(metrics.quantile(0.99, FSYNC))}. Look for competing I/O.`);
  }
  yield* processFaults(metrics, who);
}

// How many local services should be registered, and how many of those are not. Failing and drained ones are absent by design.
export function registrationsOf(metrics) {
  const wanted = (metrics.latest.get("gatehouse_proxy_service_healthy") ?? [])
    .filter(({value, labels}) => value > 0 && !metrics.value("gatehouse_proxy_service_drained", labels)).length;
  return {wanted, missing: Math.max(0, wanted - metrics.value("gatehouse_proxy_services_registered"))};
}

function shortList(names) {
  const distinct = [...new Set(names)].sort(), others = distinct.length - BANNER_NAMES_SHOWN;
  return distinct.slice(0, BANNER_NAMES_SHOWN).join(", ") + (others > 0 ? ` and ${others} more` : "");
}

// The argument is the result of judgeServices().
export function* serviceFaults({down, degraded, drained, failingHere}) {
  if (down.length) yield banner("bad", "Services without a healthy instance", `${shortList(down)}. See Services for the cause.`);
  if (degraded.length) yield banner("warn", "Services with failing instances", `${shortList(degraded)}. See Services for the cause.`);
  if (drained.length) yield banner("warn", "Services with only drained instances", `${shortList(drained)}. Clients cannot find them.`);
  if (failingHere.length) yield banner("warn", "Services of this host are failing", `${shortList(failingHere)}. See This proxy.`);
}

// A proxy's gauges stand in while the user may not read the `listing`.
export function* lostHostFaults(listing, metrics) {
  const listed = listing && !listing.unlisted?.includes("lost");
  const labelsIn = (gauge, label) => (metrics?.latest.get(gauge) ?? []).map(({labels}) => labels[label]);
  const hosts = shortList(listed ? listing.lost_hosts : labelsIn("gatehouse_proxy_host_lost_instances", "lost_host"));
  const services = shortList(listed ? listing.instances.map((each) => each.service) : labelsIn("gatehouse_proxy_service_lost_instances", "service"));
  const instances = services && `, with instances of ${services}`;
  if (hosts) {
    yield banner("bad", "Lost hosts",
                 `${hosts}${instances}. Restart each host's proxy, or run gatehousectl service forget HOST as an administrator of the cluster.`);
  }
}

// `warnings` are those of the proxy's readiness check.
function* upstreamFaults(metrics, warnings) {
  const excluded = listWhere(metrics, "gatehouse_proxy_upstream_healthy", "endpoint", isZero);
  const causes = warnings.flatMap((line) => /^member (.*)/.exec(line)?.[1] ?? []).join("\n") || excluded;
  if (excluded && metrics.value("gatehouse_proxy_upstream_healthy")) yield banner("warn", "This proxy has excluded members", causes);
  else if (excluded) yield banner("bad", "This proxy has no healthy member", causes);
  const refusal = warnings.find((line) => line.startsWith("the members refuse"));
  if (refusal) yield banner("bad", "This proxy cannot sign in", refusal.replace(/^t/, "T"));
  const dns = warnings.find((line) => line.startsWith("DNS "));
  if (dns) yield banner("bad", "This proxy cannot serve DNS", dns);
}

// The lines are those of etcd/usage/quota_lines.h.
function* refusedWriterFaults(warnings) {
  const writers = warnings.flatMap((line) => /^writes are refused near the quota: (.*); /.exec(line)?.[1] ?? []);
  if (writers.length === 0) return;
  yield banner("bad", "This proxy refuses a writer that would fill the database",
               `${writers.join("\n")}\nSee Usage. Stop the writer, or compact: it resumes by itself once there is room.`);
}

function* mirrorFaults(metrics, warnings) {
  const causes = warnings.flatMap((line) => /^mirror (.*)/.exec(line)?.[1] ?? []);
  const withCause = (prefix) => causes.find((cause) => cause.startsWith(`${prefix}: `)) ?? prefix;
  const idle = (metrics.latest.get("gatehouse_proxy_cache_serving") ?? []).filter(({value}) => isZero(value));
  const lines = new Set(idle.map(({labels}) => withCause(labels.prefix || '""')));
  if (lines.size) yield banner("warn", "Mirrors are not serving", [...lines].sort().join("\n"));
}

export function* proxyFaults(metrics, readiness = []) {
  if (!metrics) return;
  yield* upstreamFaults(metrics, readiness);
  const {wanted, missing} = registrationsOf(metrics);
  if (missing) yield banner("bad", "Services of this host are not registered", `Clients cannot find ${missing} of ${wanted} healthy instances. See This proxy.`);
  const kept = metrics.value("gatehouse_proxy_kept_instances");
  if (kept) yield banner("warn", "Expired instances are kept", `This host still uses ${kept} whose processes respond. See This proxy.`);
  if (metrics.value("gatehouse_proxy_declarations_rejected")) yield banner("warn", "Declarations were rejected", "See This proxy.");
  const outdated = listWhere(metrics, "gatehouse_proxy_template_current", "file", isZero);
  if (outdated) yield banner("warn", "Templates are out of date", outdated);
  yield* refusedWriterFaults(readiness);
  yield* mirrorFaults(metrics, readiness);
  yield* processFaults(metrics, "this proxy");
}
