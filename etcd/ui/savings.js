// What a proxy has spared the members since it started: what its cache gave to clients, less what the cache itself asked for.

import {$, countOfNoun, formatBytes, formatCount, formatPercent, formatRate, show} from "./format.js";

const UNSHARED = {
  client: "Some clients' watches are not shared, because their libraries are not known to log in again. Give the proxy a --user who may " +
          "read their keys.",
  old: "Watches are not shared, because the members' release is older than etcd 3.5.13 or 3.4.31.",
};

const formatSaving = (saved, format) => (saved < 0 ? `costs ${format(-saved)}` : format(saved));

function showSavedCalls(gauges) {
  const readsWith = (wanted) => gauges.value("gatehouse_proxy_cache_requests_total", wanted);
  const reads = readsWith({});
  const calls = readsWith({result: "miss"}) + readsWith({result: "bypass"}) + gauges.value("gatehouse_proxy_cache_upstream_requests_total");
  show("saved-reads", reads ? formatSaving(1 - calls / reads, formatPercent) : "–");
  show("saved-reads-note", `${countOfNoun(reads, "read")} for ${countOfNoun(calls, "call")} to members`);
}

function showSavedBytes(gauges) {
  const served = gauges.value("gatehouse_proxy_cache_served_bytes_total"), fetched = gauges.value("gatehouse_proxy_cache_upstream_bytes_total");
  show("saved-bytes", served ? formatSaving(served - fetched, formatBytes) : "–");
  show("saved-bytes-note", `${formatBytes(served)} served for ${formatBytes(fetched)} fetched`);
}

// Each mirror has a watch, even without watchers. So has each watcher that no mirror serves.
function showSavedWatches(gauges) {
  const watchers = gauges.value("gatehouse_proxy_watchers");
  const upstream = gauges.value("gatehouse_proxy_upstream_watches") + gauges.value("gatehouse_proxy_watchers", {source: "member"});
  show("saved-watches", watchers && upstream ? formatRate(watchers / upstream) : "–");
  show("saved-watches-note", `${countOfNoun(watchers, "watcher")} on ${formatCount(upstream)} upstream ${upstream === 1 ? "watch" : "watches"}`);
  const forwards = gauges.value("gatehouse_proxy_watchers", {source: "member"}) > 0;
  const reasons = Object.keys(UNSHARED).filter((reason) => forwards && gauges.value("gatehouse_proxy_unshared_watches_total", {reason}));
  show("unshared", reasons.map((reason) => UNSHARED[reason]).join(" "));
}

function showDnsQueries(gauges) {
  const queries = gauges.value("gatehouse_proxy_dns_requests_total");
  $("saved-dns").closest("div").hidden = queries === 0;
  show("saved-dns", formatCount(queries));
}

// `gauges` is a MetricHistory of the proxy.
export function showSavings(gauges) {
  showSavedCalls(gauges);
  showSavedBytes(gauges);
  showSavedWatches(gauges);
  showDnsQueries(gauges);
}
