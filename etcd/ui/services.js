// The Services view: one row per service or host, which opens to its instances. What needs attention comes first.

import {get, isUnavailable} from "./api.js";
import {$, escapedText, formatCount, formatTime, numberCell, setRows, show, stateCell, wrappedCell} from "./format.js";
import {currentlyKept, observe} from "./health.js";
import {collectHosts, withoutPort} from "./hosts.js";
import {unlessLocked, unlessRefused} from "./refusals.js";
import {refreshing} from "./session.js";
import {onEnter, parameter, poll, viewUrl} from "./views.js";

const SERVICES_MS = 3000, SERVICES_TIMEOUT_MS = 15000;
const INSTANCES_PER_POLL = 1000, LOST_PER_POLL = 100;  // a longer list is requested that much less often
const ROWS_AT_ONCE = 100, NAMES_SHOWN = 4, REASON_CHARACTERS = 120;
const STATE_CLASSES = {healthy: "good", failing: "bad", drained: "warn", lost: "bad"};  // in the order of the columns
const rowLimits = {groups: ROWS_AT_ONCE, hosts: ROWS_AT_ONCE, instances: ROWS_AT_ONCE};
let instances = null;  // null while unknown
let hosts = [];
let instanceCount = 0, lostCount = 0;
let unlisted = [];     // the states that the user may not read

const servicesPauseMs = () => SERVICES_MS * Math.max(1, instanceCount / INSTANCES_PER_POLL);
const visibleName = (name) => escapedText(new TextEncoder().encode(name)) || "(none)";
const openedBy = () => ["service", "host"].find((kind) => parameter(kind) !== null);
const groupedBy = () => openedBy() ?? (parameter("by") === "host" ? "host" : "service");
const serviceLink = (service) => ({...wrappedCell(visibleName(service)), href: viewUrl("services", {service})});
const hostLink = ({name, address}) => ({...wrappedCell(visibleName(name)), href: viewUrl("services", {host: name, address})});

function prepareInstance(each) {
  const {service, instance, address, state, tags} = each;
  const dnsName = service ? `${instance}.${service}` : instance;
  const labels = [...tags, ...Object.entries(each.meta ?? {}).map((pair) => pair.join("="))];
  return {...each, ip: withoutPort(address), labels, dnsName, countsAs: Object.hasOwn(STATE_CLASSES, state) ? state : "failing",
          searchText: [dnsName, each.host_name, address, state, labels].join(" ").toLowerCase()};
}

// For the Services view, and for the verdict and the banners.
async function askAllInstances() {
  const answer = await get("/cluster/services?state=all", SERVICES_TIMEOUT_MS);
  instanceCount = answer.instances.length;
  return answer;
}

async function askServices() {
  try {
    const answer = await observe("services", () => unlessRefused("services", askAllInstances));
    const rank = ({countsAs}) => ["lost", "failing", "drained", "healthy"].indexOf(countsAs);
    instances = answer.instances.map(prepareInstance).sort((a, b) => rank(a) - rank(b));
    hosts = collectHosts(answer.hosts ?? [], instances);
    unlisted = answer.unlisted ?? [];
    // The other states of a service are those of its instances.
    const states = new Map(groupsOf(instances).map(({name, state}) => [name, Object.hasOwn(STATE_CLASSES, state.text) ? "" : state.text]));
    for (const each of instances) each.searchText += ["", each.host.group, each.host.release, states.get(each.service)].join(" ").toLowerCase();
    show("services-warning", answer.warning ?? "");
    if (instances.length > 2 * INSTANCES_PER_POLL) {
      return `As of ${formatTime(Date.now())}. A list of this size is refreshed every ${Math.round(servicesPauseMs() / 1000)} s.`;
    }
    return instances.length ? "" : "To register a service, run on its host: gatehousectl service add NAME --port PORT";
  } catch (error) {
    if (!isUnavailable(error)) [instances, hosts] = [null, []];
    throw error;
  } finally {
    showServices();
  }
}

// For the banner.
async function askLost() {
  const answer = await get("/cluster/services?state=lost", SERVICES_TIMEOUT_MS);
  lostCount = answer.instances.length;
  return answer;
}

function summarize(list) {
  const counts = {healthy: 0, failing: 0, drained: 0, lost: 0};
  for (const {countsAs} of list) counts[countsAs] += 1;
  return counts;
}

function countOf(counts, state) {
  if (unlisted.includes(state)) return ["unknown", "soft"];
  return [formatCount(counts[state]), counts[state] ? STATE_CLASSES[state] : "soft"];
}

function groupState({healthy, failing, lost}, isKept) {
  if (isKept && !healthy) return {rank: 1, ...stateCell("kept", "warn")};
  if (failing || lost) return healthy ? {rank: 1, ...stateCell("degraded", "warn")} : {rank: 0, ...stateCell(failing ? "failing" : "lost", "bad")};
  if (!healthy) return {rank: 2, ...stateCell("drained", "warn")};
  return {rank: 3, ...(unlisted.length ? stateCell("available") : stateCell("healthy", "good"))};
}

function groupsOf(all) {
  const lists = new Map(all.map(({service}) => [service, []])), kept = currentlyKept();
  for (const each of all) lists.get(each.service).push(each);
  return [...lists].map(([name, list]) => ({name, list, counts: summarize(list), state: groupState(summarize(list), kept.has(name))}));
}

function someNames(names) {
  const distinct = [...new Set(names)], others = distinct.length - NAMES_SHOWN;
  return wrappedCell(distinct.slice(0, NAMES_SHOWN).map(visibleName).join(", ") + (others > 0 ? ` and ${formatCount(others)} more` : "") || "–", "soft");
}

function showLimitedRows(id, items, rowOf) {
  setRows($(id), items.slice(0, rowLimits[id]).map(rowOf));
  $(`more-${id}`).hidden = items.length <= rowLimits[id];
  show(`more-${id}`, `More (${formatCount(rowLimits[id])} of ${formatCount(items.length)} shown)`);
}

// The filter selects rows. Their counts still cover all instances, so that a filter cannot make a service look healthy.
function showGroups(all, found) {
  const names = new Set(found.map(({service}) => service));
  const groups = groupsOf(all.filter(({service}) => names.has(service)));
  const collator = new Intl.Collator("en", {numeric: true});
  groups.sort((a, b) => a.state.rank - b.state.rank || collator.compare(a.name, b.name));
  showLimitedRows("groups", groups, ({name, list, counts, state: condition}) => ({key: name, cells: [
    serviceLink(name), condition,
    ...Object.keys(STATE_CLASSES).map((state) => numberCell(...countOf(counts, state))),
    someNames(list.flatMap((each) => each.tags).sort())]}));
}

// A reason begins with what was checked, and ends with the cause.
const shortReason = (text) => (text.length > REASON_CHARACTERS ? `${text.slice(0, REASON_CHARACTERS / 2)}…${text.slice(1 - REASON_CHARACTERS / 2)}` : text);

// Since when the host has been in its state, and why.
function causeCells({state, lost_at: lostAt, causes}) {
  const since = state === "lost" ? lostAt : causes.map((each) => each.since).filter(Boolean).sort()[0];
  const reasons = state === "lost" ? ["It stopped renewing its lease"] : causes.map((each) => each.reason);
  const time = Date.parse(since);
  return [{text: Number.isNaN(time) ? "–" : formatTime(time), className: "soft"}, someNames(reasons.map(shortReason))];
}

function hostRow(host) {
  const {key, address, group, release, state, services, recorded} = host;
  const optional = (text, className) => wrappedCell(text ? visibleName(text) : "–", className);
  const healthy = services.filter((each) => each.state === "healthy").length;
  const partial = !recorded && unlisted.length > 0;  // it may have instances that the user cannot see
  return {key, cells: [
    hostLink(host), partial && state === "healthy" ? stateCell("available") : stateCell(state, STATE_CLASSES[state]),
    optional(address, "mono"), optional(group), optional(release),
    numberCell(services.length ? formatCount(healthy) + (partial ? "" : ` of ${formatCount(services.length)}`) : "–"),
    someNames(services.map((each) => (each.state === "healthy" ? each.service : `${each.service} (${each.state})`))), ...causeCells(host)]};
}

// ?address= selects one of the clones that share a name.
function isOpenedHost({name, address, services}, wantedName, wantedAddress) {
  if (wantedAddress !== null) return name === wantedName && address === wantedAddress;
  return name === wantedName || address === wantedName || services.some((each) => withoutPort(each.address) === wantedName);
}

// A URL may name a host by its address, and a service without its domain: "web" is web.cluster.local, not web.eu.cluster.local.
function openedItems(kind, name) {
  const all = instances ?? [];
  if (!kind) return {all, allHosts: hosts};
  if (kind === "host") {
    const address = parameter("address"), named = new Set(hosts.filter((host) => isOpenedHost(host, name, address)));
    return {all: all.filter(({host}) => named.has(host)), allHosts: [...named]};
  }
  const start = `${name.toLowerCase().replace(/\.$/, "")}.`, depth = ({service}) => service.split(".").length;
  const found = all.filter(({service}) => `${service.toLowerCase()}.`.startsWith(start));
  const least = found.reduce((lowest, each) => Math.min(lowest, depth(each)), Infinity);
  const nearest = found.filter((each) => depth(each) === least);
  return {all: nearest, allHosts: [...new Set(nearest.map(({host}) => host))]};
}

const checksCell = ({checks = []}) => ({text: checks.map(({name, state}) => `${visibleName(name)}: ${state ?? "unknown"}`).join("\n") || "–", className: "lines"});

// The reason of a failing instance already consists of its checks' output.
const reasonOf = ({state, reason, checks = []}) => [reason, ...(state === "failing" ? [] : checks.map((each) => each.reason))].filter(Boolean).join("\n");

function showServices() {
  const opened = openedBy(), name = parameter(opened);
  const {all, allHosts} = openedItems(opened, name), counts = summarize(all);
  const words = $("filter").value.toLowerCase().match(/\S+/g) ?? [];
  const hasWords = ({searchText}) => words.every((word) => searchText.includes(word));
  const found = all.filter(hasWords), withMatches = new Set(found.map(({host}) => host));
  const byHost = groupedBy() === "host", foundHosts = byHost ? allHosts.filter((host) => withMatches.has(host) || hasWords(host)) : [];
  show("services-title", opened ? `${opened === "host" ? "Host" : "Service"} ${visibleName(name)}` : "Services in the cluster");
  show("service-count", instances ? formatCount(new Set(all.map(({service}) => service)).size) : "–");
  show("host-count", instances ? formatCount(allHosts.length) : "–");
  for (const kind of ["service", "host"]) {
    $(`by-${kind}`).setAttribute("aria-current", !opened && kind === groupedBy());
    $(`by-${kind}`).href = viewUrl("services", {by: kind, ...(words.length && {filter: $("filter").value})});
  }
  for (const state of Object.keys(STATE_CLASSES)) show(`${state}-count`, ...(instances ? countOf(counts, state) : ["–", ""]));
  const [matching, total, noun] = byHost && !opened ? [foundHosts, allHosts, "hosts"] : [found, all, "instances"];
  show("filter-note", words.length && instances ? `${formatCount(matching.length)} of ${formatCount(total.length)} ${noun} match` : "");
  $("group-table").hidden = !instances || Boolean(opened) || byHost;
  $("host-table").hidden = !instances || !byHost;
  $("instance-table").hidden = !instances || !(opened || (words.length && found.length));
  showGroups(all, $("group-table").hidden ? [] : found);
  showLimitedRows("hosts", foundHosts, hostRow);
  showLimitedRows("instances", $("instance-table").hidden ? [] : found, (each) => ({key: `${each.dnsName} ${each.address}`, cells: [
    visibleName(each.instance), stateCell(each.state, STATE_CLASSES[each.countsAs]),
    {...serviceLink(each.service), text: visibleName(each.dnsName)},
    {...hostLink(each.host), className: ""}, {text: visibleName(each.address), className: "mono"},
    {text: each.labels.map(visibleName).join("\n") || "–", className: "lines"}, checksCell(each), wrappedCell(reasonOf(each) || "–", "mono")]}));
}

export function startServices() {
  onEnter("services", () => {
    const fromTable = document.activeElement.closest("#services table");
    $("filter").value = parameter("filter") ?? "";
    rowLimits.groups = rowLimits.hosts = rowLimits.instances = ROWS_AT_ONCE;
    showServices();
    if (fromTable) $("services-title").focus();
  });
  $("filter").addEventListener("input", () => {
    history.replaceState(history.state, "", viewUrl("services", {...Object.fromEntries(new URLSearchParams(location.search)), filter: $("filter").value}));
    showServices();
  });
  for (const id of Object.keys(rowLimits)) {
    $(`more-${id}`).addEventListener("click", () => {
      rowLimits[id] += ROWS_AT_ONCE;
      showServices();
      $(id).rows[rowLimits[id] - ROWS_AT_ONCE].querySelector("a").focus();
    });
  }
  poll(null, () => SERVICES_MS * Math.max(1, lostCount / LOST_PER_POLL), () => observe("lost", () => unlessLocked("lost", askLost)).catch(() => null));
  poll(null, () => 2 * servicesPauseMs(), () => $("services").hidden && observe("services", () => unlessLocked("services", askAllInstances)).catch(() => null));
  poll("services", servicesPauseMs, refreshing("services-note", "the services", "#services", askServices));
}
