// Bytes, numbers and times as people read them; elements as they are made. Everything foreign (keys, values, names,
// errors) gets into the page as text: nothing here or elsewhere makes markup of a string.

export const $ = (id) => document.getElementById(id);

export function element(tag, attributes = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

// Leaves what is right alone, so that selections and screen readers are not disturbed each second.
export function setText(node, text, className) {
  if (node.textContent !== text) node.textContent = text;
  if (className !== undefined && node.className !== className) node.className = className;
}
export const show = (id, text, className) => setText($(id), text, className);

// For a result that appears away from the control that asked for it.
export const reveal = (id) => $(id).scrollIntoView({block: "nearest"});

// Rows by key: those that stay keep their elements and with them the focus. `cells`: [text | {text, className, href, pill}].
// Narrow screens show each row as a card, with data-label in place of the column heads.
export function setRows(body, rows) {
  const heads = [...body.parentElement.tHead.rows[0].cells];
  const known = new Map([...body.rows].map((row) => [row.dataset.key, row]));
  rows.forEach(({key, cells}, at) => {
    const row = known.get(key) ?? element("tr", {"data-key": key}, ...heads.map((head) => element("td", {"data-label": head.textContent})));
    known.delete(key);
    if (body.rows[at] !== row) body.insertBefore(row, body.rows[at] ?? null);
    cells.forEach((cell, column) => setCell(row.cells[column], typeof cell === "object" ? cell : {text: cell}));
  });
  while (body.rows.length > rows.length) body.deleteRow(-1);
}

function setCell(cell, {text, className = "", href, pill}) {
  if (!href && !pill) return setText(cell, text, className);
  const tag = href ? "a" : "span";
  if (!cell.querySelector(tag)) cell.replaceChildren(element(tag));
  if (href) cell.firstChild.setAttribute("href", href);
  setText(cell.firstChild, text, pill ? `pill ${className}` : className);
}

export const numberCell = (text, className = "") => ({text, className: `n ${className}`});
export const wrappedCell = (text, className = "") => ({text, className: `wrap ${className}`});
export const stateCell = (text, className = "") => ({text, className, pill: true});

// `level` is the class of the p99.
export function latencyCells(history, metric, wanted, level = "") {
  if (!history.latest.has(`${metric}_bucket`)) return [numberCell("not reported", "soft"), numberCell("")];
  const resolution = history.resolution(metric);
  const [half, most] = [0.5, 0.99].map((q) => history.quantile(q, metric, wanted))
    .map((seconds) => (seconds !== null && seconds <= resolution ? `under ${formatSeconds(resolution)}` : formatSeconds(seconds)));
  return [numberCell(half), numberCell(most, level)];
}

const isNumber = (value) => value !== null && value !== undefined && Number.isFinite(Number(value));
export function formatCount(value) { return isNumber(value) ? Number(value).toLocaleString("en-US").replaceAll(",", " ") : "–"; }
export function countOfNoun(count, noun) { return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`; }
export function formatRate(value) { return isNumber(value) ? (value < 10 ? value.toFixed(1) : Math.round(value).toString()) : "–"; }
export function formatPercent(part) { return isNumber(part) ? `${(100 * part).toFixed(1)} %` : "–"; }
export function formatSeconds(value) {
  if (!isNumber(value)) return "–";
  if (value < 0.001) return `${(value * 1e6).toFixed(0)} µs`;
  return value < 1 ? `${(value * 1e3).toFixed(value < 0.01 ? 1 : 0)} ms` : `${value.toFixed(1)} s`;
}
// In at most two units, such as "2 min 30 s".
export function formatDuration(seconds) {
  const units = [[86400, "days"], [3600, "h"], [60, "min"], [1, "s"]];
  const at = units.findIndex(([each]) => seconds >= 2 * each || each === 1);
  const [size, unit] = units[at], [nextSize, nextUnit] = units[at + 1] ?? [1, ""];
  const rest = Math.floor((seconds % size) / nextSize);
  return `${Math.floor(seconds / size)} ${unit}${rest > 0 ? ` ${rest} ${nextUnit}` : ""}`;
}
export function formatAge(unixMs) { return formatDuration((Date.now() - unixMs) / 1000); }
export function formatTime(unixMs) { return new Date(unixMs).toLocaleString("en-GB"); }
export function formatBytes(value) {
  if (!isNumber(value)) return "–";
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let size = Number(value), unit = 0;
  while (size >= 1024 && unit + 1 < units.length) { size /= 1024; unit += 1; }
  return `${size < 10 && unit ? size.toFixed(1) : Math.round(size)} ${units[unit]}`;
}
// IDs are 64-bit numbers in JSON's strings; people know them in hex.
export function formatId(decimal) { return decimal && decimal !== "0" ? BigInt.asUintN(64, BigInt(decimal)).toString(16) : ""; }

export function fromBase64(text) { return Uint8Array.from(atob(text ?? ""), (c) => c.charCodeAt(0)); }
export function toBase64(bytes) { return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")); }

// Text where it is text, with \xNN for other bytes and \u{N} for characters that do not show or that reorder what does.
export function escapedText(bytes, keepLines = false) {
  let text;
  try {
    text = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true}).decode(bytes);
  } catch {
    return Array.from(bytes, (byte) => (byte >= 32 && byte < 127 && byte !== 92 ? String.fromCharCode(byte)
      : byte === 92 ? "\\\\" : "\\x" + byte.toString(16).padStart(2, "0"))).join("");
  }
  return text.replace(keepLines ? /[^\P{C}\n\t]/gu : /\\|\p{C}/gu,
    (c) => (c === "\\" ? "\\\\" : `\\u{${c.codePointAt(0).toString(16)}}`));
}

// The bytes of what escapedText shows.
export function unescapedBytes(text) {
  const bytes = [];
  const utf8 = new TextEncoder();
  for (const [, byte, point, backslash, other] of text.matchAll(/\\x([0-9a-fA-F]{2})|\\u\{([0-9a-fA-F]{1,6})\}|(\\\\)|([^])/gu)) {
    if (byte !== undefined) bytes.push(parseInt(byte, 16));
    else if (point !== undefined && parseInt(point, 16) <= 0x10ffff) bytes.push(...utf8.encode(String.fromCodePoint(parseInt(point, 16))));
    else bytes.push(...utf8.encode(backslash ? "\\" : other ?? ""));
  }
  return Uint8Array.from(bytes);
}

export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const hex = Array.from(row, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = Array.from(row, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex.padEnd(47)}  ${text}`);
  }
  return lines.join("\n");
}
