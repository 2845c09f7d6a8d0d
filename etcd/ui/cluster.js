// The Cluster view: leader, members, alarms and autopilot.

import {call, get} from "./api.js";
import {happened, reportConditions} from "./events.js";
import {$, formatBytes, formatCount, formatId, formatTime, numberCell, setRows, show, stateCell, wrappedCell} from "./format.js";
import {currentDatabases, observe, showHealth} from "./health.js";
import {nameOf, nameOfHex, noteNames} from "./names.js";
import {statusUnlessRefused, unlessLocked} from "./refusals.js";
import {refreshing, reporting} from "./session.js";
import {isProxy, poll} from "./views.js";

const STATUS_MS = 1000, MEMBERS_MS = 2000, SLOW_MS = 5000;
const FRESH_MS = 6000;  // the age of a member's line that is still "now": a question and its time limit

const told = new Map();      // by member ID: {status, at}
const failures = new Map();  // by member ID in hexadecimal: why it did not answer
const refusals = new Set();  // the same IDs, of members that run but do not tell their status
let members = [];
let leader = null, term = 0n, termHeardAt = 0;  // as of the highest term heard of
const memberUrls = new Map();  // by member ID; a proxy puts its own URL in the member list
const withPage = new Set();    // the IDs of Gatehouse members; etcd has no page

// A member asks an etcd peer on its client port, without credentials. etcd refuses that if it requires them or has no gateway.
const isRefusal = (error) => /\/v3\/maintenance\/status: status 40[0134]$/.test(error);

async function askStatus() {
  const status = await statusUnlessRefused(() => call("/v3/maintenance/status", {}));
  take(status);
  const heard = BigInt(status.raftTerm ?? 0);
  const leads = status.leader ?? "0";
  // What a member says of an older term is no news, unless that persists, as after a restore.
  if (heard >= term || Date.now() - termHeardAt > FRESH_MS) [term, termHeardAt] = [heard, Date.now()];
  if (heard === term && leads !== leader) {
    if (leader !== null) {
      happened(leads === "0" ? `${nameOf(status.header.member_id)} has no leader` : `${nameOf(leads)} is the leader, term ${heard}`, leads === "0");
    }
    leader = leads;
  }
  showCluster(status);
  const health = healthOf(status);
  reportConditions("alarms", new Map(health.alarms.map(({type, id, member}) => (
    [`${type} ${id}`, [`Alarm ${type} was raised on ${member}`, `Alarm ${type} was cleared on ${member}`]]))));
  return health;
}

// Alarms are taken from the status because the Alarm RPC needs a quorum.
function healthOf(status) {
  const alarms = [], errors = [];
  for (const text of status.errors ?? []) {
    const [, id, type] = /^(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)/.exec(text) ?? [];
    if (type) alarms.push({type, id, member: formatId(id) ? nameOf(id) : "the cluster"});
    else if (text !== "etcdserver: no leader") errors.push(text);
  }
  return {get name() { return nameOf(status.header.member_id); },  // the member list may arrive later
          hasLeader: Boolean(formatId(status.leader)), alarms, errors,
          size: Number(status.dbSize ?? 0), quota: Number(status.dbSizeQuota ?? 0)};
}

function take(status) {
  told.set(status.header.member_id, {status, at: Date.now()});
  failures.delete(formatId(status.header.member_id));
}

// Whoever is asked asks the others, too.
async function askAll() {
  const all = await unlessLocked("members", () => get("/ui/members"));
  showAutopilot(all.autopilot);
  showHistories(all.members);
  refusals.clear();
  for (const {status, history, who, error, id, url} of all.members) {
    if (history) withPage.add(status.header.member_id);
    if (url) memberUrls.set(id, url);
    if (status?.header) take(status);
    else if (isRefusal(error)) refusals.add(formatId(id) || who);
    else if (who) failures.set(formatId(id) || who, error);
  }
  for (const id of refusals) failures.delete(id);
  for (const [id, {at}] of told) if (refusals.has(formatId(id)) && Date.now() - at >= FRESH_MS) told.delete(id);
  const silent = all.members.filter(({status, error}) => !status?.header && !isRefusal(error));
  reportConditions("silence", new Map(silent.map(({who, name}) => (
    [who, [`${name || nameOfHex(who)} has stopped responding`, `${name || nameOfHex(who)} responds again, or has been removed`]]))));
  const failureOf = (error) => (isRefusal(error) ? undefined : error || "no response");
  return {waiting: all.autopilot?.waiting,
          get listed() { return members.length; },  // the list may arrive later
          all: all.members.map(({status, who, name, error}) => (status?.header ? healthOf(status) : {name: name || nameOfHex(who), failure: failureOf(error)}))};
}

function roleOf(id, member, status) {
  if (member.name === undefined && !status) return {text: "not started", className: ""};
  if (failures.has(formatId(id))) return {text: "unknown", className: "bad"};
  const leads = id === (leader ?? status?.leader);
  const role = leads ? "leader" : member.isLearner ?? status?.isLearner ? "learner" : "follower";
  if (status && healthOf(status).errors.length) return {text: `${role}, failing`, className: "bad"};
  if (status && !healthOf(status).hasLeader) return {text: "no leader", className: "bad"};
  return {text: role, className: leads ? "good" : ""};
}

function lastAnswerOf(id, at) {
  const age = at ? Date.now() - at : Infinity;
  if (age < FRESH_MS && !failures.has(formatId(id))) return {text: "now", className: ""};
  if (refusals.has(formatId(id))) return {text: "status refused", className: ""};
  const failed = failures.has(formatId(id));
  if (!at) return failed ? {text: "no response", className: "bad"} : {text: "not checked", className: "soft"};
  return {text: `${Math.round(age / 1000)} s ago`, className: failed ? "bad" : "soft"};
}

function showCluster(status) {
  show("leader", leader === "0" ? "none" : nameOf(leader), leader === "0" ? "bad" : "");
  show("revision", formatCount(status.header.revision));
  const {alarms} = healthOf(status);
  show("alarms", alarms.map(({type, member}) => `${type} (${member})`).join(", ") || "none", alarms.length ? "bad" : "good");
}

// The fullest member, because it is the first to stop all writes.
function showDatabase() {
  const [fullest] = currentDatabases();
  if (!fullest) return;
  const {size, quota, share} = fullest;
  show("database", quota ? `${formatBytes(size)} of ${formatBytes(quota)}` : formatBytes(size));
  $("quota").value = share;
}

function showMembers() {
  showDatabase();
  const ids = new Set([...members.map((each) => each.ID), ...told.keys()]);
  setRows($("members"), [...ids].map((id) => {
    const member = members.find((each) => each.ID === id) ?? {};
    const {status, at} = told.get(id) ?? {};
    return {key: id, cells: [
      nameOf(id), {text: formatId(id), className: "mono"}, {...roleOf(id, member, status), pill: true},
      {text: formatBytes(status?.dbSize), className: "n"},
      {text: formatBytes(status?.dbSizeInUse), className: "n"}, status?.version ?? "–",
      lastAnswerOf(id, at),
      clientLink(member)]};
  }));
  setRows($("raft"), [...ids].map((id) => {
    const {raftTerm, raftIndex, raftAppliedIndex} = told.get(id)?.status ?? {};
    return {key: id, cells: [nameOf(id), ...[raftTerm, raftIndex, raftAppliedIndex].map((each) => numberCell(formatCount(each)))]};
  }));
}

// A member's own page. Its URL is what a member said of itself: only what is HTTP becomes a link.
function clientLink(member) {
  const text = (isProxy ? memberUrls.get(member.ID) : member.clientURLs?.[0]) ?? "–";
  if (!withPage.has(member.ID)) return text;
  try {
    const url = new URL("/ui", text);
    if (url.protocol === "http:" || url.protocol === "https:") return {text, href: url.href};
  } catch { /* shown as text */ }
  return text;
}

async function askMembers() {
  const list = await unlessLocked("member list", () => call("/v3/cluster/member/list", {linearizable: false}));
  members = list.members ?? [];
  noteNames(members);
  for (const id of told.keys()) if (!members.some((each) => each.ID === id)) told.delete(id);
  showMembers();
}

function showHistories(all) {
  const groups = new Map();  // by history ID
  for (const {status, history} of all.filter((each) => each.history)) {
    if (!groups.has(history.id)) groups.set(history.id, {description: history.description, names: []});
    groups.get(history.id).names.push(nameOf(status.header.member_id));
  }
  const lines = [...groups.values()].map(({description, names}) => `History${groups.size > 1 ? ` of ${names.join(", ")}` : ""}: ${description}.`);
  const conflict = groups.size - Number(groups.has("unknown")) > 1;
  show("histories", lines.join(" "));
  show("conflict-note", conflict ? `${lines.join(" ")} These members refuse each other. The log of one without a leader lists the choices.` : "",
       conflict ? "bad" : "");
}

function showAutopilot(autopilot) {
  $("autopilot").hidden = !autopilot;
  if (!autopilot) return;
  show("autopilot-note", autopilot.waiting ? `Waiting: ${autopilot.waiting}` : "", "warn");
  setRows($("actions"), (autopilot.actions ?? []).map((each) => ({key: `${each.unix_ms} ${each.action}`, cells: [
    formatTime(each.unix_ms), each.action, each.member || "–", wrappedCell(each.reason),
    each.error ? wrappedCell(each.error, "bad") : stateCell("done", "good")]})));
}

export function startCluster() {
  // In every view, for the banners and so that no leader change is missed.
  poll(null, STATUS_MS, refreshing("status-note", "the cluster", ".from-status", async () => {
    await observe("status", askStatus).finally(showMembers);
  }));
  poll(null, SLOW_MS, reporting("members-note", "the members", askMembers));
  poll(null, MEMBERS_MS, () => observe("members", askAll).then(showMembers, showMembers));  // a banner shows the failure
  document.addEventListener("visibilitychange", showHealth);  // a hidden tab does not poll
}
