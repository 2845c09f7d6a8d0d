// The Services view: one row per service or host, which opens to its instances. What needs attention comes first.

import {get, isUnavailable} from "./api.js";
import {$, escapedText, formatCount, numberCell, setRows, show, stateCell, wrappedCell} from "./format.js";
import {observe} from "./health.js";
import {refreshing} from "./session.js";
import {onEnter, parameter, poll, viewUrl} from "./views.js";

const SERVICES_MS = 3000, SERVICES_TIMEOUT_MS = 15000;
const ROWS_AT_ONCE = 100, NAMES_SHOWN = 4;
const STATE_CLASSES = {healthy: "good", failing: "bad", drained: "warn", lost: "bad"};  // in the order of the columns
const rowLimits = {groups: ROWS_AT_ONCE, instances: ROWS_AT_ONCE};
let instances = null;  // null while unknown
let unlisted = [];     // the states that the user may not read

const visibleName = (name) => escapedText(new TextEncoder().encode(name)) || "(none)";
const openedBy = () => ["service", "host"].find((kind) => parameter(kind) !== null);
const groupedBy = () => openedBy() ?? (parameter("by") === "host" ? "host" : "service");
const groupLink = (kind, name) => ({...wrappedCell(visibleName(name)), href: viewUrl("services", {[kind]: name})});

function prepareInstance(each) {
  const {service, instance, address, state, tags} = each;
  // An IPv6 address has brackets only if it has a port.
  const ip = /^\[(.*)\]:\d+$/.exec(address)?.[1] ?? /^([^:]*):\d+$/.exec(address)?.[1] ?? address;
  const dnsName = service ? `${instance}.${service}` : instance;
  const host = each.host_name ?? ip, labels = [...tags, ...Object.entries(each.meta ?? {}).map((pair) => pair.join("="))];
  return {...each, ip, host, labels, dnsName, countsAs: Object.hasOwn(STATE_CLASSES, state) ? state : "failing",
          searchText: [dnsName, host, address, state, labels].join(" ").toLowerCase()};
}

async function askServices() {
  try {
    const answer = await get("/cluster/services?state=all", SERVICES_TIMEOUT_MS);
    const rank = ({countsAs}) => ["lost", "failing", "drained", "healthy"].indexOf(countsAs);
    instances = answer.instances.map(prepareInstance).sort((a, b) => rank(a) - rank(b));
    unlisted = answer.unlisted ?? [];
    show("services-warning", answer.warning ?? "");
    return instances.length ? "" : "To register a service, run on its host: gatehousectl service add NAME --port PORT";
  } catch (error) {
    if (!isUnavailable(error)) instances = null;
    throw error;
  } finally {
    showServices();
  }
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

function groupState({healthy, failing, lost}) {
  if (failing || lost) return healthy ? {rank: 1, ...stateCell("degraded", "warn")} : {rank: 0, ...stateCell(failing ? "failing" : "lost", "bad")};
  if (!healthy) return {rank: 2, ...stateCell("drained", "warn")};
  return {rank: 3, ...(unlisted.length ? stateCell("available") : stateCell("healthy", "good"))};
}

function someNames(names) {
  const distinct = [...new Set(names)].sort(), others = distinct.length - NAMES_SHOWN;
  return wrappedCell(distinct.slice(0, NAMES_SHOWN).map(visibleName).join(", ") + (others > 0 ? ` and ${formatCount(others)} more` : "") || "–", "soft");
}

function showLimitedRows(id, items, rowOf) {
  setRows($(id), items.slice(0, rowLimits[id]).map(rowOf));
  $(`more-${id}`).hidden = items.length <= rowLimits[id];
  show(`more-${id}`, `More (${formatCount(rowLimits[id])} of ${formatCount(items.length)} shown)`);
}

// The filter selects rows. Their counts still cover all instances, so that a filter cannot make a service look healthy.
function showGroups(kind, all, found) {
  const lists = new Map(found.map((each) => [each[kind], []]));
  for (const each of all) lists.get(each[kind])?.push(each);
  const groups = [...lists].map(([name, list]) => ({name, list, counts: summarize(list)}));
  const collator = new Intl.Collator("en", {numeric: true});
  groups.sort((a, b) => groupState(a.counts).rank - groupState(b.counts).rank || collator.compare(a.name, b.name));
  show("group-head", kind === "host" ? "Host" : "Service");
  show("group-detail-head", kind === "host" ? "Instance names" : "Tags");
  showLimitedRows("groups", groups, ({name, list, counts}) => ({key: `${kind} ${name}`, cells: [
    groupLink(kind, name), groupState(counts),
    ...Object.keys(STATE_CLASSES).map((state) => numberCell(...countOf(counts, state))),
    someNames(list.flatMap((each) => (kind === "host" ? each.instance : each.tags ?? [])))]}));
}

// A URL may name a host by its address, and a service without its domain: "web" is web.cluster.local, not web.eu.cluster.local.
function openedInstances(kind, name) {
  const all = instances ?? [];
  if (kind !== "service") return all.filter(({host, ip}) => !kind || host === name || ip === name);
  const start = `${name.toLowerCase().replace(/\.$/, "")}.`, depth = ({service}) => service.split(".").length;
  const found = all.filter(({service}) => `${service.toLowerCase()}.`.startsWith(start));
  const least = found.reduce((lowest, each) => Math.min(lowest, depth(each)), Infinity);
  return found.filter((each) => depth(each) === least);
}

const checksCell = ({checks = []}) => ({text: checks.map(({name, state}) => `${visibleName(name)}: ${state ?? "unknown"}`).join("\n") || "–", className: "lines"});

// The reason of a failing instance already consists of its checks' output.
const reasonOf = ({state, reason, checks = []}) => [reason, ...(state === "failing" ? [] : checks.map((each) => each.reason))].filter(Boolean).join("\n");

function showServices() {
  const opened = openedBy(), name = parameter(opened);
  const all = openedInstances(opened, name), counts = summarize(all);
  const words = $("filter").value.toLowerCase().match(/\S+/g) ?? [];
  const found = all.filter(({searchText}) => words.every((word) => searchText.includes(word)));
  show("services-title", opened ? `${opened === "host" ? "Host" : "Service"} ${visibleName(name)}` : "Services in the cluster");
  for (const kind of ["service", "host"]) {
    show(`${kind}-count`, instances ? formatCount(new Set(all.map((each) => each[kind])).size) : "–");
    $(`by-${kind}`).setAttribute("aria-current", !opened && kind === groupedBy());
    $(`by-${kind}`).href = viewUrl("services", {by: kind, ...(words.length && {filter: $("filter").value})});
  }
  for (const state of Object.keys(STATE_CLASSES)) show(`${state}-count`, ...(instances ? countOf(counts, state) : ["–", ""]));
  show("filter-note", words.length && instances ? `${formatCount(found.length)} of ${formatCount(all.length)} instances match` : "");
  $("group-table").hidden = !instances || Boolean(opened);
  $("instance-table").hidden = !instances || !(opened || (words.length && found.length));
  showGroups(groupedBy(), all, opened ? [] : found);
  showLimitedRows("instances", $("instance-table").hidden ? [] : found, (each) => ({key: `${each.dnsName} ${each.address}`, cells: [
    visibleName(each.instance), stateCell(each.state, STATE_CLASSES[each.countsAs]),
    {...groupLink("service", each.service), text: visibleName(each.dnsName)},
    {...groupLink("host", each.host), className: ""}, {text: visibleName(each.address), className: "mono"},
    {text: each.labels.map(visibleName).join("\n") || "–", className: "lines"}, checksCell(each), wrappedCell(reasonOf(each) || "–", "mono")]}));
}

export function startServices() {
  onEnter("services", () => {
    const fromTable = document.activeElement.closest("#services table");
    $("filter").value = parameter("filter") ?? "";
    rowLimits.groups = rowLimits.instances = ROWS_AT_ONCE;
    showServices();
    if (fromTable) $("services-title").focus();
  });
  $("filter").addEventListener("input", () => {
    history.replaceState(null, "", viewUrl("services", {...Object.fromEntries(new URLSearchParams(location.search)), filter: $("filter").value}));
    showServices();
  });
  for (const id of Object.keys(rowLimits)) {
    $(`more-${id}`).addEventListener("click", () => {
      rowLimits[id] += ROWS_AT_ONCE;
      showServices();
      $(id).rows[rowLimits[id] - ROWS_AT_ONCE].querySelector("a").focus();
    });
  }
  poll(null, SERVICES_MS, () => observe("lost", () => get("/cluster/services?state=lost", SERVICES_TIMEOUT_MS)).catch(() => null));  // for the banner
  poll("services", SERVICES_MS, refreshing("services-note", "the services", "#services", askServices));
}
