
// ---- States that were read ------------------------------------------------------------------------------------------------
// A user's server with sockets reports no changes, so its store and its chain are known only where the run has read them.

/* global MOST_KEYS, MOST_KEYS_AT_FIRST, counted, make, nameOf, run, seconds, visibleText, words */
/* exported differenceFigure, showReads */

/**
 * @typedef {{node: string, entries: [string, string][], count: number}} Dump
 * @typedef {{name: string, values: (string | null)[]}} Difference
 * @typedef {{event: number, at: number, part: "store" | "chain", servers: Dump[], difference: Difference | null}} Read
 */

// How many blocks of a chain are shown at first.
const MAX_BLOCKS_AT_FIRST = 4;

/**
 * Returns the last read of a server up to an event, or else its next one. Reads of another process lifetime do not count.
 * @param {number} node
 * @param {string} part
 * @param {number} event
 * @returns {Read | undefined}
 */
function nearestRead(node, part, event) {
  const { events, values } = run.histories[node].life;
  const starts = events.filter((_, place) => values[place].what === "started");
  const lastStart = starts.findLast((start) => start <= event);
  const nextStart = starts.find((start) => start > event) ?? Infinity;
  const isOfServer = (read) => read.servers.some((dump) => dump.node === run.nodes[node][0]);
  const reads = run.reads.filter((read) => read.part === part && read.event > lastStart && read.event <= nextStart && isOfServer(read));
  return reads.findLast((read) => read.event <= event) ?? reads[0];
}

/**
 * Returns a server's entries in a read. If they are more than `most`, it has those up to the first difference, or else the first
 * keys or the last blocks.
 * @param {Read} read
 * @param {number} node
 * @param {number} most
 * @returns {HTMLElement}
 */
function showDump({ at, part, servers, difference }, node, most) {
  const { entries, count } = servers.find((dump) => dump.node === run.nodes[node][0]);
  const isStore = part === "store";
  const differing = entries.findIndex(([name]) => name === difference?.name);
  const fallback = isStore ? 0 : entries.length;
  const start = Math.max(0, (differing < 0 ? fallback : differing + 1) - most);
  const shown = entries.slice(start, start + most);
  const entry = (name, value) => words(`${name}${isStore ? ":" : " "}${value}`, name === difference?.name ? "text differs" : "text");
  const items = shown.map(([name, value]) => entry(name, value));
  if (difference && differing < 0) items.push(words(`no ${isStore ? "key" : "block"} ${difference.name}`, "text differs"));
  const heading = `${part} of ${counted(count, isStore ? "key" : "block")}, read at ${seconds(at)}`;
  const omission = shown.length < count ? `; ${shown.length} shown` : "";
  return make("div", { class: `read ${part}-read` }, words(heading + omission, "faint"), ...items);
}

/**
 * Returns what was read from a server near an event.
 * @param {number} node
 * @param {number} event
 * @param {boolean} isOpen whether the reader has asked for more entries
 * @returns {HTMLElement[]}
 */
function showReads(node, event, isOpen) {
  return Object.entries({ chain: MAX_BLOCKS_AT_FIRST, store: MOST_KEYS_AT_FIRST }).flatMap(([part, most]) => {
    const read = nearestRead(node, part, event);
    return read ? [showDump(read, node, isOpen ? MOST_KEYS : most)] : [];
  });
}

/**
 * Returns the first difference in a read, with a row for each value.
 * @param {Read} read
 * @returns {HTMLElement[]}
 */
function differenceFigure({ part, servers, difference }) {
  const holders = new Map(difference.values.map((value) => [value, []]));
  servers.forEach((dump, index) => {
    const node = run.nodes.findIndex(([name]) => name === dump.node);
    holders.get(difference.values[index]).push(node < 0 ? dump.node : nameOf(node));
  });
  const rows = [...holders].flatMap(([value, names]) => [
    make("dt", {}, visibleText(names.join(", "))),
    make("dd", {}, value === null ? words("missing", "faint") : words(value, "text differs")),
  ]);
  const caption = `First difference: ${part === "store" ? "key" : "block"} ${difference.name}`;
  return [make("p", { class: "text" }, make("b", {}, visibleText(caption))), make("dl", { class: "difference" }, ...rows)];
}
