// Views and their URLs, /ui/NAME. Only the visible view and the banners send requests.

import {basePath, session} from "./api.js";
import {$} from "./format.js";

export const isProxy = document.body.dataset.role === "proxy";
const enterHooks = [];
let currentView = "";

export const parameter = (name) => new URLSearchParams(location.search).get(name);
export const viewUrl = (view, parameters) => `${basePath}/ui/${view}?${new URLSearchParams(parameters)}`.replaceAll("%2F", "/");

// Runs `hook` when the view opens, when its URL changes and after a sign-in. `view` is null for all views.
export function onEnter(view, hook) { enterHooks.push({view, hook}); }

// The browser's history outlives a sign-out, and its URLs name keys and services. So each entry records whose it is.
function forgetOthersUrl() {
  if (history.state?.owner && history.state.owner !== session.owner) history.replaceState(null, "", location.pathname);
}

export function showView() {
  if (session.owner) history.replaceState({owner: session.owner}, "");
  const links = [...document.querySelectorAll("header nav a:not([hidden])")];
  const active = links.find((link) => link.pathname === location.pathname) ?? links[0];
  currentView = active.pathname.split("/").at(-1);
  for (const link of links) link.setAttribute("aria-current", link === active ? "page" : "false");
  for (const view of document.querySelectorAll(".view")) view.hidden = view.id !== currentView;
  document.title = `${active.textContent} – Gatehouse ${location.host}`;
  for (const {view, hook} of enterHooks) if (view === null || view === currentView) hook();
}

// Does not load the page again, which would lose the token.
export function navigate(url) {
  if (new URL(url, location.href).href !== location.href) history.pushState(null, "", url);
  showView();
}

// Runs `work` on entering the view, and then every `everyMs` while the view is visible. Runs never overlap.
export function poll(view, everyMs, work) {
  let timer, token, running = false, again = false;
  const turn = async () => {
    clearTimeout(timer);
    again = running;
    if (running || (view !== null && view !== currentView)) return;
    running = true;
    if (!document.hidden) await work();
    running = false;
    timer = setTimeout(turn, again ? 0 : typeof everyMs === "function" ? everyMs() : everyMs);
  };
  onEnter(view, () => {
    if (view !== null || token !== session.token) turn();  // navigation alone does not hurry what all views share
    token = session.token;
  });
}

export function startViews() {
  $("proxy-link").hidden = !isProxy;
  for (const link of document.querySelectorAll("header nav a")) link.setAttribute("href", basePath + link.pathname);
  if (performance.getEntriesByType("navigation")[0]?.type === "back_forward") forgetOthersUrl();
  window.addEventListener("popstate", () => {
    forgetOthersUrl();
    showView();
  });
  document.addEventListener("click", (event) => {
    const link = event.target.closest("a[href^='/']");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(link.href);
  });
  showView();
}
