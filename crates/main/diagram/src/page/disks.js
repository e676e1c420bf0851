
// ---- The disks ------------------------------------------------------------------------------------------------------------
// Disk calls stand above the line of their node. One with a fault, or one that a crash has undone, is an item of its own.
// The others are folded into runs, each named by its first call.

/* global A_DISK_CALL, A_DISK_RUN, A_STEP, CALL_NUMBER, CALL_TEXT, EVENT, IS_ORDINARY, LOST_IN, MOST_LABELS, NODE, alongEvent,
   area, byId, changeView, colours, context, counted, eventOf, firstAtLeast, folded, itemOf, kindOf, link, make, placeOf, run,
   seconds, shortened, stepItem, view, visibleText, words, writeLabel */
/* exported diskLinks, drawDiskCalls, foldDiskCalls, lossyCrashes, makeDiskFilter, readDiskCalls */

// The most links that are listed at once, and the most lost calls from which a line leads to their crash.
const LISTED_CALLS = 30, MOST_LOSS_LINES = 200;

function readDiskCalls() {
  // The calls that each crash has undone, by the index of its step.
  run.lostCalls = new Map(Object.keys(run.diskLosses).map((step) => [Number(step), []]));
  run.diskCalls.forEach((call, place) => run.lostCalls.get(call[LOST_IN])?.push(place));
}

const diskCallItem = (place) => itemOf(run.diskCalls[place][EVENT], A_DISK_CALL, place);
const isDiskItem = (item) => kindOf(item) === A_DISK_CALL || kindOf(item) === A_DISK_RUN;
const callsOf = (item) => (kindOf(item) === A_DISK_RUN ? view.diskRuns.get(placeOf(item)) : undefined) ?? [placeOf(item)];
const lostCallsOf = (item) => (kindOf(item) === A_STEP ? run.lostCalls.get(placeOf(item)) : undefined);

// The crash that has undone a call.
function crashOf(item) {
  const step = kindOf(item) === A_DISK_CALL ? run.diskCalls[placeOf(item)][LOST_IN] : -1;
  return step < 0 ? undefined : stepItem(step);
}

// Finds the items of disk calls. A run ends at the next event that has room, or at a gap in a record.
function foldDiskCalls(room) {
  const open = new Map(), items = [];
  let event = 0;
  view.diskRuns = new Map();
  run.diskCalls.forEach((call, place) => {
    if (view.hiddenNodes.has(call[NODE])) return;
    for (; event < call[EVENT]; event++) if (room[event] > 0 && open.size > 0) open.clear();
    const calls = open.get(call[NODE]), isFolded = call[IS_ORDINARY] && !view.showsEachDiskCall;
    if (isFolded && calls && run.diskCalls[calls.at(-1)][CALL_NUMBER] + 1 === call[CALL_NUMBER]) {
      calls.push(place);
      return;
    }
    items.push(place);
    if (isFolded) view.diskRuns.set(place, open.set(call[NODE], [place]).get(call[NODE]));
    else open.delete(call[NODE]);
  });
  const kind = (place) => (view.diskRuns.get(place)?.length > 1 ? A_DISK_RUN : A_DISK_CALL);
  view.diskItems = items.map((place) => itemOf(run.diskCalls[place][EVENT], kind(place), place));
}

function diskText(item) {
  const calls = callsOf(item), [first, last] = [calls[0], calls.at(-1)].map((place) => run.diskCalls[place]);
  return calls.length === 1 ? first[CALL_TEXT] : `io #${first[CALL_NUMBER]}–${last[CALL_NUMBER]} ${counted(calls.length, "disk call")}`;
}

// A list that grows by a button: a crash may lose thousands of calls.
function growingList(entries, row) {
  const list = make("ul", {}), more = make("button", { type: "button", class: "more" });
  const grow = () => {
    list.append(...entries.slice(list.childElementCount, 2 * list.childElementCount + LISTED_CALLS).map((entry) => make("li", {}, row(entry))));
    const rest = entries.length - list.childElementCount;
    Object.assign(more, { hidden: rest === 0, textContent: `Show more (${rest.toLocaleString("en")} left)` });
  };
  more.addEventListener("click", grow);
  grow();
  return [list, more];
}

// The links from a lost call to its crash, from a crash to its lost calls, and from a run to its calls.
function diskLinks(item) {
  const callLink = (place) => link(diskCallItem(place), visibleText(run.diskCalls[place][CALL_TEXT]));
  const crash = crashOf(item), lost = lostCallsOf(item);
  if (crash !== undefined) return [make("p", {}, "lost in ", link(crash, `the crash at ${seconds(run.timeOf[eventOf(crash)])}`))];
  if (kindOf(item) === A_DISK_RUN) return growingList(callsOf(item), callLink);
  if (lost === undefined) return [];
  const { changes, calls } = run.diskLosses[placeOf(item)];
  const omitted = calls > lost.length ? [make("p", { class: "faint" }, `the record omits ${counted(calls - lost.length, "lost call")}`)] : [];
  const all = changes.length > 1 ? [folded(`All ${counted(changes.length, "lost change")}`, () => growingList(changes, (text) => words(text)))] : [];
  return [...growingList(lost, callLink), ...omitted, ...all];
}

// The last crashes up to an event that have lost something.
const lossyCrashes = (last) => [...run.lostCalls.keys()].filter((step) => run.stepEvent[step] <= last && run.diskLosses[step].changes.length > 0);

// Where the mark of a call stands.
const diskPoint = (item) => [alongEvent(eventOf(item)), area.lanes[run.diskCalls[placeOf(item)][NODE]] - 7];

const diskItemsBetween = (first, last) =>
  view.diskItems.slice(...[first, last + 1].map((event) => firstAtLeast(view.diskItems, itemOf(event, 0, 0))));

// A square for ordinary calls, a hollow one for a call with a fault, and a cross for a lost call. Of marks of one look on one
// pixel only the first is drawn.
function drawDiskCalls(first, last) {
  const looks = [colours.faint, colours.wait, colours.loss].map((colour) => ({ colour, path: new Path2D(), drawn: [] }));
  const labelled = [];
  for (const item of diskItemsBetween(first, last)) {
    if (view.isFolded[eventOf(item)]) continue;
    const call = run.diskCalls[placeOf(item)], [time, across] = diskPoint(item);
    const look = looks[call[LOST_IN] >= 0 ? 2 : call[IS_ORDINARY] ? 0 : 1];
    if (time < look.drawn[call[NODE]] + 1) continue;
    look.drawn[call[NODE]] = time;
    if (look === looks[2]) look.path.addPath(new Path2D(`M${time - 3} ${across - 3}l6 6m0-6l-6 6`));
    else if (look === looks[1]) look.path.rect(time - 3, across - 3, 6, 6);
    else look.path.rect(time - 2, across - 2, 4, 4);
    if (look !== looks[0] || view.showsEachDiskCall) labelled.push([item, look.colour]);
  }
  Object.assign(context, { fillStyle: colours.faint, lineWidth: 1.5 });
  context.fill(looks[0].path);
  for (const { colour, path } of looks.slice(1)) {
    context.strokeStyle = colour;
    context.stroke(path);
  }
  drawChosenDiskCalls();
  if (view.isDense || labelled.length > MOST_LABELS) return;
  for (const [item, colour] of labelled) {
    const [time, across] = diskPoint(item), text = shortened(visibleText(diskText(item)), 220);
    writeLabel(text, [view.isDown ? [time, across + 14] : [time - 3, across - 21]], colour);
  }
}

// Circles the chosen call, and joins lost calls with their crash if one of them is chosen.
function drawChosenDiskCalls() {
  if (view.chosen === undefined) return;
  const crash = crashOf(view.chosen) ?? view.chosen;
  const lost = crash === view.chosen ? (lostCallsOf(crash) ?? []).slice(-MOST_LOSS_LINES).map(diskCallItem) : [view.chosen];
  const path = new Path2D(), end = alongEvent(eventOf(crash));
  for (const [time, across] of lost.map(diskPoint)) {
    path.moveTo(time, across);
    path.quadraticCurveTo((time + end) / 2, across - Math.min(24, (end - time) / 2), end, across);
  }
  Object.assign(context, { strokeStyle: colours.loss, lineWidth: 1 });
  context.stroke(path);
  if (!isDiskItem(view.chosen)) return;
  context.beginPath();
  context.arc(...diskPoint(view.chosen), 6, 0, 7);
  Object.assign(context, { strokeStyle: colours.accent, lineWidth: 2 });
  context.stroke();
}

// Adds the checkbox that unfolds all runs.
function makeDiskFilter() {
  if (run.diskCalls.length === 0) return;
  view.showsEachDiskCall = run.view.eachDiskCall;
  const onchange = (event) => changeView(() => { view.showsEachDiskCall = event.target.checked; });
  const input = Object.assign(make("input", { type: "checkbox", id: "each-disk-call", onchange }), { checked: view.showsEachDiskCall });
  byId("types").append(make("label", {}, input, "each disk call", make("small", {}, ` ${run.diskCalls.length.toLocaleString("en")}`)));
}
