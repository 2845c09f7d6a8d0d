// Keeps polls from repeating a request that was refused. Each would count as an error in Usage and in the members' metrics.

import {needsSignIn, session} from "./api.js";

const refusedRequests = new Map();  // by refusalKey()
let authState, firstStatus;

const refusalKey = (name) => `${name} ${session.token}`;

// Any change to users, roles or authentication may lift a refusal. `metrics` is a member's MetricHistory.
export function noteAuthState(metrics) {
  const state = `${metrics.value("etcd_debugging_auth_revision")} ${metrics.value("gatehouse_auth_enabled")}`;
  if (authState !== undefined && state !== authState) refusedRequests.clear();
  authState = state;
}

// Runs `request`, or throws the error with which the request `name` has been refused to the current user.
export async function unlessRefused(name, request) {
  const key = refusalKey(name), stateBefore = authState;
  if (refusedRequests.has(key)) throw refusedRequests.get(key);
  try {
    return await request();
  } catch (error) {
    if ((error.code === 7 || needsSignIn(error)) && (stateBefore ?? authState) === authState) refusedRequests.set(key, error);
    throw error;
  }
}

// For the status request, which the page sends before all others.
export function statusUnlessRefused(request) {
  const answer = unlessRefused("status", request);
  firstStatus ??= answer.catch(() => null);
  return answer;
}

// For requests that no view has asked for. A cluster that refuses its status to an anonymous user refuses these too.
export async function unlessLocked(name, request) {
  await firstStatus;
  if (!session.token && refusedRequests.has(refusalKey("status"))) throw refusedRequests.get(refusalKey("status"));
  return unlessRefused(name, request);
}
