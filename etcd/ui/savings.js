// What a proxy has spared the members since it started: what its cache gave to clients, less what the cache itself asked for.

import {countOfNoun, formatBytes, formatCount, formatPercent, formatRate, show} from "./format.js";

function showSavedCalls(gauges) {
  const readsWith = (wanted) => gauges.value("gatehouse_proxy_cache_requests_total", wanted);
  const reads = readsWith({});
  const calls = readsWith({result: "miss"}) + readsWith({result: "bypass"}) + gauges.value("gatehouse_proxy_cache_upstream_requests_total");
  show("saved-reads", reads ? formatPercent(Math.max(0, 1 - calls / reads)) : "–");
  show("saved-reads-note", `${countOfNoun(reads, "read")} for ${countOfNoun(calls, "call")} to members`);
}

function showSavedBytes(gauges) {
  const served = gauges.value("gatehouse_proxy_cache_served_bytes_total"), fetched = gauges.value("gatehouse_proxy_cache_upstream_bytes_total");
  show("saved-bytes", served ? formatBytes(Math.max(0, served - fetched)) : "–");
  show("saved-bytes-note", `${formatBytes(served)} served for ${formatBytes(fetched)} fetched`);
}

// Each mirror has a watch, even without watchers. So has each watcher that no mirror serves.
function showSavedWatches(gauges) {
  const watchers = gauges.value("gatehouse_proxy_watchers");
  const upstream = gauges.value("gatehouse_proxy_upstream_watches") + gauges.value("gatehouse_proxy_watchers", {source: "member"});
  show("saved-watches", watchers && upstream ? formatRate(watchers / upstream) : "–");
  show("saved-watches-note", `${countOfNoun(watchers, "watcher")} on ${formatCount(upstream)} upstream ${upstream === 1 ? "watch" : "watches"}`);
}

// `gauges` is a MetricHistory of the proxy.
export function showSavings(gauges) {
  showSavedCalls(gauges);
  showSavedBytes(gauges);
  showSavedWatches(gauges);
}
