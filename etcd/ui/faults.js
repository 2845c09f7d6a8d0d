// The banners for faults that one process reports in its gauges. Thresholds are those of dashboards/health.py.

import {formatBytes} from "./format.js";

const EXPIRY_WARNING_S = 14 * 86400, LOST_NAMES_SHOWN = 5;

export const banner = (level, title, text) => ({level, title, text});

// The distinct values of `label` among the samples for which test(value, labels) holds, as one string.
function listWhere(metrics, name, label, test) {
  const found = (metrics.latest.get(name) ?? []).filter(({value, labels}) => test(value, labels));
  return [...new Set(found.map(({labels}) => labels[label] || '""'))].sort().join(", ");
}

const isZero = (value) => value === 0;
const exceedsShare = (metrics, used, share, limit) => metrics.value(limit) > 0 && metrics.value(used) > share * metrics.value(limit);

function* processFaults(metrics, who) {
  const now = Date.now() / 1000;
  const expiry = (test) => listWhere(metrics, "gatehouse_tls_expiry_timestamp_seconds", "file", (at, {kind}) => test(at - now, kind === "crl"));
  for (const [level, title, files] of [
    ["bad", "Certificate expired", expiry((left, isCrl) => !isCrl && left < 0)],
    ["warn", "Certificate expiring", expiry((left, isCrl) => !isCrl && left >= 0 && left < EXPIRY_WARNING_S)],
    ["warn", "CRL overdue", expiry((left, isCrl) => isCrl && left < 0)],
    ["bad", "TLS reload failed", listWhere(metrics, "gatehouse_tls_last_reload_successful", "file", isZero)],
  ]) {
    if (files) yield banner(level, `${title} on ${who}`, `Replace ${files}.`);
  }
  if (exceedsShare(metrics, "gatehouse_client_memory_bytes", 0.5, "gatehouse_client_memory_max_bytes")) {
    yield banner("warn", `Client memory high on ${who}`, "Look for slow clients and large responses.");
  }
  if (exceedsShare(metrics, "process_open_fds", 0.9, "process_max_fds")) {
    yield banner("warn", `Descriptors low on ${who}`, "Find the clients with the most connections, or raise LimitNOFILE=.");
  }
}

const memberOf = (metrics) => `member ${listWhere(metrics, "etcd_server_id", "server_id", Boolean)}`.trim();

export function* peerFaults(metrics) {
  if (!metrics) return;
  const lost = listWhere(metrics, "etcd_network_known_peers", "Remote",
                         (known, ends) => known && ends.Remote !== ends.Local && !metrics.value("etcd_network_active_peers", ends));
  if (lost) yield banner("warn", "Members are unreachable", `There is no connection from ${memberOf(metrics)} to ${lost}.`);
}

export function* memberFaults(metrics) {
  if (!metrics) return;
  const who = memberOf(metrics);
  const lowMark = (labels) => Math.min(Math.max(0.1 * metrics.value("gatehouse_disk_size_bytes", labels), 2 ** 28), 2 ** 31);
  const low = metrics.latest.get("gatehouse_disk_free_bytes")?.find(({value, labels}) => value < lowMark(labels));
  if (metrics.value("gatehouse_autopilot_standby")) yield banner("bad", `Standby on ${who}`, "It takes no part in Raft until you free up disk space.");
  else if (low) yield banner("warn", `Disk space low on ${who}`, `${formatBytes(low.value)} free (${low.labels.directory}).`);
  if (exceedsShare(metrics, "etcd_mvcc_db_total_size_in_bytes", 0.8, "etcd_server_quota_backend_bytes")) {
    yield banner("warn", `Near quota on ${who}`, "Compact and defragment, or raise --quota-backend-bytes.");
  }
  yield* processFaults(metrics, who);
}

// How many local services should be registered, and how many of those are not. Failing and drained ones are absent by design.
export function registrationsOf(metrics) {
  const wanted = (metrics.latest.get("gatehouse_proxy_service_healthy") ?? [])
    .filter(({value, labels}) => value > 0 && !metrics.value("gatehouse_proxy_service_drained", labels)).length;
  return {wanted, missing: Math.max(0, wanted - metrics.value("gatehouse_proxy_services_registered"))};
}

// A proxy's gauges stand in while the user may not read the `listing`.
export function* lostHostFaults(listing, metrics) {
  const listed = listing && !listing.unlisted?.includes("lost");
  const labelsIn = (gauge, label) => (metrics?.latest.get(gauge) ?? []).map(({labels}) => labels[label]);
  const names = (found) => {
    const distinct = [...new Set(found)].sort();
    return distinct.slice(0, LOST_NAMES_SHOWN).join(", ") + (distinct.length > LOST_NAMES_SHOWN ? ` and ${distinct.length - LOST_NAMES_SHOWN} more` : "");
  };
  const hosts = names(listed ? listing.lost_hosts : labelsIn("gatehouse_proxy_host_lost_instances", "lost_host"));
  const services = names(listed ? listing.instances.map((each) => each.service) : labelsIn("gatehouse_proxy_service_lost_instances", "service"));
  const instances = services && `, with instances of ${services}`;
  if (listing?.unserved) yield banner("bad", "Services without a registered instance", names(listing.unserved));
  if (hosts) {
    yield banner("bad", "Lost hosts",
                 `${hosts}${instances}. Restart each host's proxy, or run gatehousectl service forget HOST as an administrator of the cluster.`);
  }
}

export function* proxyFaults(metrics) {
  if (!metrics) return;
  const {wanted, missing} = registrationsOf(metrics);
  if (missing) yield banner("bad", "Services of this host are not registered", `Clients cannot find ${missing} of ${wanted} healthy instances. See This proxy.`);
  const kept = metrics.value("gatehouse_proxy_kept_instances");
  if (kept) yield banner("warn", "Expired instances are kept", `This host still uses ${kept} whose ports accept connections. See This proxy.`);
  if (metrics.value("gatehouse_proxy_declarations_rejected")) yield banner("warn", "Declarations were rejected", "See This proxy.");
  for (const [title, name, label] of [["Templates are out of date", "gatehouse_proxy_template_current", "file"],
                                      ["Mirrors are not serving", "gatehouse_proxy_cache_serving", "prefix"],
                                      ["This proxy has excluded members", "gatehouse_proxy_upstream_healthy", "endpoint"]]) {
    const list = listWhere(metrics, name, label, isZero);
    if (list) yield banner("warn", title, list);
  }
  yield* processFaults(metrics, "this proxy");
}
