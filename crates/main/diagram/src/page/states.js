
// ---- What servers held ----------------------------------------------------------------------------------------------------

// A series is what something was, from which event on.
const series = () => ({ events: [], values: [] });
const add = ({ events, values }, event, value) => { events.push(event); values.push(value); };
function latest({ events, values }, event) {
  const place = firstAtLeast(events, event + 1) - 1;
  return place < 0 ? undefined : { event: events[place], value: values[place], place };
}

// How a store goes on after a restart: from nothing, from what is not known, or else from what it was at an event.
const EMPTY = -1, UNKNOWN = -2;

function readHistories() {
  const history = () => ({
    life: series(), role: series(), term: series(), queued: series(), length: series(),
    chain: series(), log: series(), queue: series(), store: series(), keys: new Map(), restarts: series(),
  });
  run.histories = run.nodes.map(history);
  run.changes = [];
  run.statesEnd = undefined;
  // A part that some server has shown was empty at the others until they showed it.
  run.parts = new Set(run.states.flatMap(([, , parts]) => Object.keys(parts)));
  const nothing = {};
  let state = 0;
  for (const step of run.steps) {
    const event = step[EVENT], what = step[WHAT], changes = step[CHANGES] ?? nothing;
    const history = run.histories[step[NODE]];
    const parts = run.states[state]?.[0] === event ? run.states[state++][2] : nothing;
    if (LIFE.has(what)) add(history.life, event, { what, text: step[TEXT] });
    const isRestarted = what === "init" && latest(history.life, event)?.value.text.startsWith(run.restarted);
    if (isRestarted) noteRecovery(history, event, changes, parts);
    if (changes === nothing && parts === nothing) continue;
    run.changes.push(event);
    noteState(history, event, changes, parts);
    // Where a chain has not the length that its server reports, no more states could be read.
    const chain = history.chain.values.at(-1);
    if (chain && changes.length !== undefined && chain[0] + chain[1].length !== changes.length) run.statesEnd ??= event;
  }
}

const LIFE = new Set(["started", "died", "paused", "resumed"]);

// A piece is a new item, or a range of the list before.
const joinPieces = (pieces, before) => pieces.flatMap((piece) => (Array.isArray(piece) ? before.slice(...piece) : piece));

function noteState(history, event, changes, parts) {
  for (const field in changes) if (field !== "store") add(history[field], event, changes[field]);
  for (const part in parts) {
    const isInPieces = part === "log" || part === "queue";
    add(history[part], event, isInPieces ? joinPieces(parts[part], history[part].values.at(-1)) : parts[part]);
  }
  for (const [key, value] of changes.store ?? []) {
    if (!history.keys.has(key)) history.keys.set(key, series());
    add(history.keys.get(key), event, value);
  }
}

// A server that is started again says how many blocks it has, not what is in its store: that is what it was when it had the
// same.
function noteRecovery(history, event, changes, parts) {
  const { length } = changes;
  if (length === 0) return add(history.restarts, event, EMPTY);
  const before = chainAt(history, event, Infinity)?.blocks ?? [];
  const [same, more] = parts.chain ?? [before.length, []];
  const isAsBefore = same + more.length === length && more.every((block, place) => block === before[same + place]);
  const { events, values } = history.length;
  const last = isAsBefore ? values.lastIndexOf(length) : -1;
  if (last < 0) add(history.restarts, event, UNKNOWN);
  else if (last < values.length - 1) add(history.restarts, event, events[last + 1] - 1);
}

// The store at an event, as `printStore` prints it: each entry with the event that set it. `isWhole` is false if there may be
// others.
function storeAt(history, event) {
  // Of a server that reports no changes the whole store is known.
  const listed = latest(history.store, event);
  if (listed) {
    const before = new Set(history.store.values[listed.place - 1]);
    return { entries: listed.value.map((text) => [text, before.has(text) ? 0 : listed.event]), isWhole: true };
  }
  const spans = [];
  // A server that reports changes began with nothing.
  let isWhole = history.keys.size > 0 || history.length.events.length > 0;
  for (let until = event; ;) {
    const restart = latest(history.restarts, until);
    spans.push([restart?.event ?? 0, until]);
    if (!restart || restart.value < 0) {
      isWhole = restart ? restart.value === EMPTY : isWhole;
      break;
    }
    until = restart.value;
  }
  const entries = [];
  for (const [key, values] of history.keys) {
    for (const [since, until] of spans) {
      const entry = latest(values, until);
      if (!entry || entry.event < since) continue;
      entries.push([`${key}:${entry.value}`, entry.event]);
      break;
    }
  }
  return { entries: entries.sort(([one], [other]) => (one < other ? -1 : 1)), isWhole };
}

// The last blocks of a chain at an event, and how many there are. Each record says how many blocks stay, and the new ones.
function chainAt(history, event, count) {
  const record = latest(history.chain, event);
  if (!record) return undefined;
  const blocks = [];
  const length = record.value[0] + record.value[1].length;
  for (let end = length, place = record.place; place >= 0 && end > 0 && blocks.length < count; place--) {
    const [same, more] = history.chain.values[place];
    for (; end > same && blocks.length < count; end--) blocks.push(more[end - same - 1]);
  }
  return { length, blocks: blocks.reverse(), event: record.event };
}
