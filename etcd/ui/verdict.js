// The sentence that opens the page, such as "3 of 3 members healthy, 1 service down". The banners below it give the causes.

import {countOfNoun, formatAge} from "./format.js";

const labelsWhere = (proxy, gauge, test) => (proxy?.latest.get(gauge) ?? []).filter(({value, labels}) => test(value, labels)).map(({labels}) => labels);

// The services that this proxy's DNS still returns although their leases have expired.
export const keptServices = (proxy) => new Set(labelsWhere(proxy, "gatehouse_proxy_service_kept_instances", Boolean).map(({service}) => service));

function statesByService(instances) {
  const states = new Map();
  for (const {service, state} of instances) {
    states.set(service, (states.get(service) ?? new Set()).add(["healthy", "drained"].includes(state) ? state : "failing"));
  }
  return states;
}

// The names of the services in each condition. As in the alert GatehouseServiceDown, one that is only drained is not down.
// `listing` has all instances. `lost` has only the lost ones, but is more recent in a large fleet. Either may be undefined.
// The gauges of the `proxy` stand in for a user who may not read the listing. `frozenSince` is set while no member with a
// leader answers. Hosts cannot report then, so that only this one's checks are known.
export function judgeServices({listing, lost, proxy, frozenSince}) {
  const judged = {down: [], degraded: [], drained: [], kept: [], healthy: [], failingHere: [], complete: Boolean(listing) && !listing.unlisted};
  if (frozenSince !== undefined) {
    const fails = (value, labels) => value === 0 && !proxy.value("gatehouse_proxy_service_drained", labels);
    const failingHere = [...new Set(labelsWhere(proxy, "gatehouse_proxy_service_healthy", fails).map(({service}) => service))];
    const hasServices = listing?.instances.length > 0 || proxy?.latest.has("gatehouse_proxy_service_healthy");
    return {...judged, failingHere, unknownSince: hasServices ? frozenSince : undefined};
  }
  const down = new Set(lost?.unserved), kept = keptServices(proxy);
  for (const [service, found] of statesByService(listing?.instances ?? [])) {
    if (down.has(service)) continue;
    if (found.has("healthy")) judged[found.has("failing") ? "degraded" : "healthy"].push(service);
    else if (found.has("failing")) down.add(service);
    else judged.drained.push(service);
  }
  if (!judged.complete && down.size === 0) {
    for (const {service} of labelsWhere(proxy, "gatehouse_proxy_service_cluster_instances", (value) => value === 0)) down.add(service);
  }
  for (const service of down) judged[kept.has(service) ? "kept" : "down"].push(service);
  return judged;
}

// A part of the sentence has `text`, and `fault` if it reports one, or `unproven` if it neither does nor proves health.
function* memberParts(own, roster, proxy) {
  if (own?.hasLeader === false) yield {text: "No quorum", fault: true};
  else if (own?.alarms.length) yield {text: "Writes are refused", fault: true};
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

function* serviceParts(services) {
  const {healthy, complete, unknownSince} = services;
  const faults = Object.entries({down: "down", degraded: "degraded", kept: "kept by this proxy", drained: "drained", failingHere: "failing on this host"})
    .filter(([condition]) => services[condition].length);
  for (const [condition, text] of faults) yield {text: `${countOfNoun(services[condition].length, "service")} ${text}`, fault: true};
  if (healthy.length && faults.length === 0) yield {text: `${countOfNoun(healthy.length, "service")} ${complete ? "healthy" : "available"}`};
  if (unknownSince !== undefined) {
    yield {text: `the cluster's services unknown${unknownSince ? ` for ${formatAge(unknownSince)}` : ""}`, unproven: true};
  }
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
