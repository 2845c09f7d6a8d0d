// The leases in the Keys view. Each costs a request, so they are loaded on demand and in pages.

import {call} from "./api.js";
import {$, countOfNoun, element, escapedText, formatCount, formatDuration, formatId, fromBase64, reveal, setText} from "./format.js";
import {reporting} from "./session.js";
import {onEnter, parameter, poll, viewUrl} from "./views.js";

const LEASES_AT_ONCE = 20, KEYS_AT_ONCE = 100, COUNTDOWN_MS = 500;
let leaseIds = [];

// The page does not see renewals, so the time is a lower bound.
function showTimeLeft(node) {
  const left = (node.dataset.endsAt - Date.now()) / 1000, granted = formatDuration(Number(node.dataset.granted));
  setText(node, left > 0 ? `${formatDuration(left)} of ${granted} left` : `expired, unless renewed for another ${granted}`);
}

// A node that counts down the time in a LeaseTimeToLive response, which was requested at `askedMs`.
export function countdownOf({TTL = 0, grantedTTL = 0}, askedMs) {
  if (Number(TTL) < 0) return "expired";
  const node = element("span", {"data-ends-at": askedMs + 1000 * Number(TTL), "data-granted": grantedTTL});
  showTimeLeft(node);
  return node;
}

// Links to the keys, in a box that opens if there are several.
function keyLinks(keys) {
  const link = (key) => element("a", {class: "wrap mono", href: viewUrl("keys", {prefix: key, key})}, key);
  if (keys.length <= 1) return keys.map(link)[0] ?? "–";
  const list = element("ul"), more = element("button", {type: "button"}, "More");
  const extend = () => {
    list.append(...keys.slice(list.childElementCount, list.childElementCount + KEYS_AT_ONCE).map((key) => element("li", {}, link(key))));
    more.hidden = list.childElementCount === keys.length;
  };
  more.addEventListener("click", extend);
  extend();
  return element("details", {}, element("summary", {}, countOfNoun(keys.length, "key")), list, more);
}

async function leaseRow(id) {
  const asked = Date.now();
  const [time, keys] = await call("/v3/lease/timetolive", {ID: id, keys: true}).then(
    (lease) => [countdownOf(lease, asked), keyLinks((lease.keys ?? []).map((each) => escapedText(fromBase64(each))).sort())],
    (error) => ["–", element("span", {class: "wrap soft"}, error.message)]);
  return element("tr", {}, element("td", {class: "mono"}, formatId(id)), element("td", {"data-label": "Time to live"}, time),
                 element("td", {"data-label": "Keys"}, keys));
}

const loadLeases = reporting("leases-note", "the leases", async (isLatest, fromStart) => {
  const ids = fromStart ? ((await call("/v3/lease/leases", {})).leases ?? []).map((each) => each.ID) : leaseIds;
  const kept = fromStart ? [] : [...$("leases").rows];
  const added = await Promise.all(ids.slice(kept.length, kept.length + LEASES_AT_ONCE).map(leaseRow));
  if (!isLatest()) return "";
  leaseIds = ids;
  $("leases").replaceChildren(...kept, ...added);
  const shown = $("leases").rows.length;
  $("more-leases").hidden = shown === ids.length;
  if (fromStart) reveal("leases");
  return ids.length ? `${formatCount(shown)} of ${formatCount(ids.length)} leases` : "No leases.";
});

// For the URL's ?lease=ID. Users who may not list all leases can still look one up.
const showLease = reporting("leases-note", "this lease", async (isLatest, id) => {
  const row = await leaseRow(id);
  if (!isLatest()) return "";
  $("leases").replaceChildren(row);
  $("more-leases").hidden = true;
  reveal("leases");
  return "";
});

export function startLeases() {
  onEnter("keys", () => /^-?\d+$/.test(parameter("lease")) && showLease(parameter("lease")));
  $("list-leases").addEventListener("click", () => loadLeases(true));
  $("more-leases").addEventListener("click", () => loadLeases(false));
  poll("keys", COUNTDOWN_MS, () => document.querySelectorAll("[data-ends-at]").forEach(showTimeLeft));
}
