// The sentence that opens the page, such as "3 of 3 members healthy, 1 service down". The banners below it give the causes.

import {countOfNoun} from "./format.js";

// The names of the services in each condition. As in the alert GatehouseServiceDown, one that is only drained is not down.
// `listing` has all instances. `lost` has only the lost ones, but is more recent in a large fleet. Either may be undefined.
// The gauges of the `proxy` stand in for a user who may not read the listing.
export function judgeServices(listing, lost, proxy) {
  const states = new Map();
  for (const {service, state} of listing?.instances ?? []) {
    states.set(service, (states.get(service) ?? new Set()).add(["healthy", "drained"].includes(state) ? state : "failing"));
  }
  const down = new Set(lost?.unserved), degraded = [], healthy = [];
  for (const [service, found] of states) {
    if (down.has(service)) continue;
    if (found.has("healthy")) (found.has("failing") ? degraded : healthy).push(service);
    else if (found.has("failing")) down.add(service);
  }
  const complete = Boolean(listing) && !listing.unlisted;
  if (!complete && down.size === 0) {
    for (const {labels, value} of proxy?.latest.get("gatehouse_proxy_service_cluster_instances") ?? []) if (value === 0) down.add(labels.service);
  }
  return {down: [...down], degraded, healthy, complete};
}

// A part of the sentence has `text`, and `fault` if it reports one, or `unproven` if it neither does nor proves health.
function* memberParts(own, roster, proxy) {
  if (own?.hasLeader === false) yield {text: "No quorum", fault: true};
  const endpoints = proxy?.latest.get("gatehouse_proxy_upstream_healthy") ?? [];
  if (own && roster?.all.length) {
    // A proxy may know a member by several addresses, or not at all.
    const count = (test) => new Set(roster.all.filter(test).map(({name}) => name)).size;
    const healthy = count(({hasLeader, errors}) => hasLeader && errors.length === 0);
    const checked = count(({hasLeader, failure}) => hasLeader !== undefined || failure);
    const total = Math.max(roster.listed || count(() => true), healthy), unchecked = Math.max(0, total - checked);
    yield {text: `${healthy} of ${countOfNoun(total, "member")} healthy`, fault: healthy + unchecked < total};
    // In front of etcd, the roster has one entry for each of the proxy's endpoints.
    const cause = proxy && roster.all.length < total ? ` (this proxy's --endpoints list only ${roster.all.length}; add the others for failover)` : "";
    if (unchecked) yield {text: `${unchecked} not checked${cause}`, unproven: true};
  } else if (endpoints.length) {
    const usable = endpoints.filter(({value}) => value > 0).length;
    yield {text: `${usable} of ${countOfNoun(endpoints.length, "member")} usable by this proxy`, fault: usable < endpoints.length, unproven: true};
  } else if (own?.hasLeader !== false) {
    yield {text: own ? "The cluster has a leader" : "The members' state is unknown", unproven: true};
  }
}

function* serviceParts({down, degraded, healthy, complete}) {
  if (down.length) yield {text: `${countOfNoun(down.length, "service")} down`, fault: true};
  if (degraded.length) yield {text: `${countOfNoun(degraded.length, "service")} degraded`, fault: true};
  if (healthy.length && !down.length && !degraded.length) yield {text: `${countOfNoun(healthy.length, "service")} ${complete ? "healthy" : "available"}`};
}

function* bannerParts(banners) {
  for (const [level, noun] of [["bad", "problem"], ["warn", "warning"]]) {
    const count = banners.filter((each) => each.level === level).length;
    if (count) yield {text: countOfNoun(count, noun), fault: true};
  }
}

// Returns the text and its class. `own`, `roster` and `proxy` are the sources status, members and proxy of health.js.
// `banners` are sorted by urgency, and `settled` says whether every source has been heard from.
export function verdictOf({own, roster, proxy, services, banners, settled}) {
  if (!settled && banners.length === 0) return ["Checking the cluster…", "soft"];
  const parts = [...memberParts(own, roster, proxy), ...serviceParts(services)];
  if (!parts.some(({fault}) => fault)) parts.push(...bannerParts(banners));
  const proven = !parts.some(({fault, unproven}) => fault || unproven);
  return [parts.map(({text}) => text).join(", "), banners[0]?.level ?? (proven ? "good" : "")];
}
