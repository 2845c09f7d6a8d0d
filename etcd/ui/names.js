// The members' names, for everything that knows a member only by its ID.

import {formatId} from "./format.js";

const namesByHexId = new Map();

// `list` has the members of a MemberList response.
export function noteNames(list) {
  for (const {ID, name} of list) if (name) namesByHexId.set(formatId(ID), name);
}

// Metrics have IDs in hexadecimal, and the API in decimal. Without a name, both return the hexadecimal ID.
export const nameOfHex = (hex) => namesByHexId.get(hex) ?? hex;
export const nameOf = (id) => nameOfHex(formatId(id)) || "none";
