// The "This proxy" view: upstream members, mirrors, and the services and templates of its host.

import {get, metricsOf, readinessWarnings} from "./api.js";
import {registrationsOf} from "./faults.js";
import {$, formatBytes, formatCount, formatPercent, formatRate, formatTime, latencyCells, setRows, show, stateCell, wrappedCell} from "./format.js";
import {observe} from "./health.js";
import {MetricHistory, labelsOf} from "./metrics.js";
import {showSavings} from "./savings.js";
import {refreshing} from "./session.js";
import {METRICS_MS, callRates, showRelease} from "./traffic.js";
import {isProxy, poll} from "./views.js";

const READINESS_MS = 4000;
const proxy = new MetricHistory();

// Details are served only to the proxy's own host. Returns null elsewhere.
async function debugPage(name) {
  if (!/^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname)) return null;
  return get(`/debug/${name}`).catch(() => null);
}

const debugItems = async (name) => (await debugPage(name))?.items ?? null;

async function askProxy() {
  proxy.add(performance.now(), await metricsOf("/proxy/metrics"));
  show("connections", formatCount(proxy.value("gatehouse_proxy_client_connections")));
  show("proxy-calls", formatRate(callRates(proxy).all));
  show("proxy-rest", formatRate(proxy.rate("gatehouse_proxy_rest_requests_total", {}, 2)));
  show("retries", formatRate(proxy.rate("gatehouse_proxy_upstream_retries_total", {}, 2)));
  show("refused", formatCount(proxy.value("gatehouse_proxy_upstream_retries_refused_total")));
  setRows($("upstreams"), labelsOf(proxy.latest, "gatehouse_proxy_upstream_healthy", "endpoint").map((endpoint) => {
    const healthy = proxy.value("gatehouse_proxy_upstream_healthy", {endpoint}) > 0;
    return {key: endpoint, cells: [
      endpoint, healthy ? stateCell("yes", "good") : stateCell("no", "bad"),
      {text: formatCount(proxy.value("gatehouse_proxy_upstream_requests_in_flight", {endpoint})), className: "n"},
      {text: formatRate(proxy.rate("gatehouse_proxy_upstream_requests_total", {endpoint})), className: "n"},
      ...latencyCells(proxy, "gatehouse_proxy_upstream_request_duration_seconds", {endpoint})]};
  }));
  showMirrors();
  await Promise.all([showLocalServices(), showKept(), showTemplates(), showRejected()]);
}

// The state of a healthy service that is not drained. Without `check`, only the number of missing services is known.
function registrationCell(check, {wanted, missing}) {
  if (check ? check.registered : missing === 0) return stateCell("healthy", "good");
  return check || missing === wanted ? stateCell("not registered", "bad") : stateCell("possibly not registered", "warn");
}

async function showLocalServices() {
  const services = proxy.latest.get("gatehouse_proxy_service_healthy") ?? [];
  $("local-services").hidden = services.length === 0;
  const checks = (services.length > 0 && await debugItems("services")) || [];
  const registrations = registrationsOf(proxy);
  setRows($("service-list"), services.map(({labels, value}) => {
    const {service, service_instance: instance} = labels;
    const drained = proxy.value("gatehouse_proxy_service_drained", labels) > 0;
    const since = formatTime(1000 * proxy.value("gatehouse_proxy_service_changed_timestamp_seconds", labels));
    const check = checks.find((each) => each.service === service && each.instance === instance);
    const health = value > 0 ? "healthy" : "unhealthy";
    const state = value > 0 ? registrationCell(check, registrations) : stateCell(health, "bad");
    const hint = value > 0 && !drained && registrations.missing ? "See the proxy's log." : "See the Services view.";
    return {key: `${instance}.${service}`, cells: [
      service, instance, drained ? stateCell(`${health}, drained`, "warn") : state, since,
      wrappedCell(check ? [check.last_check, check.error].filter(Boolean).join("; ") : hint)]};
  }));
}

async function showKept() {
  const count = proxy.value("gatehouse_proxy_kept_instances");
  $("kept").hidden = !count;
  const items = count ? await debugItems("kept") ?? [{name: `${formatCount(count)} instances`, address: "Open this page on localhost to see them."}] : [];
  setRows($("kept-list"), items.map(({name, address}, index) => ({key: index, cells: [wrappedCell(name), wrappedCell(address, "mono")]})));
}

const FORWARDED = "gatehouse_proxy_cache_forwarded_total";
const CAUSES = {
  unmirrored: "The key has not been read repeatedly, or automatic mirrors are off",
  linearizable: "The read needs a member anyway, and is small or one page of a list",
  loading: "The mirror is being loaded or verified",
  large: "The range is too large for its use, or for --mirror-max-bytes",
  hot: "The range's changes cost more bytes than its reads",
  room: "Other automatic mirrors take all the room",
  denied: "The mirror's credentials may not read all of it",
  old: "The members' etcd release is too old",
  unauthorized: "No member has confirmed the client's permission",
  stale: "The mirror is behind the client, or older than --max-stale",
  revision: "No mirror has the requested revision",
  unsupported: "The request is invalid, or has fields that the proxy does not know",
};

function showForwarded(reads) {
  const rows = Object.keys(CAUSES).map((reason) => ({reason, total: proxy.value(FORWARDED, {reason})}))
    .filter(({total}) => total > 0).sort((a, b) => b.total - a.total);
  $("forwarded").hidden = rows.length === 0;
  setRows($("forwarded-list"), rows.map(({reason, total}) => ({key: reason, cells: [
    reason, wrappedCell(CAUSES[reason]),
    {text: reads > 0 ? formatPercent((proxy.rate(FORWARDED, {reason}) ?? 0) / reads) : "–", className: "n"},
    {text: formatCount(total), className: "n"}]})));
}

function showMirrors() {
  const mirrors = proxy.latest.get("gatehouse_proxy_cache_serving") ?? [];
  const automatic = proxy.value("gatehouse_proxy_mirrors_by_use");
  $("mirrors").hidden = mirrors.length === 0 && !automatic && !proxy.value(FORWARDED);
  $("configured-mirrors").hidden = mirrors.length === 0;
  show("mirror-automatic", formatCount(automatic));
  const asked = (wanted) => proxy.rate("gatehouse_proxy_cache_requests_total", wanted) ?? 0;
  const reads = asked({});
  show("mirror-reads", reads > 0 ? formatPercent((asked({result: "hit"}) + asked({result: "stale_wait"})) / reads) : "–");
  showForwarded(reads);
  show("mirror-keys", formatCount(proxy.value("etcd_grpc_proxy_cache_keys_total")));
  show("mirror-bytes", formatBytes(proxy.value("gatehouse_proxy_cache_bytes")));
  show("mirror-watchers", formatCount(proxy.value("gatehouse_proxy_watchers", {source: "mirror"})));
  show("mirror-watches", formatCount(proxy.value("gatehouse_proxy_upstream_watches")));
  const events = (direction) => formatRate(proxy.rate(`gatehouse_proxy_watch_events_${direction}_total`, {}, 2));
  show("mirror-events", `${events("in")}, ${events("out")}`);
  setRows($("mirror-list"), mirrors.map(({labels: {prefix, route}, value}) => {
    const keys = prefix === "" ? "all keys" : prefix;
    return {key: `${route ?? ""} ${prefix}`, cells: [
      route ? `${keys} (route ${route})` : keys,
      value > 0 ? stateCell("yes", "good") : stateCell("no", "bad"),
      {text: formatCount(proxy.value("gatehouse_proxy_cache_revision", {prefix, route})), className: "n"}]};
  }));
}

async function showTemplates() {
  const files = proxy.latest.get("gatehouse_proxy_template_current") ?? [];
  $("templates").hidden = files.length === 0;
  if (files.length === 0) return;
  const items = await debugItems("templates") ?? files.map(({labels, value}) => (
    {destination: labels.file, state: value > 0 ? "current" : "not current", error: value > 0 ? "" : "See the proxy's log."}));
  setRows($("template-list"), items.map(({destination, state, error}) => ({key: destination, cells: [
    wrappedCell(destination, "mono"), stateCell(state, {current: "good", waiting: "warn"}[state] ?? "bad"), wrappedCell(error || "–")]})));
}

async function showRejected() {
  const count = proxy.value("gatehouse_proxy_declarations_rejected");
  $("rejected").hidden = count === 0;
  if (count === 0) return;
  const items = await debugItems("declarations") ?? [{error: `${count} rejected. See the proxy's log, or open this page on its host.`}];
  setRows($("rejected-list"), items.map(({error}) => ({key: error, cells: [wrappedCell(error, "bad")]})));
}

async function askProxyGauges() {
  const gauges = new MetricHistory();
  gauges.add(performance.now(), await metricsOf("/proxy/metrics"));
  showRelease(gauges);
  showSavings(gauges);
  return gauges;
}

export function startProxy() {
  poll("proxy", METRICS_MS, refreshing("proxy-note", "this proxy", "#proxy", askProxy));
  if (!isProxy) return;
  $("savings").hidden = false;
  poll(null, METRICS_MS, () => observe("proxy", askProxyGauges).catch(() => null));  // a banner shows the failure
  poll(null, READINESS_MS, () => observe("readiness", readinessWarnings).catch(() => null));
}
