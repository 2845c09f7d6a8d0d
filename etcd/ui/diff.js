// The difference between two values, line by line.

import {element, escapedText, formatBytes, formatCount, hexDump} from "./format.js";
import {VALUE_SHOWN, describeFormat, readableText, shownPart} from "./text.js";

const DIFF_CONTEXT = 3;
const DIFF_CELLS = 16e6;  // bounds time and memory; a larger change is shown as one replaced block

// Returns [sign, line] pairs, from a longest common subsequence.
function diffLines(before, after) {
  const shorter = Math.min(before.length, after.length);
  let head = 0, tail = 0;
  while (head < shorter && before[head] === after[head]) head += 1;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail += 1;
  const a = before.slice(head, before.length - tail), b = after.slice(head, after.length - tail);
  const signed = (sign, part) => part.map((line) => [sign, line]);
  const result = signed(" ", before.slice(0, head));
  let i = 0, j = 0;
  if (a.length * b.length <= DIFF_CELLS) {
    const common = Array.from({length: a.length + 1}, () => new Uint16Array(b.length + 1));
    for (let x = a.length - 1; x >= 0; x -= 1) {
      for (let y = b.length - 1; y >= 0; y -= 1) {
        common[x][y] = a[x] === b[y] ? common[x + 1][y + 1] + 1 : Math.max(common[x + 1][y], common[x][y + 1]);
      }
    }
    while (i < a.length && j < b.length) {
      const sign = a[i] === b[j] ? " " : common[i + 1][j] >= common[i][j + 1] ? "-" : "+";
      result.push([sign, sign === "+" ? b[j] : a[i]]);
      if (sign !== "+") i += 1;
      if (sign !== "-") j += 1;
    }
  }
  return result.concat(signed("-", a.slice(i)), signed("+", b.slice(j)), signed(" ", before.slice(before.length - tail)));
}

// The most readable form in which the two values differ; undefined if their shown parts are equal.
function comparableTexts(values, {asHex = false, formatJson = true}) {
  const forms = [(bytes) => hexDump(shownPart(bytes))];
  if (!asHex) forms.unshift((bytes) => escapedText(shownPart(bytes), true));
  if (!asHex && describeFormat(values[0]) === describeFormat(values[1])) forms.unshift((bytes) => readableText(bytes, formatJson));
  return forms.map((form) => values.map(form)).find(([a, b]) => a !== b);
}

export function showDiff(node, before, after, options = {}) {
  const remark = (text) => node.append(element("span", {class: "soft"}, text));
  const truncated = Math.max(before.length, after.length) > VALUE_SHOWN;
  const texts = comparableTexts([before, after], options);
  node.replaceChildren();
  if (truncated) remark(`Only the first ${formatBytes(VALUE_SHOWN)} are compared.`);
  if (!texts) return remark(truncated ? "Those are identical." : "The values are identical.");
  const changes = diffLines(...texts.map((text) => (text ? text.split("\n") : [])));
  let skipped = 0;
  const endSkip = () => {
    if (skipped) remark(`… ${formatCount(skipped)} unchanged`);
    skipped = 0;
  };
  changes.forEach(([sign, line], at) => {
    if (changes.slice(Math.max(0, at - DIFF_CONTEXT), at + DIFF_CONTEXT + 1).every(([each]) => each === " ")) {
      skipped += 1;
      return;
    }
    endSkip();
    node.append(element({"-": "del", "+": "ins"}[sign] ?? "span", {}, `${sign} ${line}`));
  });
  endSkip();
}
