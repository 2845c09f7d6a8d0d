// The selected key: its value, its lease and its earlier versions.

import {call} from "./api.js";
import {showDiff} from "./diff.js";
import {chooseVersion, openEditor} from "./editor.js";
import {$, element, escapedText, formatBytes, formatCount, formatId, formatTime, fromBase64, hexDump, reveal, show, toBase64, unescapedBytes} from "./format.js";
import {countdownOf} from "./leases.js";
import {reporting} from "./session.js";
import {isReadOnly, readRange} from "./store.js";
import {describeFormat, editableForm, readableText, shownPart} from "./text.js";
import {parameter, viewUrl} from "./views.js";

const PREVIEW_LENGTH = 200, VERSIONS_AT_ONCE = 10;
let versions = [];  // newest first
let shownPair = null, readOnly = false;

export const selectKey = reporting("value-status", "this key", async (isLatest, key) => {
  $("value").hidden = true;
  if (!key) return "Select a key to see its value and history.";
  show("value-status", "Loading…", "note");
  const found = await readRange({key: toBase64(unescapedBytes(key))}), pair = found.kvs?.[0];
  if (!isLatest()) return "";
  const when = `Read on ${formatTime(Date.now())}${found.unconfirmed ? " without a quorum, so it may be out of date" : ""}.`;
  if (!pair) return `This key does not exist. ${when}`;
  versions = [];
  readOnly = false;
  $("versions").replaceChildren();
  $("compare").replaceChildren(element("option", {value: ""}, "nothing"));
  show("value-read", when, found.unconfirmed ? "warn" : "note");
  show("value-key", escapedText(fromBase64(pair.key)));
  addVersion(pair).click();
  $("value").hidden = false;
  if ($("editor").hidden && !$("written").textContent && !parameter("lease")) ["value-text", "value-key"].forEach(reveal);
  olderVersions();
  isReadOnly(pair.key).then((found) => {
    if (!isLatest() || !found) return;
    readOnly = true;
    showValue();
  }, () => null);
  return "";
});

function addVersion(pair) {
  versions.push(pair);
  $("compare").append(element("option", {value: pair.mod_revision}, `revision ${pair.mod_revision}`));
  const preview = readableText(fromBase64(pair.value), false).replace(/\n\s*/g, " ↵ ").slice(0, PREVIEW_LENGTH);
  const button = element("button", {type: "button"}, element("span", {class: "soft"}, `revision ${pair.mod_revision} `), preview);
  button.addEventListener("click", (event) => {
    if (event.isTrusted && !chooseVersion(pair === versions[0] ? null : pair)) return;
    for (const each of $("versions").querySelectorAll("button")) each.setAttribute("aria-current", each === button);
    showVersion(pair);
  });
  $("versions").append(element("li", {}, button));
  return button;
}

// Each version is found by reading the key just before its next modification.
const olderVersions = reporting("history-note", "the history", async (isLatest) => {
  $("older").hidden = true;
  for (let count = 0; versions.at(-1).version !== "1"; count += 1) {
    if (count === VERSIONS_AT_ONCE) {
      $("older").hidden = false;
      return "";
    }
    const {key, mod_revision: revision} = versions.at(-1);
    const found = await readRange({key, revision: String(BigInt(revision) - 1n)}).catch((error) => {
      if (!/compacted/.test(error.message)) throw error;
    });
    if (!isLatest()) return "";
    if (!found?.kvs) return "Older versions have been compacted.";
    addVersion(found.kvs[0]);
  }
  return "These are all versions since the key was created.";
});

const leaseLink = (id) => element("a", {href: viewUrl("keys", {prefix: parameter("prefix") ?? "", key: parameter("key"), lease: id})}, formatId(id));

function showVersion(pair) {
  shownPair = pair;
  const bytes = fromBase64(pair.value);
  const lease = element("span", {}, pair.lease ? leaseLink(pair.lease) : "none");
  const facts = {Created: formatCount(pair.create_revision), Modified: formatCount(pair.mod_revision), Version: formatCount(pair.version),
                 Size: formatBytes(bytes.length), Format: describeFormat(bytes), Lease: lease};
  $("value-facts").replaceChildren(...Object.entries(facts).map(([name, text]) => element("div", {}, element("dt", {}, name), element("dd", {}, text))));
  $("as-json").parentElement.hidden = !facts.Format.startsWith("JSON");
  showValue();
  if (!pair.lease) return;
  const asked = Date.now();
  call("/v3/lease/timetolive", {ID: pair.lease}).then((answer) => countdownOf(answer, asked), (error) => error.message)
    .then((time) => lease.append(" (", time, ")"));
}

function showValue() {
  const bytes = fromBase64(shownPair.value), part = shownPart(bytes);
  const asHex = $("as-hex").checked, formatJson = $("as-json").checked;
  const isEarlier = shownPair !== versions[0];
  const refusal = readOnly ? "Your roles may only read this key." : isEarlier ? "This is an earlier version." : editableForm(bytes).refusal;
  $("edit").disabled = Boolean(refusal);
  $("delete").disabled = readOnly || isEarlier;
  $("restore").hidden = readOnly || !isEarlier;
  const notes = [part.length < bytes.length && `Showing the first ${formatBytes(part.length)}.`, refusal];
  const [newer, older] = versions.filter((each) => each === shownPair || each.mod_revision === $("compare").value);
  if (older) {
    notes.push(`Changes from revision ${older.mod_revision} to ${newer.mod_revision}:`);
    showDiff($("value-text"), fromBase64(older.value), fromBase64(newer.value), {asHex, formatJson});
  } else {
    $("value-text").replaceChildren(asHex ? hexDump(part) : readableText(bytes, formatJson));
  }
  show("value-note", notes.filter(Boolean).join(" "));
}

export function startValue() {
  for (const id of ["as-hex", "as-json", "compare"]) $(id).addEventListener("change", showValue);
  for (const action of ["edit", "delete"]) $(action).addEventListener("click", () => openEditor(action, $("value-key").textContent, shownPair));
  $("restore").addEventListener("click", () => openEditor("restore", $("value-key").textContent, versions[0], shownPair));
  $("older").addEventListener("click", olderVersions);
}
