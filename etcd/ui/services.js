// The Services view: all instances in the cluster, with those that need attention first.

import {get} from "./api.js";
import {$, formatCount, setRows, show, stateCell, wrappedCell} from "./format.js";
import {reporting} from "./session.js";
import {onEnter, parameter, poll, viewUrl} from "./views.js";

const SERVICES_MS = 3000;
const INSTANCES_SHOWN = 500;
const STATE_CLASSES = {failing: "bad", drained: "warn", healthy: "good"};  // in display order
let instances = [];

async function askServices() {
  const answer = await get("/cluster/services");
  const rank = ({state}) => Object.keys(STATE_CLASSES).indexOf(state);
  instances = answer.instances.sort((a, b) => rank(a) - rank(b));
  show("service-count", formatCount(new Set(instances.map((each) => each.service)).size));
  for (const [state, className] of Object.entries(STATE_CLASSES)) {
    const count = instances.filter((each) => each.state === state).length;
    show(`${state}-count`, formatCount(count), count > 0 ? className : "");
  }
  showInstances();
  return answer.warning ?? (instances.length ? "" : "To register a service, run on its host: gatehousectl service add NAME --port PORT");
}

function showInstances() {
  const words = $("filter").value.toLowerCase().split(/\s+/);
  const found = instances.filter(({service, instance, address, state, tags}) => {
    const text = [service, instance, address, state, tags].join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  }).slice(0, INSTANCES_SHOWN);
  show("filter-note", found.length < instances.length ? `Showing ${formatCount(found.length)} of ${formatCount(instances.length)} instances` : "");
  setRows($("instances"), found.map(({service, instance, address, state, tags, reason}) => ({key: `${instance}.${service}`, cells: [
    service, instance, stateCell(state, STATE_CLASSES[state]), {text: address || "–", className: "mono"}, tags?.join(", ") || "–",
    wrappedCell(reason || "–")]})));
}

export function startServices() {
  onEnter("services", () => { $("filter").value = parameter("filter") ?? ""; });
  $("filter").addEventListener("input", () => {
    history.replaceState(null, "", viewUrl("services", {filter: $("filter").value}));
    showInstances();
  });
  poll("services", SERVICES_MS, reporting("services-note", "the services", askServices));
}
