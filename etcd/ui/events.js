// The list of what has happened since the page was opened.

import {$, element} from "./format.js";

const EVENTS_KEPT = 100;
const lasting = new Map();  // by kind: the conditions at the last report

export function happened(text, bad = false) {
  $("events").prepend(element("li", bad ? {class: "bad"} : {}, `${new Date().toLocaleTimeString("en-GB")}  ${text}`));
  if ($("events").childElementCount > EVENTS_KEPT) $("events").lastElementChild.remove();
}

// `conditions` maps an ID of each current fault of this kind to the texts for its beginning and its end. The first report
// lists nothing, because those faults began earlier.
export function reportConditions(kind, conditions) {
  const before = lasting.get(kind) ?? conditions;
  lasting.set(kind, conditions);
  for (const [id, [began]] of conditions) if (!before.has(id)) happened(began, true);
  for (const [id, [, ended]] of before) if (!conditions.has(id)) happened(ended);
}
