
// ---- Probes and retries ---------------------------------------------------------------------------------------------------
// The master makes operations for its own checks, and repeats requests. These are hidden at first, unless a failure names them.

/* global AN_OPERATION, A_MESSAGE, CAUSE_PLACE, CLIENT, IS_AUXILIARY, LAST_REQUEST, LOST, NODE, SERVER, WHAT, byId, changeView,
   filterLog, firstAtLeast, isNamed, kindOf, make, placeOf, run, view */
/* exported isHiddenOperation, isHiddenStep, isProbe, makeProbeFilter, readProbes, revealProbe */

/** @param {number} place the index of an operation */
const isProbe = (place) => run.operations[place][IS_AUXILIARY] === 1 && !isNamed(place);

/** @param {number} place the index of an operation */
const isHiddenOperation = (place) => !view.showsProbes && isProbe(place);

/** @param {number} place the index of a step */
const isHiddenStep = (place) => !view.showsProbes && run.probeSteps.has(place);

/**
 * Returns when each client begins and ends work, in the order of events. All requests of an operation but the last are retries.
 * @returns {{event: number, client: number, kind: "probing" | "working", change: number}[]}
 */
function changesOfWork() {
  const changes = [];
  run.operations.forEach((operation, place) => {
    const client = operation[CLIENT];
    // A command at a server does not explain the messages of that server.
    if (run.nodes[client][1] === "server") return;
    const end = run.done[place] < 0 ? run.last : run.done[place] + 1;
    const lastAttempt = isNamed(place) ? run.begun[place] : Math.max(run.begun[place], operation[LAST_REQUEST]);
    const turn = isProbe(place) ? end : lastAttempt;
    const add = (kind, from, to) => changes.push({ event: from, client, kind, change: 1 }, { event: to, client, kind, change: -1 });
    add("probing", run.begun[place], turn);
    add("working", turn, end);
  });
  return changes.sort((one, other) => one.event - other.event);
}

function readProbes() {
  readProbeSteps();
  readProbeMessages();
}

// Finds the steps in which a console responds to a probe. A typed line is the only input without a sender.
function readProbeSteps() {
  run.probeSteps = new Set(run.probeSteps);
  run.operations.forEach((operation, place) => {
    if (!isProbe(place)) return;
    for (let index = firstAtLeast(run.stepEvent, run.begun[place]); run.stepEvent[index] < run.done[place]; index++) {
      const step = run.steps[index];
      const isTyped = step[WHAT] === "message" && step[CAUSE_PLACE] < 0;
      if (isTyped && [operation[CLIENT], operation[SERVER]].includes(step[NODE])) run.probeSteps.add(index);
    }
  });
}

// Finds the messages from and to clients that do nothing but probe or retry. Lost ones stay, because they show a fault at work.
function readProbeMessages() {
  run.isProbeMessage = new Uint8Array(run.sent.length);
  if (!run.operations.some((operation) => operation[IS_AUXILIARY] || operation[LAST_REQUEST] >= 0)) return;
  const changes = changesOfWork();
  const open = run.nodes.map(() => ({ probing: 0, working: 0 }));
  const isProbing = (node) => open[node].probing > 0 && open[node].working === 0;
  let next = 0;
  run.sent.forEach((event, place) => {
    for (; changes[next]?.event <= event; next++) open[changes[next].client][changes[next].kind] += changes[next].change;
    if (run.fate[place] !== LOST && (isProbing(run.from[place]) || isProbing(run.to[place]))) run.isProbeMessage[place] = 1;
  });
}

/** @param {boolean} isShown */
function showProbes(isShown) {
  byId("probes").checked = isShown;
  changeView(() => { view.showsProbes = isShown; });
  filterLog();
}

/**
 * Shows all probes if this item is one, as when a link leads to it.
 * @param {number} item
 */
function revealProbe(item) {
  if (view.showsProbes) return;
  if (kindOf(item) === AN_OPERATION && isProbe(placeOf(item))) showProbes(true);
  if (kindOf(item) === A_MESSAGE && run.isProbeMessage[placeOf(item)]) showProbes(true);
}

function makeProbeFilter() {
  const hasProbes = run.probeSteps.size > 0 || run.isProbeMessage.includes(1) || run.operations.some((_, place) => isProbe(place));
  if (!hasProbes) return;
  const input = make("input", { type: "checkbox", id: "probes", onchange: (event) => showProbes(event.target.checked) });
  byId("types").append(make("label", {}, input, "probes and retries"));
}
