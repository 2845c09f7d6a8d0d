// The Keys view: a read-only list of keys. The URL holds the prefix and the selected key, as escapedText() writes them.

import {call, session} from "./api.js";
import {$, element, escapedText, formatCount, fromBase64, show, toBase64, unescapedBytes} from "./format.js";
import {reporting} from "./session.js";
import {selectKey} from "./value.js";
import {navigate, onEnter, parameter, viewUrl} from "./views.js";

const KEYS_AT_ONCE = 100;
let listed = null;  // {prefix, token, next, end}: what the list shows and where it continues

// The first key after all that begin with `prefix`; a single zero byte means: no end.
function endOf(prefix) {
  const end = Array.from(prefix);
  while (end.length && end.at(-1) === 0xff) end.pop();
  if (!end.length) return Uint8Array.of(0);
  end[end.length - 1] += 1;
  return Uint8Array.from(end);
}

function enterKeys() {
  const prefix = parameter("prefix") ?? "";
  if (listed?.prefix !== prefix || listed.token !== session.token) {
    const bytes = unescapedBytes(prefix);
    listed = {prefix, token: session.token, next: bytes.length ? bytes : Uint8Array.of(0), end: endOf(bytes)};
    $("prefix").value = prefix;
    $("key-list").replaceChildren();
    $("more").hidden = true;
    show("key-status", "Loading…", "note");
    moreKeys();
  }
  markSelected();
  selectKey(parameter("key"));
}

const moreKeys = reporting("key-status", "the keys", async (isLatest) => {
  const request = {key: toBase64(listed.next), range_end: toBase64(listed.end), limit: KEYS_AT_ONCE, keys_only: true};
  const found = await call("/v3/kv/range", request).catch((error) => {
    if (error.code === 7) error.message += ". Enter a prefix that you may read.";
    throw error;
  });
  if (!isLatest()) return "";
  const before = $("key-list").childElementCount;
  const keys = (found.kvs ?? []).map((each) => fromBase64(each.key));
  $("key-list").append(...keys.map(keyItem));
  $("more").hidden = !found.more;
  markSelected();
  if (keys.length) {
    listed.next = Uint8Array.from([...keys.at(-1), 0]);
    const buttons = [...$("key-list").querySelectorAll("button")];
    buttons.forEach((button, at) => { button.tabIndex = at === before ? 0 : -1; });
    if (before > 0) buttons[before].focus();
  }
  const total = before + Number(found.count ?? 0);
  return total === 0 ? "No matching keys." : `${formatCount(before + keys.length)} of ${formatCount(total)} keys`;
});

function markSelected() {
  const selected = parameter("key");
  for (const button of $("key-list").querySelectorAll("button")) button.setAttribute("aria-current", button.textContent === selected);
}

function keyItem(key) {
  const button = element("button", {type: "button", tabindex: "-1"}, escapedText(key));
  button.addEventListener("click", () => navigate(viewUrl("keys", {prefix: listed.prefix, key: escapedText(key)})));
  return element("li", {}, button);
}

// One stop of the Tab key for the whole list; arrows move within it.
function moveInList(event) {
  const buttons = [...$("key-list").querySelectorAll("button")];
  const at = buttons.indexOf(document.activeElement);
  const to = {ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: buttons.length - 1}[event.key];
  if (at < 0 || to === undefined || !buttons[to]) return;
  event.preventDefault();
  buttons[at].tabIndex = -1;
  buttons[to].tabIndex = 0;
  buttons[to].focus();
}

export function startKeys() {
  onEnter("keys", enterKeys);
  $("key-form").addEventListener("submit", (event) => {
    event.preventDefault();
    listed = null;
    navigate(viewUrl("keys", {prefix: $("prefix").value}));
  });
  $("more").addEventListener("click", moreKeys);
  $("key-list").addEventListener("keydown", moveInList);
  document.addEventListener("keydown", (event) => {
    const typing = event.target instanceof HTMLInputElement && event.target.type !== "checkbox";
    if (event.key !== "/" || typing || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    if ($("keys").hidden) navigate("/ui/keys");
    $("prefix").focus();
  });
}
