// Signing in and out, and the display of failed requests.

import {call, describeError, needsSignIn, session} from "./api.js";
import {$, formatAge, reveal, show} from "./format.js";
import {noteAuthState, unlessLocked} from "./refusals.js";
import {showView} from "./views.js";

// A refusal outweighs the answer to an earlier request, or that of a member that lags.
const REFUSAL_COUNTS_MS = 5000;
let refusedAt = -Infinity, probing = false;

function showSignIn(visible) {
  $("sign-in").hidden = !visible;
  $("who").setAttribute("aria-expanded", visible);
}

function showUser() {
  show("who", session.token ? `Signed in as ${session.user}` : session.byCertificate ? "Signed in by certificate" : "Sign in");
}

function setUser(user, token) {
  Object.assign(session, {user, token});
  showUser();
  if (!token) return;
  // The page now holds what this user has read and typed, also after an expiry. Another one must sign out first, which clears it.
  session.owner = user;
  $("user").readOnly = true;
  $("sign-out").hidden = $("same-user").hidden = false;
}

function setAuthEnabled(enabled) {
  session.authEnabled = enabled;
  $("who").hidden = !enabled;
  if (!enabled) showSignIn(false);
}

// etcd has no gauge for this. AuthStatus needs a quorum and a Raft entry, and etcd 3.4 lacks it, so try a serializable read.
// The revision -1 is the newest, like 0, but does not make a proxy start a mirror. Returns null if the read proves nothing.
// Only a user can be denied: a caller without a name gets another error.
async function probeAuth() {
  try {
    await unlessLocked("probe", () => call("/v3/kv/range", {key: "AA==", serializable: true, count_only: true, revision: -1}));
    return {refused: false, isUser: true};
  } catch (error) {
    return needsSignIn(error) || error.code === 7 ? {refused: needsSignIn(error) || session.byCertificate, isUser: error.code === 7} : null;
  }
}

// Shows or hides the offer to sign in. `metrics` is a member's MetricHistory, or undefined if that could not be read.
export async function detectAuth(metrics) {
  if (metrics) noteAuthState(metrics);
  if (session.token || probing) return;
  probing = true;
  const gauge = metrics?.latest.has("gatehouse_auth_enabled") ? metrics.value("gatehouse_auth_enabled") > 0 : undefined;
  const overTls = location.protocol === "https:";
  const probed = gauge === undefined || (gauge && overTls) ? await probeAuth() : null;
  probing = false;
  const enabled = gauge ?? probed?.refused;
  if (enabled === undefined || session.token) return;
  if (probed && session.byCertificate !== (enabled && overTls && probed.isUser)) {
    session.byCertificate = !session.byCertificate;
    showUser();
    showSignIn(false);
    showView();
  }
  if (performance.now() - refusedAt > REFUSAL_COUNTS_MS) setAuthEnabled(enabled);
}

export function askToSignIn() {
  refusedAt = performance.now();
  setAuthEnabled(true);
  const expired = Boolean(session.token);
  setUser("", "");
  showSignIn(true);
  if (!expired) return;
  show("auth-status", "Your session has expired.", "bad");
  reveal("sign-in");
}

// Wraps `work` so that the element `id` shows the text that it returns, or why it failed. `what` completes "Sign in to see".
// `work` receives a function that says whether this is still its latest run; an older run must not change the page.
export function reporting(id, what, work) {
  let runs = 0;
  return async (...rest) => {
    const run = ++runs, token = session.token;
    const isLatest = () => run === runs && token === session.token;
    try {
      const text = await work(isLatest, ...rest);
      if (isLatest()) show(id, text ?? "", "note");
    } catch (error) {
      if (!isLatest()) return;
      const age = error.figuresFrom ? ` Last updated ${formatAge(error.figuresFrom)} ago.` : "";
      if (!needsSignIn(error)) return show(id, describeError(error) + age, "bad");
      askToSignIn();
      show(id, `Sign in to see ${what}.${age}`, "locked");
    }
  };
}

// Like reporting(), for figures that are polled. While `work` fails, the elements of `selector` are grayed out and their age is shown.
export function refreshing(id, what, selector, work) {
  let updatedAt = 0;
  const markStale = (stale) => document.querySelectorAll(selector).forEach((node) => node.classList.toggle("stale", stale));
  return reporting(id, what, async () => {
    try {
      const text = await work();
      updatedAt = Date.now();
      markStale(false);
      return text;
    } catch (error) {
      markStale(true);
      throw Object.assign(error, {figuresFrom: updatedAt});
    }
  });
}

async function signIn(event) {
  event.preventDefault();
  const name = $("user").value, password = $("password").value;
  $("password").value = "";
  setUser("", "");
  try {
    setUser(name, (await call("/v3/auth/authenticate", {name, password})).token);
    show("auth-status", "", "note");
    showSignIn(false);
    $("who").focus();
    showView();
  } catch (error) {
    show("auth-status", describeError(error), "bad");
  }
}

export function startSession() {
  $("auth-form").addEventListener("submit", signIn);
  $("who").addEventListener("click", () => {
    showSignIn($("sign-in").hidden);
    $("user").focus();
  });
  // Reloading discards the token and everything that was read with it. The URL may name a key.
  $("sign-out").addEventListener("click", () => {
    history.replaceState(null, "", location.pathname);
    location.reload();
  });
}
