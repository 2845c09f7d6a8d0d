// The Usage view: who sends the requests, and which prefixes take up the space. The server allows it for root only.

import {get, session} from "./api.js";
import {$, escapedText, formatBytes, formatCount, formatRate, fromBase64, numberCell, setRows, show, unescapedBytes, wrappedCell} from "./format.js";
import {unlessRefused} from "./refusals.js";
import {reporting} from "./session.js";
import {onEnter, poll} from "./views.js";

const TOP_MS = 5000, SCAN_TIMEOUT_MS = 120000;

async function getAsRoot(path, timeoutMs) {
  return get(path, timeoutMs).catch((error) => {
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
  const table = answer[$("top-scope").value] ?? answer.proxy;
  const perSecond = (total) => (1000 * total) / Math.max(table.window_ms, 1);
  setRows($("top"), table[$("top-by").value].map((row) => ({key: row.name, cells: [
    wrappedCell(row.name || "–", "mono"), ...[row.requests, row.writes, row.errors].map((each) => numberCell(formatRate(perSecond(each)))),
    ...[row.received_bytes, row.sent_bytes].map((each) => numberCell(formatBytes(perSecond(each)))), numberCell(formatCount(row.watches))]})));
  const missing = (answer.members ?? []).filter((each) => each.error).map(({name, error}) => `${name} is not included: ${error}.`);
  return [answer.cluster ? "" : "Only the requests to this proxy are shown.", ...missing].join(" ").trim();
});

// This scans the database, so it runs only when the user asks, never on a timer or on opening a URL.
const measureSpace = reporting("du-note", "the space in use", async (isLatest) => {
  show("du-note", "Scanning…", "note");
  setRows($("du"), []);
  const prefix = Array.from(unescapedBytes($("du-prefix").value), (byte) => "%" + byte.toString(16).padStart(2, "0")).join("");
  const {total, rows, revision} = await getAsRoot(`/usage/du?depth=1&limit=50&prefix=${prefix}`, SCAN_TIMEOUT_MS);
  if (!isLatest()) return "";
  setRows($("du"), rows.map((row) => ({key: row.prefix ?? "", cells: [
    {...wrappedCell(row.name, "mono"), href: row.name.endsWith("/") ? "#du" : ""}, numberCell(formatCount(row.keys)),
    numberCell(formatBytes(row.live_bytes)), numberCell(formatCount(row.history_revisions)), numberCell(formatBytes(row.history_bytes))]})));
  return `${formatCount(total.keys)} keys, ${formatBytes(total.live_bytes)} live and ${formatBytes(total.history_bytes)} of history at revision ${revision}`;
});

export function startUsage() {
  poll("usage", TOP_MS, askTop);
  let user = session.user;
  onEnter("usage", () => {
    if (user === session.user) return;
    user = session.user;
    setRows($("du"), []);
    show("du-note", "This scans the database.", "note");
  });
  $("top-form").addEventListener("change", askTop);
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
