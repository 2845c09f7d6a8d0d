// Values as text, for reading and for editing.

import {escapedText} from "./format.js";

export const VALUE_SHOWN = 64 * 1024;
const BOM = "\ufeff", VISIBLE_CR = "\u240d", MAX_INDENT = 32;

// Returns null for a binary value: invalid UTF-8, or control characters other than tabs and line endings.
export function decodeText(bytes) {
  try {
    const text = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true}).decode(bytes);
    return /[^\P{Cc}\t\r\n]/u.test(text) ? null : text;
  } catch {
    return null;
  }
}

// At most VALUE_SHOWN bytes, cut between two UTF-8 characters.
export function shownPart(bytes) {
  let end = VALUE_SHOWN;
  while (end > VALUE_SHOWN - 3 && (bytes[end] & 0xc0) === 0x80) end -= 1;
  return bytes.subarray(0, end);
}

const withoutBom = (text) => (text.startsWith(BOM) ? text.slice(1) : text);
const usesCrlf = (text) => text.includes("\r\n") && !/[\r\n]/.test(text.replaceAll("\r\n", ""));

export function isJsonDocument(text) {
  try {
    return JSON.parse(withoutBom(text)) instanceof Object;
  } catch {
    return false;
  }
}

// Changes only white space. JSON.stringify would round large numbers, reorder members and drop duplicates.
function indentJson(text) {
  let depth = 0;
  const newLine = (change) => "\n" + "  ".repeat(Math.min(depth += change, MAX_INDENT));
  return text.replace(/"(?:[^"\\]|\\.)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

// Such as "JSON, CRLF, BOM". This names what readableText() leaves out.
export function describeFormat(bytes) {
  const text = decodeText(bytes);
  if (text === null) return "binary";
  return [isJsonDocument(text) ? "JSON" : "text", usesCrlf(text) && "CRLF", text.startsWith(BOM) && "BOM"].filter(Boolean).join(", ");
}

export function readableText(bytes, formatJson) {
  const part = shownPart(bytes), text = decodeText(part);
  if (text === null) return escapedText(part, true);
  const plain = withoutBom(usesCrlf(text) ? text.replaceAll("\r\n", "\n") : text);
  return escapedText(new TextEncoder().encode(formatJson && isJsonDocument(text) ? indentJson(plain) : plain), true);
}

// Returns {text, encode, note}, where encode(text) equals `bytes`, or {refusal}. A textarea turns CR and CRLF into LF, so
// `text` contains no CR.
export function editableForm(bytes) {
  if (bytes.length > VALUE_SHOWN) return {refusal: "Truncated values cannot be edited."};
  const stored = decodeText(bytes);
  if (stored === null) return {refusal: "Binary values cannot be edited."};
  const mapping = (from, to, note) => ({
    text: withoutBom(stored).replaceAll(from, to), note,
    encode: (text) => new TextEncoder().encode((stored.startsWith(BOM) ? BOM : "") + text.replaceAll(to, from))});
  if (!stored.includes("\r")) return mapping("\n", "\n", "");
  if (usesCrlf(stored)) return mapping("\r\n", "\n", "Lines are saved with CRLF.");
  if (stored.includes(VISIBLE_CR)) return {refusal: `Values with both mixed line endings and ${VISIBLE_CR} cannot be edited.`};
  return mapping("\r", VISIBLE_CR, `${VISIBLE_CR} stands for a carriage return.`);
}
