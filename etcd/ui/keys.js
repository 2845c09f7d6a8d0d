// The Keys view: folders and keys below a prefix. The URL holds the prefix and the selected key, as escapedText() writes them.

import {session} from "./api.js";
import {closeUnusedEditor, openEditor, startEditor} from "./editor.js";
import {$, element, escapedText, formatCount, show, unescapedBytes} from "./format.js";
import {reporting} from "./session.js";
import {SLASH, grantedEntries, readEntries} from "./store.js";
import {selectKey} from "./value.js";
import {navigate, onEnter, parameter, viewUrl} from "./views.js";

const ENTRIES_AT_ONCE = 100;
const LISTING_MS = 3000;  // etcd scans the whole range for each request, so a page of large folders ends early
let listed = null;  // {prefix, bytes, token, next, keys, unconfirmed}: what the list shows and where it continues

function enterKeys() {
  const prefix = parameter("prefix") ?? "";
  if (listed?.prefix !== prefix || listed.token !== session.token || !parameter("key")) {
    const bytes = unescapedBytes(prefix), takeFocus = Boolean(document.activeElement.closest("#key-list, #crumbs"));
    listed = {prefix, bytes, token: session.token, next: bytes, keys: 0};
    $("prefix").value = prefix;
    $("key-list").replaceChildren();
    $("more").hidden = true;
    showCrumbs(bytes);
    moreKeys(takeFocus);
  }
  show("written", "");
  closeUnusedEditor();
  markSelected();
  selectKey(parameter("key"));
}

function showCrumbs(prefix) {
  const crumb = (text, end) => element("li", {}, element("a", {href: viewUrl("keys", {prefix: escapedText(prefix.subarray(0, end))})}, text));
  $("crumbs").replaceChildren(crumb("All keys", 0));
  for (let from = 0, end; from < prefix.length; from = end) {
    end = prefix.indexOf(SLASH, from) + 1 || prefix.length;
    $("crumbs").append(crumb(escapedText(prefix.subarray(from, end)), end));
  }
  $("crumbs").lastChild.firstChild.setAttribute("aria-current", "location");
}

const moreKeys = reporting("key-status", "the keys", async (isLatest, takeFocus) => {
  const list = listed, deadline = performance.now() + LISTING_MS;
  let added = 0, found;
  show("key-status", "Loading…", "note");
  do {
    try {
      found = await readEntries(list.bytes, list.next, ENTRIES_AT_ONCE - added);
    } catch (error) {
      if (error.code !== 7 || !(session.token || session.byCertificate)) throw error;
      return listGrants(list.bytes, isLatest, takeFocus);
    }
    if (!isLatest()) return "";
    addEntries(found.entries, takeFocus && added === 0);
    added += found.entries.length;
    list.next = found.next;
    list.keys += found.entries.reduce((sum, {count}) => sum + count, 0);
    list.unconfirmed ||= found.unconfirmed;
    $("more").hidden = found.remaining === 0;
  } while (found.remaining > 0 && added < ENTRIES_AT_ONCE && performance.now() < deadline);
  const total = list.keys + found.remaining;
  return (total === 0 ? "No matching keys." : `${formatCount(list.keys)} of ${formatCount(total)} keys`) + (list.unconfirmed ? " (read without a quorum)" : "");
});

async function listGrants(prefix, isLatest, takeFocus) {
  const entries = await grantedEntries(prefix).catch(() => []);
  if (isLatest()) addEntries(entries, takeFocus);
  const rest = entries.some(({partial}) => partial) ? " For more keys of a range, enter a longer prefix." : "";
  return `You may not list all of these keys. ${entries.length ? "Your roles include the following." : "Enter a prefix that you may read."}${rest}`;
}

function addEntries(entries, takeFocus) {
  const items = entries.map(entryItem), first = items[0]?.firstChild, tabStop = $("key-list").querySelector("[tabindex='0']");
  $("key-list").append(...items);
  markSelected(!takeFocus);
  if (!first || (tabStop && !takeFocus)) return;
  if (tabStop) tabStop.tabIndex = -1;
  first.tabIndex = 0;
  if (takeFocus) first.focus();
}

function markSelected(scroll = true) {
  const selected = parameter("key");
  for (const button of $("key-list").querySelectorAll("button")) button.setAttribute("aria-current", button.dataset.key === selected);
  // Only the list scrolls, because the page follows the value.
  const list = $("key-list"), row = list.querySelector("[aria-current=true]");
  if (row && scroll) list.scrollTop = Math.min(row.offsetTop, Math.max(list.scrollTop, row.offsetTop + row.offsetHeight - list.clientHeight));
}

function entryItem({name, isFolder, count}) {
  // A key that ends with a slash has no name within its folder.
  const whole = escapedText(name), label = escapedText(name.subarray(listed.bytes.lastIndexOf(SLASH) + 1)) || whole;
  const button = element("button", {type: "button", tabindex: "-1", ...(isFolder ? {class: "folder"} : {"data-key": whole})}, element("span", {}, label));
  if (isFolder) button.append(" ", element("small", {}, `${formatCount(count)} ${count === 1 ? "key" : "keys"}`));
  const url = viewUrl("keys", isFolder ? {prefix: whole} : {prefix: listed.prefix, key: whole});
  button.addEventListener("click", () => navigate(url));
  return element("li", {}, button);
}

const folderOf = (key) => key.slice(0, key.lastIndexOf("/") + 1);

function showWritten(action, key, message) {
  const prefix = action === "create" ? folderOf(key) : listed.prefix;
  if (action === "create" || action === "delete") listed = null;
  navigate(viewUrl("keys", action === "delete" ? {prefix} : {prefix, key}));
  show("written", message);
  $("written").focus();
}

// One stop of the Tab key for the whole list; arrows move within it.
function moveInList(event) {
  if (event.key === "ArrowLeft" && !event.altKey && !event.metaKey) return $("crumbs").lastChild.previousSibling?.firstChild.click();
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
  $("more").addEventListener("click", () => moreKeys(true));
  $("new-key").addEventListener("click", () => openEditor("create", listed.prefix));
  startEditor(showWritten, () => selectKey(parameter("key")));
  $("key-list").addEventListener("keydown", moveInList);
  document.addEventListener("keydown", (event) => {
    const typing = event.target.matches("textarea, input:not([type=checkbox])");
    if (event.key !== "/" || typing || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    if ($("keys").hidden) navigate(viewUrl("keys", {}));
    $("prefix").focus();
  });
}
