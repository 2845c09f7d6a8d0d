// The selected key: its value, its lease and its earlier versions.

import {call} from "./api.js";
import {$, element, escapedText, formatBytes, formatCount, formatId, fromBase64, hexDump, show, toBase64, unescapedBytes} from "./format.js";
import {timeLeft} from "./leases.js";
import {reporting} from "./session.js";

const VALUE_SHOWN = 64 * 1024, PREVIEW_LENGTH = 60, VERSIONS_AT_ONCE = 10;
let versions = [];  // newest first
let shownValue = new Uint8Array();

export const selectKey = reporting("value-status", "this key", async (isLatest, key) => {
  $("value").hidden = true;
  if (!key) return "Select a key to see its value and history.";
  const pair = (await call("/v3/kv/range", {key: toBase64(unescapedBytes(key))})).kvs?.[0];
  if (!isLatest()) return "";
  if (!pair) return "This key does not exist.";
  versions = [];
  $("versions").replaceChildren();
  show("value-key", escapedText(fromBase64(pair.key)));
  addVersion(pair).click();
  $("value").hidden = false;
  olderVersions();
  return "";
});

function addVersion(pair) {
  versions.push(pair);
  const preview = escapedText(fromBase64(pair.value).subarray(0, VALUE_SHOWN)).slice(0, PREVIEW_LENGTH);
  const button = element("button", {type: "button"}, element("span", {class: "soft"}, `revision ${pair.mod_revision} `), preview);
  button.addEventListener("click", () => {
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
    const found = await call("/v3/kv/range", {key, revision: String(BigInt(revision) - 1n)}).catch((error) => {
      if (!/compacted/.test(error.message)) throw error;
    });
    if (!isLatest()) return "";
    if (!found?.kvs) return "Older versions have been compacted.";
    addVersion(found.kvs[0]);
  }
  return "These are all versions since the key was created.";
});

function showVersion(pair) {
  shownValue = fromBase64(pair.value);
  const lease = element("span", {}, formatId(pair.lease) || "none");
  const facts = {Created: formatCount(pair.create_revision), Modified: formatCount(pair.mod_revision), Version: formatCount(pair.version),
                 Size: formatBytes(shownValue.length), Lease: lease};
  $("value-facts").replaceChildren(...Object.entries(facts).map(([name, text]) => element("div", {}, element("dt", {}, name), element("dd", {}, text))));
  showValue();
  if (!pair.lease) return;
  call("/v3/lease/timetolive", {ID: pair.lease}).then(timeLeft, (error) => error.message).then((text) => lease.append(` (${text})`));
}

function showValue() {
  const part = shownValue.subarray(0, VALUE_SHOWN);
  show("value-note", part.length < shownValue.length ? `Showing the first ${formatBytes(part.length)}` : "");
  show("value-text", $("as-hex").checked ? hexDump(part) : escapedText(part, true));
}

export function startValue() {
  $("as-hex").addEventListener("change", showValue);
  $("older").addEventListener("click", olderVersions);
}
