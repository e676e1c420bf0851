"use strict";
// Shows a run: what went wrong, who said what to whom, what was lost, and what each server held. The data stand at the end of
// the page, as `page.rs` describes them. The files of this script, in reading order: `data.js`, `states.js` (what servers
// held), `reads.js`, `probes.js`, `scale.js`, `folds.js`, `drawing.js`, `faults.js`, `text.js`, `transactions.js`, `labels.js`,
// `disks.js`, `log.js`, `cycles.js`, `losses.js`, `verdict.js` and `controls.js`.
//
// 1. What users wrote reaches the page as text only, with what cannot be seen as escapes.
// 2. Everything is found by the number of its event; times may be equal, these are not.
// 3. What was never reported is not known, and nothing is shown in its place.
//
// Deliberately missing: anything that is loaded.

// ---- The data -------------------------------------------------------------------------------------------------------------

// The fields of the rows, by their places.
const FROM = 0, TO = 1, TYPE = 2, BODY = 3, SENT_AT = 4, SENT = 5, ENDED_AT = 6, ENDED = 7;
const FATE = 8, REASON = 9, MARKS = 10, SENDER = 11, PORT = 12;
const EVENT = 0, AT = 1, NODE = 2, WHAT = 3, TEXT = 4, CAUSE = 5, CAUSE_PLACE = 6, CHANGES = 7, LOG = 8;
const CLIENT = 0, OPERATION = 1, BEGUN_AT = 2, BEGUN = 3, DONE_AT = 4, DONE = 5, ANSWER = 6, IS_KNOWN = 7, JUDGEMENT = 8, BRIEF = 9;
const SERVER = 10, IS_AUXILIARY = 11, LAST_REQUEST = 12;
// The marks and classes of operations, by their judgement.
const JUDGEMENT_SIGNS = ["", "✓ ", "✗ "], JUDGEMENT_CLASSES = ["", "right", "wrong"], WRONG = 2;
const FAULT_BEGUN_AT = 0, FAULT_BEGUN = 1, FAULT_ENDED_AT = 2, FAULT_ENDED = 3;
const CALL_NUMBER = 3, CALL_TEXT = 4, IS_ORDINARY = 5, LOST_IN = 6; // after EVENT, AT and NODE
const NOTE_KIND = 2, NOTE = 3;
const LOST = 1, OPEN = 2;
const HELD = 1, COPY = 4, REORDERED = 8;
const MARK_NAMES = ["held", "duplicated", "duplicate copy", "reordered", "let through while held"];
const COMMAND = 0, WARNING = 3;
const FROM_MESSAGE = 1, FROM_STEP = 2, FROM_OPERATION = 3;

// An item is anything that can be chosen: one number that sorts by event, then by kind.
const A_NOTE = 0, AN_OPERATION = 1, A_STEP = 2, A_MESSAGE = 3, A_FAULT = 4, A_DISK_CALL = 5, A_DISK_RUN = 6;
const itemOf = (event, kind, place) => event * 2 ** 26 + kind * 2 ** 23 + place;
const eventOf = (item) => Math.floor(item / 2 ** 26);
const kindOf = (item) => Math.floor(item / 2 ** 23) % 8;
const placeOf = (item) => item % 2 ** 23;

let run; // the data, and what is found in them once

// Joins and inflates the pieces of the data.
function loadData() {
  const start = (stream) => {
    for (const piece of document.querySelectorAll(".run")) {
      const text = atob(piece.textContent), bytes = new Uint8Array(text.length);
      for (let place = 0; place < text.length; place++) bytes[place] = text.charCodeAt(place);
      stream.enqueue(bytes);
      piece.remove();
    }
    stream.close();
  };
  return new Response(new ReadableStream({ start }).pipeThrough(new DecompressionStream("deflate"))).json();
}

function readRun(data) {
  const { messages, steps, operations, notes } = data;
  const column = (rows, field, Kind) => {
    const values = new Kind(rows.length);
    for (let place = 0; place < rows.length; place++) values[place] = rows[place][field];
    return values;
  };
  run = {
    ...data,
    sent: column(messages, SENT, Int32Array),
    ended: column(messages, ENDED, Int32Array),
    from: column(messages, FROM, Uint16Array),
    to: column(messages, TO, Uint16Array),
    type: column(messages, TYPE, Uint16Array),
    fate: column(messages, FATE, Uint8Array),
    marks: column(messages, MARKS, Uint8Array),
    stepEvent: column(steps, EVENT, Int32Array),
    noteEvent: column(notes, EVENT, Int32Array),
    isOperation: Uint8Array.from(notes, ([, , , text]) => (isOperation(text) ? 1 : 0)),
    begun: column(operations, BEGUN, Int32Array),
    done: column(operations, DONE, Int32Array),
  };
  run.timeOf = timesOfEvents();
  run.last = run.timeOf.length - 1;
  run.messageReach = reach(run.sent, run.ended);
  run.operationReach = reach(run.begun, run.done.map((event) => (event < 0 ? run.last : event)));
  const kinds = ["started", "died", "paused", "resumed", "fault"];
  run.lifeEvents = steps.flatMap((step, place) => (kinds.includes(step[WHAT]) ? [place] : []));
  readFaults(data.faults);
  run.servers = data.nodes.flatMap(([, kind], node) => (kind === "server" ? [node] : []));
  readLog();
  readLinks();
  readNamedOperations();
  readProbes();
  readDiskCalls();
  readHistories();
}

// The time of every event, and of the end. Events that are not in the data have that of the one before them.
function timesOfEvents() {
  const columns = [
    [run.stepEvent, run.steps, AT], [run.noteEvent, run.notes, AT], [run.sent, run.messages, SENT_AT],
    [run.ended, run.messages, ENDED_AT], [run.begun, run.operations, BEGUN_AT], [run.done, run.operations, DONE_AT],
    [run.diskCalls.map((row) => row[EVENT]), run.diskCalls, AT],
    [run.faults.map((row) => row[FAULT_BEGUN]), run.faults, FAULT_BEGUN_AT],
    [run.faults.map((row) => row[FAULT_ENDED]), run.faults, FAULT_ENDED_AT],
  ];
  const last = columns.reduce((most, [events]) => events.reduce((one, other) => Math.max(one, other), most), 0);
  const times = new Float64Array(last + 2);
  for (const [events, rows, at] of columns) {
    for (let place = 0; place < events.length; place++) if (events[place] >= 0) times[events[place]] = rows[place][at];
  }
  times[last + 1] = run.end;
  for (let event = 1; event < times.length; event++) times[event] = Math.max(times[event], times[event - 1]);
  return times;
}

// For intervals in about the order of their beginning: which are the first and the last that can touch a range of events. Both
// lists rise, so that they are searched in halves.
function reach(begins, endings) {
  const ends = new Int32Array(begins.length), starts = new Int32Array(begins.length);
  let [most, least] = [0, Infinity];
  for (let place = 0; place < begins.length; place++) ends[place] = most = Math.max(most, begins[place], endings[place]);
  for (let place = begins.length - 1; place >= 0; place--) starts[place] = least = Math.min(least, begins[place]);
  return { ends, starts };
}

const between = ({ ends, starts }, first, last) => [firstAtLeast(ends, first), firstAtLeast(starts, last + 1)];

// The first place in a rising list whose value is at least this one.
function firstAtLeast(list, value) {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (list[middle] < value) low = middle + 1;
    else high = middle;
  }
  return low;
}

// The values in the body of a message with their names, by the rules of labels.rs; at most `most` characters of them.
// Tokens stay as they are written: a parser would round large numbers.
function valuesOf(body, most = Infinity) {
  const tokens = /("(?:[^"\\]|\\.)*"|[^\s{}[\],:"]+)(\s*:)?|([{}[\]])/g, seen = new Set();
  let text = "", name = "", depth = 0, skipped; // `skipped` is the depth of the field that is being left out
  for (let match; text.length <= most && (match = tokens.exec(body)); ) {
    const [, token, isName, bracket] = match, word = token?.[0] === '"' ? token.slice(1, -1).replace(/\\(["\\])/g, "$1") : token;
    if (bracket) depth += "{[".includes(bracket) ? 1 : -1;
    if (skipped !== undefined) skipped = depth === skipped && !isName ? undefined : skipped;
    else if (isName && (run.bookkeeping.includes(word) || seen.has(word))) skipped = depth;
    else if (isName) {
      const isData = /^[scn]?\d+$/.test(word);
      if (run.shownOnce.includes(word)) seen.add(word);
      if (isData) text += ` ${word}:`;
      if (word !== "number" || name === "") name = isData || run.unnamed.includes(word) ? "" : `${word}=`;
    } else if (!bracket || "}]".includes(bracket)) {
      if (!bracket && token !== "null") text += ` ${name}${word}`;
      name = "";
    }
  }
  return text.length > most ? `${text.slice(0, most).replace(/(?<=.{8}) [^ ]*$/, "")} …` : text;
}

// ---- Causes ---------------------------------------------------------------------------------------------------------------

// The most items that are marked as what one of them caused.
const MOST_EFFECTS = 300;

// Which step a message or an operation has caused, and which messages a step has sent: the first, and after each the next.
function readLinks() {
  run.receipt = new Int32Array(run.messages.length).fill(-1);
  run.firstStep = new Int32Array(run.operations.length).fill(-1);
  run.firstSent = new Int32Array(run.steps.length).fill(-1);
  run.nextSent = new Int32Array(run.messages.length).fill(-1);
  run.steps.forEach((step, place) => {
    if (step[CAUSE_PLACE] < 0) return;
    if (step[CAUSE] === FROM_MESSAGE) run.receipt[step[CAUSE_PLACE]] = place;
    if (step[CAUSE] === FROM_OPERATION) run.firstStep[step[CAUSE_PLACE]] = place;
  });
  for (let place = run.messages.length - 1; place >= 0; place--) {
    const step = run.messages[place][SENDER];
    if (step < 0) continue;
    run.nextSent[place] = run.firstSent[step];
    run.firstSent[step] = place;
  }
}

const messageItem = (place) => itemOf(run.sent[place], A_MESSAGE, place);
const stepItem = (place) => itemOf(run.stepEvent[place], A_STEP, place);
const operationItem = (place) => itemOf(run.begun[place], AN_OPERATION, place);

// What an item was caused by; none for what the script did.
function causeOf(item) {
  const place = placeOf(item);
  if (kindOf(item) === A_MESSAGE) {
    if (run.messages[place][SENDER] >= 0) return stepItem(run.messages[place][SENDER]);
    // The request of a client that takes no steps is the first event of its operation.
    return operationOf(run.sent[place]) === undefined ? undefined : operationItem(operationOf(run.sent[place]));
  }
  if (kindOf(item) !== A_STEP || run.steps[place][CAUSE_PLACE] < 0) return undefined;
  const toItem = { [FROM_MESSAGE]: messageItem, [FROM_STEP]: stepItem, [FROM_OPERATION]: operationItem };
  return toItem[run.steps[place][CAUSE]]?.(run.steps[place][CAUSE_PLACE]);
}

// What an item has caused at once.
function effectsOf(item) {
  const place = placeOf(item), kind = kindOf(item);
  if (kind === A_MESSAGE) return run.receipt[place] < 0 ? [] : [stepItem(run.receipt[place])];
  if (kind === AN_OPERATION) {
    const request = firstAtLeast(run.sent, run.begun[place]);
    return run.firstStep[place] >= 0 ? [stepItem(run.firstStep[place])] : run.sent[request] === run.begun[place] ? [messageItem(request)] : [];
  }
  if (kind === A_FAULT) return lossesOf(run.faults[place]).slice(0, MOST_EFFECTS).map(messageItem);
  const sent = [];
  if (kind === A_STEP) for (let next = run.firstSent[place]; next >= 0; next = run.nextSent[next]) sent.push(messageItem(next));
  return sent;
}

// The index of the message that brought the answer to an operation: the last one that reached its client, at its end.
function answerOf(operation) {
  const [client, , , begun, doneAt, done] = run.operations[operation];
  const [start, end] = between(run.messageReach, begun, done);
  let answer;
  for (let place = start; place < end; place++) {
    const isThere = run.to[place] === client && run.fate[place] === 0 && run.ended[place] <= done;
    if (isThere && run.messages[place][ENDED_AT] === doneAt && !(run.ended[place] < run.ended[answer])) answer = place;
  }
  return answer;
}

// The item with all that led to it, and what came of it. A timer ends the way back: what set it is no reason for what it does.
function relativesOf(item) {
  // Nothing is faded for a line of the script or a disk call, which have no relatives.
  if (kindOf(item) === A_NOTE || isDiskItem(item)) return new Set();
  const found = new Set([item]);
  const isOperation = kindOf(item) === AN_OPERATION, answer = isOperation ? answerOf(placeOf(item)) : undefined;
  for (let cause = answer === undefined ? causeOf(item) : messageItem(answer); cause !== undefined && !found.has(cause); cause = causeOf(cause)) {
    found.add(cause);
    if (kindOf(cause) === A_STEP && run.steps[placeOf(cause)][WHAT] === "timer") break;
  }
  const open = [item];
  for (let next = 0; next < open.length && open.length < MOST_EFFECTS; next++) open.push(...effectsOf(open[next]));
  open.forEach((effect) => found.add(effect));
  if (!isOperation) return found;
  const { steps = [], lost = [] } = run.pasts[placeOf(item)] ?? {};
  for (const step of steps.map(stepItem)) found.add(step).add(causeOf(step) ?? step);
  for (const message of [...lost, ...(run.losses[placeOf(item)] ?? [])]) found.add(messageItem(message));
  return found;
}
