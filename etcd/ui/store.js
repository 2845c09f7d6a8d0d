// Reads and writes of keys. Folders exist only here: a folder is a prefix that ends with a slash.

import {call, isUnavailable, session} from "./api.js";
import {fromBase64, toBase64} from "./format.js";
import {VALUE_SHOWN} from "./text.js";

export const SLASH = 0x2f;
const SCAN_KEYS = 100, GRANTS_SHOWN = 100, STORE_TIMEOUT_MS = 10000;

// Without a quorum, this reads the member's own copy and sets `unconfirmed` in the response.
export async function readRange(request) {
  if (!session.leaderless) {
    try {
      return await call("/v3/kv/range", request, STORE_TIMEOUT_MS);
    } catch (error) {
      if (!isUnavailable(error) || !session.leaderless) throw error;
    }
  }
  return {...await call("/v3/kv/range", {...request, serializable: true}, STORE_TIMEOUT_MS), unconfirmed: true};
}

// The first key after all that begin with `prefix`; a single zero byte means: no end.
function endOf(prefix) {
  const end = Array.from(prefix);
  while (end.length && end.at(-1) === 0xff) end.pop();
  if (!end.length) return Uint8Array.of(0);
  end[end.length - 1] += 1;
  return Uint8Array.from(end);
}

const rangeOf = (prefix, from = prefix) => ({key: toBase64(from.length ? from : [0]), range_end: toBase64(endOf(prefix))});
const countKeys = async (range) => Number((await readRange({...range, count_only: true})).count ?? 0);

// Reads up to `limit` entries {name, isFolder, count} directly below `prefix`, starting at `from`. Also returns where to
// continue and how many keys remain. A folder costs at most three requests, whatever its size.
export async function readEntries(prefix, from, limit) {
  const found = await readRange({...rangeOf(prefix, from), limit: SCAN_KEYS, keys_only: true});
  const byName = new Map();
  for (const key of (found.kvs ?? []).map((each) => fromBase64(each.key))) {
    const slash = key.indexOf(SLASH, prefix.length), name = slash < 0 ? key : key.subarray(0, slash + 1), id = toBase64(name);
    byName.set(id, {name, isFolder: slash >= 0, count: (byName.get(id)?.count ?? 0) + 1});
  }
  const entries = [...byName.values()].slice(0, limit), last = entries.at(-1);
  const next = !last ? from : last.isFolder ? endOf(last.name) : Uint8Array.from([...last.name, 0]);
  let remaining = entries.reduce((left, {count}) => left - count, Number(found.count ?? 0));
  if (found.more && last.isFolder && byName.size <= limit) {
    const {count = 0, header} = await readRange({...rangeOf(last.name), count_only: true});
    // Counts of different revisions cannot be subtracted: a growing folder would hide the keys after it.
    remaining = header.revision === found.header.revision ? remaining + last.count - Number(count) : await countKeys(rangeOf(prefix, next));
    last.count = Number(count);
  }
  return {entries, next, remaining, unconfirmed: found.unconfirmed};
}

// The entries below `prefix` that one grant covers. Keys are binary strings here, which compare as bytes do.
async function entriesOfGrant(prefix, {key = "", range_end: end}) {
  const [start, from, to] = [toBase64(prefix), key, end ?? ""].map((each) => atob(each)), name = fromBase64(key);
  if (!end) return from.startsWith(start) && await countKeys({key}) ? [{name, isFolder: false}] : [];
  if (from.startsWith(start) && end === toBase64(endOf(name))) return [{name, isFolder: true, count: await countKeys(rangeOf(name))}];
  const whole = rangeOf(prefix), last = atob(whole.range_end);
  const range = {key: from > start ? key : whole.key, range_end: to !== "\0" && (last === "\0" || to < last) ? end : whole.range_end};
  const {kvs = [], more} = await readRange({...range, keys_only: true, limit: SCAN_KEYS});
  return kvs.map((each) => ({name: fromBase64(each.key), isFolder: false, partial: more}));
}

async function readOwnGrants() {
  const {roles = []} = await call("/v3/auth/user/get", {name: session.user});
  const grants = (await Promise.all(roles.map((role) => call("/v3/auth/role/get", {role})))).flatMap(({perm = []}) => perm);
  return {grants, isRoot: roles.includes("root")};
}

// Whether the user's roles name the key, which is in base64, only for reading. Behind a proxy's namespace they do not name it.
export async function isReadOnly(key) {
  if (!session.token) return false;
  const {grants, isRoot} = await readOwnGrants(), name = atob(key);
  const covering = grants.filter(({key: from = "", range_end: end}) => (end ? atob(from) <= name && (end === "AA==" || name < atob(end)) : from === key));
  return !isRoot && covering.length > 0 && covering.every(({permType = "READ"}) => permType === "READ");
}

// The entries below `prefix` that the user's roles name. Each is tried, because a proxy's namespace shifts keys but not grants.
export async function grantedEntries(prefix) {
  const start = atob(toBase64(prefix));
  const overlaps = ({key = "", range_end: end = ""}) => atob(key).startsWith(start) || (atob(key) < start && (atob(end) > start || end === "AA=="));
  const grants = (await readOwnGrants()).grants.filter((each) => each.permType !== "WRITE" && overlaps(each));
  const distinct = [...new Map(grants.map((each) => [`${each.key} ${each.range_end}`, each])).values()].slice(0, GRANTS_SHOWN);
  const tried = await Promise.allSettled(distinct.map((grant) => entriesOfGrant(prefix, grant)));
  return [...new Map(tried.flatMap(({value = []}) => value).map((entry) => [`${toBase64(entry.name)} ${entry.isFolder}`, entry])).values()];
}

// Stores `value`, or deletes the key if it is null, provided that the key still is the pair `expected` (undefined: absent).
// Keys and values are in base64. `current` is the pair that was found instead.
export async function compareAndSwap(key, expected, value, keepLease) {
  const compare = [{key, target: "MOD", result: "EQUAL", mod_revision: expected?.mod_revision ?? "0"}];
  // A restored cluster can reuse a revision for another value. A large value might not fit into the request.
  if (expected && fromBase64(expected.value).length <= VALUE_SHOWN) compare.push({key, target: "VALUE", result: "EQUAL", value: expected.value ?? ""});
  const change = value === null ? {request_delete_range: {key}} : {request_put: {key, value, ignore_lease: keepLease && Boolean(expected)}};
  const answer = await call("/v3/kv/txn", {compare, success: [change], failure: [{request_range: {key}}]}, STORE_TIMEOUT_MS);
  return {succeeded: answer.succeeded, revision: answer.header.revision, current: answer.responses[0].response_range?.kvs?.[0]};
}
