// The verdict, and the banners and the status light, which all views share.

import {ApiError, describeError, needsSignIn, session} from "./api.js";
import {banner, databasesOf, lostHostFaults, memberFaults, peerFaults, proxyFaults, quotaFaults, serviceFaults} from "./faults.js";
import {$, element, formatAge, formatDuration, setText, show} from "./format.js";
import {nameOfHex} from "./names.js";
import {BACKUP_DAMAGE_SECONDS, BACKUP_STALE_SECONDS} from "./thresholds.js";
import {judgeServices, keptServices, verdictOf} from "./verdict.js";
import {isProxy} from "./views.js";

const CURRENT_MS = 6000;
const ALARM_EFFECTS = {
  NOSPACE: "Puts are refused. Free up space, compact and defragment, then run gatehousectl alarm disarm.",
  CORRUPT: "The members' data differs, and writes are refused. Run gatehousectl doctor.",
};
const GAUGE_ERRORS = [["gatehouse_database_damaged", "Its database is damaged. Run gatehousectl doctor."],
                      ["gatehouse_member_condition", "Its data needs an operator. Run gatehousectl doctor."],
                      ["gatehouse_disk_stalled", "Its disk has stalled."]];

// Each is {value, at, error}: the last result, its time, and why the latest request failed, if it did.
//   status: {name, hasLeader, alarms, errors, size, quota} of the member that answered
//   members: {all: [the same, {name, failure}, or {name} if it refuses to tell], listed: the length of the member list, waiting}
//   metrics: a MetricHistory. It needs no credentials, and signing in needs a quorum, so it stands in for the others.
//   proxy: a MetricHistory of the proxy that serves the page
//   readiness: the warnings of that proxy's readiness check
//   lost: the list of lost service instances
//   services: the list of all service instances
const sources = {status: {}, members: {}, metrics: {}, lost: {}, services: {}, ...(isProxy && {proxy: {}, readiness: {}})};
const POLLED_RARELY = ["readiness", "lost", "services"];  // their last result counts until a request fails
let leaderSeenAt = 0;

// Records the result of `request` as the source `name`, and passes it or its error on.
export async function observe(name, request) {
  try {
    sources[name] = {value: await request(), at: Date.now()};
    return sources[name].value;
  } catch (error) {
    sources[name].error = error;
    throw error;
  } finally {
    showHealth();
  }
}

function currentValue(name) {
  const {value, at, error} = sources[name] ?? {};
  return !error && (Date.now() - at < CURRENT_MS || POLLED_RARELY.includes(name)) ? value : undefined;
}

export const currentDatabases = () => databasesOf([currentValue("status"), ...currentValue("members")?.all ?? []], currentValue("metrics"));
export const currentlyKept = () => keptServices(currentValue("proxy"));

const isSettled = () => Object.keys(sources).every((name) => sources[name].error || currentValue(name));
const isDenial = (error) => needsSignIn(error) || error.code === 7;

function statusFromMetrics(metrics) {
  if (!metrics?.latest.has("etcd_server_has_leader")) return undefined;
  const alarms = (metrics.latest.get("etcd_debugging_server_alarms") ?? []).filter(({value}) => value > 0);
  return {name: "", hasLeader: metrics.value("etcd_server_has_leader") > 0,
          alarms: alarms.map(({labels}) => ({type: labels.alarm_type, member: nameOfHex(labels.server_id)})),
          errors: GAUGE_ERRORS.filter(([name]) => metrics.value(name)).map(([, text]) => text)};
}

function* connectionBanners() {
  const {error, at} = sources.status;
  if (error && !isDenial(error)) {
    yield banner("bad", "The cluster's state is unknown", `${describeError(error)} ${at ? `The figures shown are ${formatAge(at)} old.` : ""}`);
    return;
  }
  for (const [name, title] of [["members", "The other members' state is unknown"], ["metrics", "The member's metrics are unavailable"],
                               ["services", "The services' state is unknown"], ["proxy", "This proxy's state is unknown"]]) {
    const failure = sources[name]?.error;
    if (failure && !isDenial(failure)) yield banner("warn", title, describeError(failure));
  }
}

function* quorumBanners(own, all, metrics) {
  const silent = all.filter((each) => each.failure).map(({name, failure}) => `${name} (${failure})`).sort();
  if (own && !own.hasLeader) {
    const since = leaderSeenAt ? `The data shown was last known to be current ${formatAge(leaderSeenAt)} ago.` : "The data shown may be out of date.";
    yield banner("bad", "No quorum", `${own.name || "The member"} has no leader and cannot serve writes. ${since}`);
  } else {
    const cutOff = all.filter((each) => each.hasLeader === false && each.name !== own?.name).map((each) => each.name);
    if (cutOff.length) yield banner("warn", "Members without a leader", cutOff.sort().join(", "));
  }
  if (!own && silent.length === all.length) return;  // the banner about the cluster's state says it
  if (silent.length) yield banner("warn", `No status from ${silent.length} of ${all.length} members`, silent.join(", "));
  else yield* peerFaults(metrics);
}

function* memberBanners(own, all) {
  for (const type of new Set(own?.alarms.map((each) => each.type))) {
    const names = own.alarms.filter((each) => each.type === type).map((each) => each.member);
    yield banner("bad", `Alarm ${type} on ${names.join(", ")}`, ALARM_EFFECTS[type] ?? "");
  }
  for (const each of [own, ...all.filter(({name}) => name !== own?.name)]) {
    if (each?.errors?.length) yield banner("bad", `${each.name || "A member"} reports an error`, each.errors.join("; "));
  }
}

function* backupBanners(metrics) {
  if (!metrics?.value("gatehouse_backup_enabled")) return;
  const age = metrics.value("gatehouse_backup_age_seconds");
  if (age > BACKUP_STALE_SECONDS) {
    const state = metrics.value("gatehouse_backup_revision") ? `The last restorable point is ${formatDuration(age)} old.` : "No restorable point is known.";
    yield banner("bad", "The backup is stale", `${state} Check the target of --backup-to and the members' logs.`);
  }
  if (Date.now() / 1000 - metrics.value("gatehouse_backup_damage_timestamp_seconds") < BACKUP_DAMAGE_SECONDS) {
    yield banner("warn", "Damage was found in the backup", "Run gatehousectl backup verify.");
  }
  if (metrics.value("gatehouse_backup_other_writers")) {
    yield banner("warn", "The backup target is shared", "Another cluster writes to it. Run gatehousectl backup list.");
  }
}

function* autopilotBanners(waiting, metrics) {
  if (waiting || metrics?.value("gatehouse_autopilot_blocked") || metrics?.value("gatehouse_autopilot_replacements_stopped")) {
    yield banner("bad", "The autopilot is blocked", waiting || "Run gatehousectl autopilot status.");
  } else if (metrics?.value("gatehouse_autopilot_paused")) {
    yield banner("warn", "The autopilot is paused", "Nothing is repaired until you run gatehousectl autopilot resume.");
  }
}

function pulseOf(banners) {
  const {error} = sources.status;
  if (session.leaderless) return ["no quorum", "light bad"];
  if (error && needsSignIn(error)) return ["Sign in to see the cluster.", "locked"];
  if (error && isDenial(error)) return ["Your user may not read the cluster's status.", "locked"];
  if (error) return [error instanceof ApiError ? "unavailable" : "no response", "light bad"];
  if (banners.length) return ["needs attention", `light ${banners[0].level}`];
  return isSettled() ? ["live", "light good"] : ["connecting", "light soft"];
}

export function showHealth() {
  const [metrics, roster, proxy, lost] = ["metrics", "members", "proxy", "lost"].map(currentValue);
  const {all = [], waiting} = roster ?? {};
  const own = currentValue("status") ?? statusFromMetrics(metrics);
  if (sources.status.value?.hasLeader) leaderSeenAt = sources.status.at;
  session.leaderless = own?.hasLeader === false;
  const frozen = session.leaderless || Boolean(sources.status.error && !isDenial(sources.status.error));
  const listing = frozen ? sources.services.value : currentValue("services");
  const services = judgeServices({listing, lost, proxy, frozenSince: frozen ? leaderSeenAt : undefined});
  const banners = [...quorumBanners(own, all, metrics), ...connectionBanners(), ...memberBanners(own, all), ...backupBanners(metrics),
                   ...autopilotBanners(waiting, metrics), ...quotaFaults(currentDatabases()), ...memberFaults(metrics),
                   ...proxyFaults(proxy, currentValue("readiness")),
                   ...serviceFaults(services), ...lostHostFaults(lost, proxy)]
    .sort((a, b) => (a.level === "warn") - (b.level === "warn"));
  const list = $("banners");
  banners.forEach(({level, title, text}, at) => {
    // Only the title is announced, because ages in the text change every second.
    const item = list.children[at] ?? list.appendChild(element("li", {}, element("strong", {role: "alert"}), " ", element("span")));
    item.className = level;
    setText(item.firstChild, title);
    setText(item.lastChild, text);
  });
  while (list.childElementCount > banners.length) list.lastChild.remove();
  show("verdict", ...verdictOf({own, roster, proxy, services, banners, settled: isSettled()}));
  show("pulse", ...pulseOf(banners));
  $("content").classList.toggle("unconfirmed", session.leaderless);
  $("services").classList.toggle("unconfirmed", frozen);
  const since = leaderSeenAt ? `${formatAge(leaderSeenAt)} ago` : "before you opened the page";
  show("services-age", frozen ? `Hosts cannot report without the members. These states were last known to be current ${since}.` : "");
}
