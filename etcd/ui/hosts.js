// The hosts of the Services view: one for each host record, and one for each address of the instances that no record declares.

const STATES_BY_URGENCY = ["lost", "failing", "unregistered", "drained", "healthy"];
const hostCollator = new Intl.Collator("en", {numeric: true});

// An IPv6 address has brackets only if it has a port.
export const withoutPort = (address) => /^\[(.*)\]:\d+$/.exec(address)?.[1] ?? /^([^:]*):\d+$/.exec(address)?.[1] ?? address;

const byUrgency = (a, b) => STATES_BY_URGENCY.indexOf(a.state) - STATES_BY_URGENCY.indexOf(b.state);

// Clones share a name, and a new host may have the address of a lost one.
const declarationKey = (hostName, {service, instance, address, state}) => JSON.stringify([hostName, service, instance, address, state === "lost"]);

// The rule that the server applies to host records.
function stateOfInstances(list) {
  const states = new Set(list.map((each) => each.countsAs));
  return ["lost", "failing", "healthy", "drained"].find((state) => states.has(state));
}

// Returns the hosts, most urgent first, and sets `host` in each of the instances.
export function collectHosts(records, instances) {
  // The records of 0.3.0 have no address.
  const all = records.map((record) => ({...record, recorded: true, address: record.address || withoutPort(record.services[0]?.address ?? "")}));
  const declared = new Map(all.flatMap((host) => host.services.map((each) => [declarationKey(host.name, each), host])));
  const unrecorded = new Map();
  for (const each of instances) {
    each.host = declared.get(declarationKey(each.host_name ?? "", each));
    if (each.host) continue;
    if (!unrecorded.has(each.ip)) unrecorded.set(each.ip, {name: each.host_name ?? each.ip, address: each.ip, services: []});
    each.host = unrecorded.get(each.ip);
    each.host.services.push(each);
  }
  for (const host of unrecorded.values()) all.push(Object.assign(host, {state: stateOfInstances(host.services)}));
  for (const host of all) host.causes = [];  // the instances that explain its state
  for (const each of instances.filter(({countsAs, host}) => countsAs !== "healthy" && countsAs === host.state)) each.host.causes.push(each);
  const occurrences = new Map();  // several proxies can run on one machine
  for (const host of all) {
    const identity = JSON.stringify([host.name, host.address]);
    occurrences.set(identity, (occurrences.get(identity) ?? 0) + 1);
    host.key = identity + occurrences.get(identity);
    host.services.sort(byUrgency);
    host.searchText = [host.name, host.address, host.group, host.release, host.state, host.services.map((each) => each.service)].join(" ").toLowerCase();
  }
  return all.sort((a, b) => byUrgency(a, b) || hostCollator.compare(a.name, b.name) || hostCollator.compare(a.address, b.address));
}
