// Requests to the server that this page came from.

import {parseMetrics} from "./metrics.js";

const TIMEOUT_MS = 3000;
// Kept only in memory. `byCertificate`: the browser's certificate names a user. `owner` is the user, also after an expiry.
export const session = {user: "", owner: "", token: "", byCertificate: false, leaderless: false, authEnabled: false};
// What a reverse proxy puts before /ui. Two leading slashes would name another host.
export const basePath = location.pathname.replace(/\/+/g, "/").replace(/\/ui(\/[a-z]*)?$/, "").replace(/\/$/, "");

export class ApiError extends Error {
  constructor(status, code, message) { super(message); this.status = status; this.code = code; }
}

// The token is missing, expired or outdated, as opposed to a user who lacks a permission. A proxy also denies some
// requests while authentication is disabled.
export function needsSignIn(error) {
  if (!(error instanceof ApiError)) return false;
  if (error.code === 7) return !session.token && !session.byCertificate && (session.authEnabled || error.message.includes("etcdserver: permission denied"));
  return error.code === 16 || /user name is empty|revision (of auth store|in header) is old/.test(error.message);
}

// The request was not refused, so a write may have been applied.
export function isUnavailable(error) { return !(error instanceof ApiError) || error.status >= 500 || [408, 499].includes(error.status); }

export function describeError(error) {
  if (error instanceof ApiError) return error.message.replace(/\.?$/, ".");
  return error instanceof SyntaxError ? `The response from ${location.host} is not JSON.` : `No response from ${location.host}.`;
}

async function send(path, options, timeoutMs = TIMEOUT_MS) {
  // A proxy does not count marked reads among those of its clients.
  const headers = {...options.headers, "grpc-metadata-x-gatehouse-page": "1", ...(session.token && {authorization: session.token})};
  const answer = await fetch(basePath + path, {...options, headers, signal: AbortSignal.timeout(timeoutMs), cache: "no-store"});
  if (answer.ok) return answer;
  // A request that looks like another site's is refused in plain text, which has the remedy.
  const inText = answer.status === 403 && answer.headers.get("content-type")?.startsWith("text/plain");
  const body = inText ? {message: (await answer.text()).trim()} : await answer.json().catch(() => ({}));
  const disabled = answer.status === 404 && path.startsWith("/v3/");
  throw new ApiError(answer.status, body.code, body.message ?? (disabled ? "The REST gateway is disabled on this server." : `${path}: HTTP ${answer.status}`));
}

export async function call(path, request, timeoutMs) {
  return (await send(path, {method: "POST", headers: {"content-type": "application/json"}, body: JSON.stringify(request)}, timeoutMs)).json();
}

export async function get(path, timeoutMs = 2 * TIMEOUT_MS) { return (await send(path, {}, timeoutMs)).json(); }
// The "[!]" lines of a proxy's readiness check, whether or not it passes.
export async function readinessWarnings() {
  const answer = await fetch(`${basePath}/readyz?verbose`, {signal: AbortSignal.timeout(TIMEOUT_MS), cache: "no-store"});
  return (await answer.text()).split("\n").filter((line) => line.startsWith("[!]")).map((line) => line.slice(3));
}
export async function metricsOf(path) { return parseMetrics(await (await send(path, {})).text()); }
