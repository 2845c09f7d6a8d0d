// The leases in the Keys view. Each costs a request, so they are loaded on demand and in pages.

import {call} from "./api.js";
import {$, escapedText, formatCount, formatDuration, formatId, fromBase64, numberCell, setRows, wrappedCell} from "./format.js";
import {reporting} from "./session.js";
import {viewUrl} from "./views.js";

const LEASES_AT_ONCE = 20;
let leaseIds = [], leaseRows = [];

export function timeLeft({TTL = 0, grantedTTL = 0}) {
  return Number(TTL) < 0 ? "expired" : `${formatDuration(Number(TTL))} of ${formatDuration(Number(grantedTTL))} left`;
}

async function leaseRow(id) {
  const name = {text: formatId(id), className: "mono"};
  try {
    const lease = await call("/v3/lease/timetolive", {ID: id, keys: true});
    const keys = (lease.keys ?? []).map((each) => escapedText(fromBase64(each))).sort();
    const first = keys.length ? {...wrappedCell(keys[0], "mono"), href: viewUrl("keys", {prefix: keys[0], key: keys[0]})} : "–";
    return {key: id, cells: [name, timeLeft(lease), numberCell(formatCount(keys.length)), first]};
  } catch (error) {
    return {key: id, cells: [name, "–", numberCell("–"), wrappedCell(error.message, "soft")]};
  }
}

const loadLeases = reporting("leases-note", "the leases", async (isLatest, fromStart) => {
  const ids = fromStart ? ((await call("/v3/lease/leases", {})).leases ?? []).map((each) => each.ID) : leaseIds;
  const kept = fromStart ? [] : leaseRows;
  const added = await Promise.all(ids.slice(kept.length, kept.length + LEASES_AT_ONCE).map(leaseRow));
  if (!isLatest()) return "";
  [leaseIds, leaseRows] = [ids, [...kept, ...added]];
  setRows($("leases"), leaseRows);
  $("more-leases").hidden = leaseRows.length === ids.length;
  return ids.length ? `${formatCount(leaseRows.length)} of ${formatCount(ids.length)} leases` : "No leases.";
});

export function startLeases() {
  $("list-leases").addEventListener("click", () => loadLeases(true));
  $("more-leases").addEventListener("click", () => loadLeases(false));
}
