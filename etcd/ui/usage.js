// The Usage view: who sends the requests, and which prefixes take up the space. The server allows it for root only.

import {ApiError, get, isUnavailable, session} from "./api.js";
import {$, escapedText, formatBytes, formatCount, formatRate, fromBase64, numberCell, reveal, setRows, show, unescapedBytes, wrappedCell} from "./format.js";
import {unlessRefused} from "./refusals.js";
import {reporting} from "./session.js";
import {onEnter, parameter, poll, viewUrl} from "./views.js";

const TOP_MS = 5000, SCAN_TIMEOUT_MS = 120000;
const LOCAL_HOST = /^(127[\d.]+|\[?::1\]?|unix)$/;
const FIELDS = {by: "top-by", sort: "top-sort", scope: "top-scope", prefix: "du-prefix"};  // by URL parameter

function saveSelection() {
  history.replaceState(history.state, "", viewUrl("usage", Object.entries(FIELDS).map(([name, id]) => [name, $(id).value])));
}

function loadSelection() {
  for (const [name, id] of Object.entries(FIELDS)) {
    $(id).value = parameter(name) ?? $(id).value;
    if ($(id).selectedIndex === -1) $(id).selectedIndex = 0;
  }
}

async function getAsRoot(path, timeoutMs) {
  return get(path, timeoutMs).catch((error) => {
    if (session.leaderless && isUnavailable(error)) {
      throw new ApiError(503, 14, "The cluster has no quorum, so no member can confirm that you may see this.");
    }
    if (error.code === 7) error.message = "This requires the root role.";
    throw error;
  });
}

const askTop = reporting("top-note", "the usage", async (isLatest) => {
  const answer = await unlessRefused("top", () => getAsRoot(`/usage/top?limit=20&window=60&sort=${$("top-sort").value}`)).catch((error) => {
    setRows($("top"), []);
    throw error;
  });
  if (!isLatest()) return "";
  $("top-scope").parentElement.hidden = !(answer.cluster && answer.proxy);
  const table = answer[$("top-scope").value] ?? answer.proxy ?? answer.cluster;
  const perSecond = (total) => (1000 * total) / Math.max(table.window_ms, 1);
  setRows($("top"), table[$("top-by").value].map((row) => ({key: row.name, cells: [
    wrappedCell(row.port ? `${row.name} (port ${row.port})` : row.name || "–", "mono"),
    ...[row.requests, row.writes, row.errors].map((each) => numberCell(formatRate(perSecond(each)))),
    ...[row.received_bytes, row.sent_bytes].map((each) => numberCell(formatBytes(perSecond(each)))), numberCell(formatCount(row.watches))]})));
  const missing = (answer.members ?? []).filter((each) => each.error).map(({name, error}) => `${name} is not included: ${error}.`);
  const ofCluster = table === answer.cluster;
  const refused = (answer.refused ?? []).map(({directory, user, client}) =>
    `Near the quota, this proxy refuses the writes of ${client}${user && ` as ${user}`} to ${directory}.`);
  const unnamed = table[$("top-by").value].some(({name}) => LOCAL_HOST.test(name));
  const ofProxy = ["These are the requests to this proxy, including those that its cache answers.",
                   ...unnamed ? ["A local address without a program stands for connections that have been closed, or are hardly used."] : []];
  return [...refused, ...ofCluster ? missing : ofProxy].join(" ");
});

// This scans the database, so it runs only when the user asks, never on a timer or on opening a URL.
const measureSpace = reporting("du-note", "the space in use", async (isLatest) => {
  show("du-note", "Scanning…", "note");
  setRows($("du"), []);
  saveSelection();
  $("du-up").hidden = $("du-prefix").value === "";
  const prefix = Array.from(unescapedBytes($("du-prefix").value), (byte) => "%" + byte.toString(16).padStart(2, "0")).join("");
  const {total, rows, revision, live_only: liveOnly, file_bytes: fileBytes} = await getAsRoot(`/usage/du?depth=1&limit=50&prefix=${prefix}`, SCAN_TIMEOUT_MS);
  if (!isLatest()) return "";
  setRows($("du"), rows.map((row) => ({key: row.prefix ?? "", cells: [
    {...wrappedCell(row.name, "mono"), href: row.name.endsWith("/") ? "#du" : ""}, numberCell(formatCount(row.keys)),
    numberCell(formatBytes(row.live_bytes)),
    ...[formatCount(row.history_revisions), formatBytes(row.history_bytes)].map((text) => numberCell(liveOnly ? "–" : text))]})));
  reveal("du");
  const live = `${formatCount(total.keys)} keys, ${formatBytes(total.live_bytes)} live`;
  return liveOnly ? `${live} at revision ${revision}, in a file of ${formatBytes(fileBytes)}. etcd does not show the size of its history.`
    : `${live} and ${formatBytes(total.history_bytes)} of history at revision ${revision}`;
});

export function startUsage() {
  onEnter("usage", loadSelection);
  poll("usage", TOP_MS, askTop);
  $("top-form").addEventListener("change", () => {
    saveSelection();
    askTop();
  });
  $("du-up").addEventListener("click", () => {
    $("du-prefix").value = $("du-prefix").value.replace(/[^/]*\/?$/, "");
    measureSpace();
  });
  $("du-form").addEventListener("submit", (event) => {
    event.preventDefault();
    measureSpace();
  });
  $("du").addEventListener("click", (event) => {
    if (!event.target.closest("a")) return;
    event.preventDefault();
    $("du-prefix").value = escapedText(fromBase64(event.target.closest("tr").dataset.key));
    measureSpace();
  });
}
