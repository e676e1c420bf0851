
// ---- The scale ------------------------------------------------------------------------------------------------------------

const view = {
  from: 0, unit: 1, // what stands at the beginning of the diagram, and pixels for each unit of the scale
  shift: 0, // pixels by which the nodes are moved
  isTrueTime: false, isDown: false,
  hiddenNodes: new Set(), hiddenTypes: new Set(),
  cursor: { event: 0, at: 0 },
  chosen: undefined, hovered: undefined, relatives: new Set(),
  items: new Float64Array(0), // what is shown and can be chosen, in its order
  scale: new Float64Array(0), // where each event stands
  stops: [], // the events that have room of their own
  isShown: new Uint8Array(0), // which messages are shown
  showsEachDiskCall: false, diskItems: [], diskRuns: new Map(), // the calls of each run, by the first of them
  isDense: false, visible: [], // are there too many to draw each, and which are drawn
  labels: [], // the boxes of the texts that are drawn between the lines of nodes
  texts: [], // the boxes of all texts that are drawn
  showsProbes: false,
  folds: [], isFolded: new Uint8Array(0), // the stretches that are folded, and which events are in them
};

// A heartbeat that the network has held, copied or reordered is seldom and often the cause, so it is not hidden with the others.
const isUnusual = (place) => run.marks[place] !== 0 && isHeartbeat(run.types[run.type[place]]) && run.view.types.length === 0;
const isHidden = (place) =>
  (run.isProbeMessage[place] === 1 && !view.showsProbes) ||
  (view.hiddenTypes.has(run.type[place]) && !isUnusual(place)) || view.hiddenNodes.has(run.from[place]) || view.hiddenNodes.has(run.to[place]);

// Is a step worth a mark of its own? One that a message caused is told with the message.
function isNotable(step) {
  const what = step[WHAT];
  if (what === "message" || view.hiddenNodes.has(step[NODE])) return false;
  return step[LOG] !== "" || (what !== "init" && (step[CHANGES] !== null || (what !== "timer" && what !== "control")));
}

// A command that stands at its client too.
const isOperation = (text) => /^(async|put|get|cas)\b/.test(text);

// Finds what is shown, and gives each of its events some room: more after a time without any, but far less than in proportion.
function layOut() {
  const { timeOf, last, steps, operations, notes } = run;
  const room = new Float32Array(last + 1);
  const items = [];
  view.isShown = new Uint8Array(run.sent.length);
  for (let place = 0; place < run.sent.length; place++) {
    if (isHidden(place)) continue;
    view.isShown[place] = 1;
    items.push(messageItem(place));
    room[run.sent[place]] = 1;
    if (run.ended[place] >= 0) room[run.ended[place]] = 1;
  }
  const give = (event, part) => { if (event >= 0 && room[event] < part) room[event] = part; };
  steps.forEach((step, place) => {
    if (!isNotable(step)) return;
    items.push(stepItem(place));
    give(step[EVENT], 0.4);
  });
  operations.forEach((operation, place) => {
    if (view.hiddenNodes.has(operation[CLIENT]) || isHiddenOperation(place)) return;
    items.push(operationItem(place));
    give(operation[BEGUN], 0.4);
    give(operation[DONE], 0.4);
  });
  notes.forEach(([event], place) => {
    items.push(itemOf(event, A_NOTE, place));
    if (!run.isOperation[place]) give(event, 0.4);
  });
  run.faults.forEach((_, place) => items.push(faultItem(place)));
  foldDiskCalls(room);
  for (const item of view.diskItems) {
    items.push(item);
    give(eventOf(item), run.diskCalls[placeOf(item)][IS_ORDINARY] ? 0.4 : 0.7);
  }
  applyFolds(room);
  view.items = new Float64Array(items).sort();
  view.scale = new Float64Array(last + 1);
  room[last] = 1;
  view.stops = [];
  for (let event = 0, before = 0; event <= last; event++) {
    if (view.isTrueTime) view.scale[event] = timeOf[event] / 1000;
    else if (room[event] > 0) {
      const idle = timeOf[event] - timeOf[before];
      const [start, length] = [view.scale[before], view.isFolded[event - 1] ? FOLD_LENGTH : room[event] + Math.log10(1 + idle / 200)];
      // What is not shown stands between, by its time.
      for (let hidden = before + 1; hidden < event; hidden++) {
        view.scale[hidden] = start + (idle > 0 ? (length * (timeOf[hidden] - timeOf[before])) / idle : 0);
      }
      view.scale[event] = start + length;
      view.stops.push(event);
      before = event;
    }
  }
}

const along = (position) => area.start + (position - view.from) * view.unit;
const alongEvent = (event) => along(view.scale[event]);
const positionAt = (pixel) => view.from + (pixel - area.start) / view.unit;
const eventBefore = (position) => Math.max(0, firstAtLeast(view.scale, position + 1e-9) - 1);

// Where a moment stands that may lie between two events, and back.
function positionOf({ event, at }) {
  const { timeOf, last } = run;
  if (event >= last || timeOf[event + 1] === timeOf[event]) return view.scale[event];
  const part = (at - timeOf[event]) / (timeOf[event + 1] - timeOf[event]);
  return view.scale[event] + part * (view.scale[event + 1] - view.scale[event]);
}

function momentAt(position) {
  const { timeOf, last } = run;
  const event = eventBefore(position);
  // Where each event has its room, nothing is between them.
  if (event >= last || !view.isTrueTime) return { event, at: timeOf[event] };
  const length = view.scale[event + 1] - view.scale[event];
  const part = length > 0 ? Math.max(0, position - view.scale[event]) / length : 0;
  return { event, at: Math.round(timeOf[event] + part * (timeOf[event + 1] - timeOf[event])) };
}

function momentOfTime(at) {
  return { event: Math.max(0, firstAtLeast(run.timeOf, at + 0.5) - 1), at };
}
