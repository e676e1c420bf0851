
// ---- The controls ---------------------------------------------------------------------------------------------------------

// Puts the cursor to a moment. The address follows, after a while: browsers allow few changes in a second.
let addressTimer;
function moveCursor(moment) {
  unfoldEvent(moment.event);
  view.cursor = moment;
  showServers();
  redraw();
  // The first sight is made anew when the size changes, and must not find an address of its own.
  if (isUntouched) return;
  clearTimeout(addressTimer);
  addressTimer = setTimeout(() => {
    const isLast = momentOfTime(moment.at).event === moment.event;
    const address = `#t=${moment.at / 1e6}${isLast ? "" : `&event=${moment.event}`}`;
    if (location.hash !== address) history.replaceState(null, "", address);
  }, 150);
}

// The moment that the address names, if it names one.
function addressed() {
  const fields = new URLSearchParams(location.hash.slice(1));
  const at = Math.round(Number.parseFloat(fields.get("t")) * 1e6);
  if (Number.isNaN(at)) return undefined;
  const moment = momentOfTime(Math.max(0, Math.min(at, run.end)));
  const event = Number.parseInt(fields.get("event"), 10);
  return run.timeOf[event] === moment.at ? { ...moment, event } : moment;
}

// Chooses an item, or nothing. The cursor goes to where it begins, unless another moment is given.
function choose(item, event) {
  if (item !== undefined) revealProbe(item);
  // A message may arrive in view, and yet be hidden with the fold in which it was sent.
  if (item !== undefined && kindOf(item) === A_MESSAGE) unfoldEvent(eventOf(item));
  view.chosen = item;
  view.relatives = item === undefined ? new Set() : relativesOf(item);
  showChosen();
  byId("told").textContent = item === undefined ? "" : `${seconds(run.timeOf[eventOf(item)])} ${visibleText(sentence(item))}`;
  if (item === undefined) return redraw();
  const at = event ?? eventOf(item);
  moveCursor({ event: at, at: run.timeOf[at] });
  scrollToPosition(view.scale[at]);
  showNodeOf(item);
  showList();
}

// Moves the diagram so that a position is seen.
function scrollToPosition(position) {
  const length = (area.end - area.start) / view.unit;
  if (position < view.from || position > view.from + length * 0.95) moveTo(position - length * 0.3);
}

// Moves the nodes so that the one of an item is seen.
function showNodeOf(item) {
  const place = placeOf(item);
  const nodes = { [AN_OPERATION]: run.operations[place]?.[CLIENT], [A_STEP]: run.steps[place]?.[NODE], [A_MESSAGE]: run.from[place] };
  const lane = area.lanes[isDiskItem(item) ? run.diskCalls[place][NODE] : nodes[kindOf(item)]];
  if (lane < area.top + area.lane || lane > area.bottom - area.lane) view.shift += lane - (area.top + area.bottom) / 2;
}

// Shows the events from `first` to `last` with some before them, or the last of them if they do not fit.
function frameEvents(first, last) {
  const length = area.end - area.start;
  view.unit = Math.max(LEAST_UNIT, Math.min(2.5 * LEAST_UNIT, (0.6 * length) / (view.scale[last] - view.scale[first])));
  if (view.isTrueTime) view.unit = (0.3 * length) / Math.max(1, view.scale[last] - view.scale[first]);
  zoom(1);
  moveTo(view.scale[last] - (0.75 * length) / view.unit);
}

// On a narrow screen the diagram is below the links that lead into it.
const revealDiagram = () => byId("diagram").scrollIntoView({ block: "nearest" });

function moveTo(from) {
  const length = (area.end - area.start) / view.unit, whole = view.scale[run.last];
  view.from = Math.max(-0.02 * length, Math.min(from, whole - 0.9 * length));
  if (length >= whole) view.from = Math.max(-0.02 * length, Math.min(0, from));
  redraw();
}

// Zooms around a pixel.
function zoom(factor, pixel = (area.start + area.end) / 2) {
  const position = positionAt(pixel);
  const whole = Math.max(view.scale[run.last], 1e-3);
  const least = (area.end - area.start) / (whole * 1.03);
  view.unit = Math.max(least, Math.min(view.unit * factor, view.isTrueTime ? 50000 : 240));
  moveTo(position - (pixel - area.start) / view.unit);
}

function showAll() {
  if (view.folds.length > 0) setFolds([]);
  view.unit = 0;
  zoom(1);
  moveTo(0);
}

// Until somebody has done something, a new size is a new beginning: a telephone was turned.
let isUntouched = true;
function resize() {
  if (isUntouched) showFirstView();
  measure();
  zoom(1);
  draw();
}

// The first sight of the run: the moment that the address names, the part that the command line has chosen, or the moment at
// which the run went wrong. Otherwise the cursor is near the end of what is seen, where servers hold more than at its beginning.
function showFirstView() {
  view.isDown = canvas.clientWidth < 600 && canvas.clientHeight > canvas.clientWidth * 0.8;
  byId("down").checked = view.isDown;
  const moment = addressed();
  view.cursor = moment ?? { event: 0, at: 0 };
  zoomToFit();
  const { from, to, why } = run.view;
  if (moment) frameEvents(moment.event, moment.event);
  else if (why !== null) frameOperation(why);
  else if (from > 0 || to !== null) showTimes(from, to ?? run.end);
  else if (run.findings.length > 0) goToFinding(run.findings[0]);
  else view.cursor = momentAt(Math.min(view.scale[run.last], view.from + (0.8 * (area.end - area.start)) / view.unit));
  showServers();
}

function showTimes(from, to) {
  const first = Math.min(run.last, firstAtLeast(run.timeOf, from));
  view.cursor = momentOfTime(Math.min(to, run.end));
  view.unit = Math.min(240, (area.end - area.start) / Math.max(1, view.scale[view.cursor.event] - view.scale[first]));
  view.from = view.scale[first];
}

// The fewest pixels for an event at which messages can be told apart.
const LEAST_UNIT = 13;

// Everything, if its messages can be told apart then; else as much as can, from the cursor on.
function zoomToFit() {
  measure();
  showAll();
  const least = view.isTrueTime ? 0 : LEAST_UNIT;
  if (view.unit >= least) return;
  view.unit = least;
  moveTo(positionOf(view.cursor) - (view.cursor.event > 0 ? (0.3 * (area.end - area.start)) / least : 0));
}

// Changes what is shown, or how, and keeps the cursor where it is seen.
function changeView(apply) {
  const before = along(positionOf(view.cursor));
  const length = area.end - area.start;
  const unit = view.unit;
  const wasTrueTime = view.isTrueTime;
  apply();
  layOut();
  measure();
  if (view.isTrueTime !== wasTrueTime) zoomToFit();
  else {
    view.unit = unit;
    zoom(1);
    const place = before >= area.start && before <= area.start + length ? before : (area.start + area.end) / 2;
    moveTo(positionOf(view.cursor) - (place - area.start) / view.unit);
  }
  showServers();
  showList();
  search(false);
}

// The next item after the chosen one, or after the cursor.
function step(direction) {
  const from = view.chosen ?? itemOf(view.cursor.event, 0, 0);
  const place = firstAtLeast(view.items, from);
  const isThere = view.items[place] === view.chosen;
  const next = direction > 0 ? place + (isThere ? 1 : 0) : place - 1;
  if (next >= 0 && next < view.items.length) choose(view.items[next]);
}

// The item at a point of the diagram, and the event of its nearer end.
function itemAt(time, across) {
  let best = { distance: 7 };
  const offer = (distance, item, event) => { if (distance < best.distance) best = { distance, item, event }; };
  if (across < area.top && across >= faultBars().top) return { item: faultAt(time, across) };
  if (across < area.top) {
    const start = firstAtLeast(run.noteEvent, eventBefore(positionAt(time - 60)));
    for (let place = start; place < run.notes.length && alongEvent(run.noteEvent[place]) <= time + 6; place++) {
      if (run.notes[place][NOTE_KIND] !== COMMAND && run.notes[place][NOTE_KIND] < WARNING) continue;
      offer(Math.abs(alongEvent(run.noteEvent[place]) - time) / 10, itemOf(run.noteEvent[place], A_NOTE, place));
    }
    return best;
  }
  const first = eventBefore(positionAt(area.start)), last = eventBefore(positionAt(area.end)) + 1;
  for (const place of view.visible) {
    const [start, from, end, to] = endsOf(place);
    const [length, height] = [end - start, to - from];
    const projection = ((time - start) * length + (across - from) * height) / (length ** 2 + height ** 2 || 1);
    const part = Math.max(0, Math.min(1, projection));
    const distance = Math.hypot(start + part * length - time, from + part * height - across);
    offer(distance, messageItem(place), part > 0.5 && run.ended[place] >= 0 ? run.ended[place] : run.sent[place]);
  }
  const [from, to] = [first, last].map((event) => firstAtLeast(view.items, itemOf(event, 0, 0)));
  for (const item of view.items.subarray(from, to)) {
    if (kindOf(item) !== A_STEP || view.isDense || view.isFolded[eventOf(item)]) continue;
    offer(Math.hypot(alongEvent(eventOf(item)) - time, area.lanes[run.steps[placeOf(item)][NODE]] - across) - 1, item);
  }
  for (const item of diskItemsBetween(first, last)) {
    const [markTime, markAcross] = diskPoint(item);
    offer(Math.hypot(markTime - time, markAcross - across) - 1, item);
  }
  const [start, end] = between(run.operationReach, first, last);
  for (let place = start; place < end && best.item === undefined; place++) {
    const [client, , , begun, , done] = run.operations[place];
    const below = across - area.lanes[client];
    if (isHiddenOperation(place) || below < 3 || below > Math.min(22, area.lane * 0.58 + 2) || time < alongEvent(begun) || (done >= 0 && time > alongEvent(done))) continue;
    offer(0, operationItem(place));
  }
  return best;
}

// The point of a mouse or finger, along the time and across it.
function pointOf({ clientX, clientY }) {
  const box = canvas.getBoundingClientRect();
  const [x, y] = [clientX - box.left, clientY - box.top];
  return view.isDown ? [y, x] : [x, y];
}

function hover(event) {
  const [time, across] = pointOf(event);
  const { item } = itemAt(time, across);
  if (item === view.hovered) return;
  view.hovered = item;
  const tip = byId("tip");
  tip.hidden = item === undefined;
  if (tip.hidden) return;
  tip.replaceChildren(...describe(item));
  const box = canvas.getBoundingClientRect();
  const [x, y] = [event.clientX - box.left, event.clientY - box.top];
  tip.style.left = `${Math.max(4, Math.min(x + 14, box.width - tip.offsetWidth - 4))}px`;
  tip.style.top = `${y + 18 + tip.offsetHeight > box.height ? Math.max(4, y - tip.offsetHeight - 14) : y + 18}px`;
}

// Mouse and fingers: one drags, two zoom, and a click chooses.
function listenToPointers() {
  const pointers = new Map();
  let moved = 0;
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    canvas.setPointerCapture(event.pointerId);
    pointers.set(event.pointerId, pointOf(event));
    moved = pointers.size > 1 ? Infinity : 0;
  });
  canvas.addEventListener("pointermove", (event) => {
    const before = pointers.get(event.pointerId);
    if (!before) return hover(event);
    const now = pointOf(event);
    moved += Math.hypot(now[0] - before[0], now[1] - before[1]);
    const other = [...pointers].find(([id]) => id !== event.pointerId)?.[1];
    pointers.set(event.pointerId, now);
    if (moved < 5) return;
    byId("tip").hidden = true;
    view.hovered = undefined;
    if (other) {
      const distance = (point) => Math.max(20, Math.hypot(point[0] - other[0], point[1] - other[1]));
      zoom(distance(now) / distance(before), (now[0] + other[0]) / 2);
    }
    view.shift -= (now[1] - before[1]) / pointers.size;
    moveTo(view.from - (now[0] - before[0]) / pointers.size / view.unit);
  });
  const end = (event) => {
    const point = pointers.get(event.pointerId);
    pointers.delete(event.pointerId);
    if (!point || moved >= 5 || event.type !== "pointerup") return;
    const fold = point[1] >= area.top ? foldAtPixel(point[0]) : undefined;
    if (fold) return unfold(fold);
    const { item, event: at } = itemAt(...point);
    if (item !== undefined) return choose(item, at);
    choose(undefined);
    moveCursor(momentAt(Math.max(0, positionAt(point[0] + 2))));
    showList();
  };
  canvas.addEventListener("pointerup", end);
  canvas.addEventListener("pointercancel", end);
  canvas.addEventListener("pointerleave", () => { byId("tip").hidden = true; view.hovered = undefined; });
  canvas.addEventListener("wheel", (event) => {
    event.preventDefault();
    const lines = event.deltaMode === 1 ? 30 : 1;
    const isAside = event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY);
    if (isAside) return moveTo(view.from + ((event.deltaX || event.deltaY) * lines) / view.unit);
    zoom(Math.exp(-event.deltaY * lines * (event.ctrlKey ? 0.01 : 0.002)), pointOf(event)[0]);
  }, { passive: false });
}

// The frame in the overview follows the pointer, and a click into the chart of rate and latency goes to that time.
function listenToOverviews() {
  const strip = byId("overview");
  const partOf = (element, { clientX }) => {
    const { left, width } = element.getBoundingClientRect();
    return Math.max(0, Math.min(1, (clientX - left) / width));
  };
  let grip; // the distance of the pointer from the beginning of the frame, while it is dragged
  strip.addEventListener("pointerdown", (event) => {
    const position = partOf(strip, event) * view.scale[run.last], length = (area.end - area.start) / view.unit;
    grip = position >= view.from && position <= view.from + length ? position - view.from : length / 2;
    strip.setPointerCapture(event.pointerId);
    moveTo(position - grip);
  });
  strip.addEventListener("pointermove", (event) => {
    if (grip !== undefined) moveTo(partOf(strip, event) * view.scale[run.last] - grip);
  });
  for (const kind of ["pointerup", "pointercancel"]) strip.addEventListener(kind, () => { grip = undefined; });
  for (const plot of document.querySelectorAll(".timeline-plot")) {
    plot.addEventListener("click", (event) => {
      choose(undefined);
      moveCursor(momentOfTime(Math.min(run.end, Math.round(partOf(plot, event) * plot.dataset.end))));
      scrollToPosition(positionOf(view.cursor));
    });
  }
  byId("more").addEventListener("click", () => {
    const isAtEnd = area.lanes.every((lane) => !(lane > area.bottom));
    view.shift = isAtEnd ? 0 : view.shift + (area.bottom - area.top) * 0.8;
    redraw();
  });
}

function listenToKeys() {
  const sideways = (part) => moveTo(view.from + (part * (area.end - area.start)) / view.unit);
  const across = (pixels) => { view.shift += pixels; redraw(); };
  const [back, on, up, down] = [() => sideways(-0.15), () => sideways(0.15), () => across(-40), () => across(40)];
  const keys = {
    ArrowLeft: () => (view.isDown ? up : back)(), ArrowRight: () => (view.isDown ? down : on)(),
    ArrowUp: () => (view.isDown ? back : up)(), ArrowDown: () => (view.isDown ? on : down)(),
    "+": () => zoom(1.4), "=": () => zoom(1.4), "-": () => zoom(1 / 1.4), 0: showAll,
    Home: () => moveTo(0), End: () => moveTo(Infinity),
    n: () => step(1), p: () => step(-1), Escape: () => choose(undefined), "/": () => byId("wanted").focus(),
    v: () => byId("verdict").click(),
  };
  document.addEventListener("keydown", (event) => {
    const isHere = event.target === canvas || event.target === document.body;
    const isElsewhere = !isHere && (event.target.matches("input, pre") || !["n", "p", "v", "/", "Escape"].includes(event.key));
    if (isElsewhere || event.ctrlKey || event.metaKey || event.altKey || !Object.hasOwn(keys, event.key)) return;
    event.preventDefault();
    keys[event.key]();
  });
}

// What is searched for, and the items in which it stands.
const found = { patterns: [], items: [] };

// A number finds that value: 60 is not found in 160, nor as the number of a message. Any other word is found anywhere.
function patternOf(word) {
  const literal = word.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"), isNumber = /^-?\d+(\.\d+)?$/.test(word);
  return { isNumber, expression: new RegExp(isNumber ? `(?<![\\w.-])${literal}(?!\\w|\\.\\d)` : literal, "i") };
}

function isFound(item, { isNumber, expression }) {
  const place = placeOf(item);
  const isIn = (...texts) => texts.some((text) => expression.test(text));
  const isInStep = (step) => step >= 0 && isIn(run.steps[step][LOG], ...(run.steps[step][CHANGES]?.store ?? []).flat());
  switch (kindOf(item)) {
    case A_MESSAGE: {
      const message = run.messages[place];
      if (isIn(message[BODY]) && (!isNumber || isIn(valuesOf(message[BODY])))) return true;
      const names = isNumber ? [] : [nameOf(message[FROM]), nameOf(message[TO]), run.types[message[TYPE]]];
      return isIn(...names, message[FATE] === LOST ? `lost ${message[REASON]}` : "") || isInStep(run.receipt[place]);
    }
    case AN_OPERATION: return isIn(nameOf(run.operations[place][CLIENT]), run.operations[place][OPERATION], run.operations[place][ANSWER]);
    case A_STEP: return isIn(nameOf(run.steps[place][NODE]), run.steps[place][WHAT], run.steps[place][TEXT]) || isInStep(place) ||
      (run.diskLosses[place]?.changes ?? []).some((change) => isIn(`lost ${change}`));
    case A_DISK_CALL: case A_DISK_RUN:
      return isIn(nameOf(run.diskCalls[place][NODE])) || callsOf(item).some((call) => isIn(run.diskCalls[call][CALL_TEXT]));
    case A_FAULT: return isIn(run.faults[place].text);
    default: return isIn(run.notes[place][NOTE]);
  }
}

// Finds the items that have all words, and goes to the first of them if that is wanted: a value is followed from its source.
function search(isMoving) {
  found.patterns = byId("wanted").value.split(/\s+/).filter((word) => word !== "").map(patternOf);
  found.items = found.patterns.length > 0 ? view.items.filter((item) => found.patterns.every((pattern) => isFound(item, pattern))) : [];
  if (isMoving && found.items.length > 0) choose(found.items[0]);
  showFound();
  redraw();
}

// Goes to the next match, or to the one before.
function goToMatch(direction) {
  const { items } = found;
  if (items.length === 0) return showFound();
  const place = firstAtLeast(items, view.chosen ?? itemOf(view.cursor.event, 0, 0));
  const next = direction < 0 ? place - 1 : place + (direction > 0 && items[place] === view.chosen ? 1 : 0);
  choose(items[(next + items.length) % items.length]);
  showFound();
}

function showFound() {
  const place = view.chosen === undefined ? -1 : found.items.indexOf(view.chosen);
  const count = found.items.length;
  const text = count === 0 ? "not found" : place < 0 ? `${count}` : `${place + 1} of ${count}`;
  byId("found").textContent = found.patterns.length > 0 ? text : "";
}

function listenToSearch() {
  let timer;
  byId("wanted").addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => search(true), 200);
  });
  byId("search").addEventListener("submit", (event) => { event.preventDefault(); goToMatch(1); });
  byId("previous").addEventListener("click", () => goToMatch(-1));
  byId("wanted").addEventListener("keydown", (event) => { if (event.key === "Escape") canvas.focus(); });
}

// A box to tick for each type and node. Heartbeats are many, and say little.
function makeFilters() {
  const counts = new Uint32Array(run.types.length);
  run.type.forEach((type) => counts[type]++);
  // A request and its answers have one colour.
  const families = [...new Set(run.types.filter((type) => !isHeartbeat(type)).map(familyOf))];
  run.colourOf = run.types.map((type) => (isHeartbeat(type) ? 7 : families.indexOf(familyOf(type)) % 7));
  const toggle = (set, place) => (event) => changeView(() => (event.target.checked ? set.delete(place) : set.add(place)));
  const box = (set, place, ...rest) => {
    const input = make("input", { type: "checkbox", onchange: toggle(set, place) });
    input.checked = !set.has(place);
    return make("label", {}, input, ...rest);
  };
  byId("types").append(...run.types.map((type, place) => {
    if (run.view.types.length > 0 ? !run.view.types.includes(type) : isHeartbeat(type)) view.hiddenTypes.add(place);
    const count = make("small", {}, ` ${counts[place].toLocaleString("en")}`);
    const label = box(view.hiddenTypes, place, make("i", {}), words(type), count);
    label.style.setProperty("--colour", `var(--type-${run.colourOf[place]})`);
    return label;
  }));
  // The past of an answer is marked among all nodes: a lost message in it may be from any.
  const isLeftOut = (name) => run.view.why === null && run.view.nodes.length > 0 && !run.view.nodes.includes(name);
  run.nodes.forEach(([name], node) => { if (isLeftOut(name)) view.hiddenNodes.add(node); });
  const nodes = run.nodes.map(([, kind], node) => box(view.hiddenNodes, node, ` ${nameOf(node)} `, words(kind, "faint")));
  byId("nodes").append(...nodes);
}

const isHeartbeat = (type) => type === "heartbeat" || type === "heartbeat_ok";
const familyOf = (type) => type.replace(/_(ok|refused|reply|response|error)$/, "");

function listenToSwitches() {
  byId("in").addEventListener("click", () => zoom(1.6));
  byId("out").addEventListener("click", () => zoom(1 / 1.6));
  byId("all").addEventListener("click", showAll);
  byId("true-time").addEventListener("change", (event) => changeView(() => { view.isTrueTime = event.target.checked; }));
  byId("down").addEventListener("change", (event) => changeView(() => { view.isDown = event.target.checked; }));
  byId("list").addEventListener("toggle", () => showList());
  byId("earlier").addEventListener("click", () => showList(listStart - LISTED));
  byId("later").addEventListener("click", () => showList(listStart + LISTED));
  document.addEventListener("pointerdown", ({ target }) => {
    for (const menu of document.querySelectorAll(".menu[open]")) menu.open = menu.contains(target);
  });
  const touch = () => { isUntouched = false; };
  for (const kind of ["pointerdown", "keydown", "wheel", "click", "input"]) window.addEventListener(kind, touch, { capture: true, passive: true });
  const repaint = () => { readColours(); redraw(); };
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", repaint);
  new ResizeObserver(resize).observe(canvas);
  window.addEventListener("hashchange", () => {
    const moment = addressed();
    if (!moment) return;
    moveCursor(moment);
    scrollToPosition(positionOf(moment));
  });
  const print = (isPrinted) => () => {
    document.documentElement.classList.toggle("printed", isPrinted);
    if (isPrinted) byId("over-time").open = true;
    readColours();
    changeView(() => {});
    if (isUntouched) showFirstView();
    draw();
  };
  window.addEventListener("beforeprint", print(true));
  window.addEventListener("afterprint", print(false));
}

function summarize() {
  // As `master -v` counts: heartbeats stand for themselves, and a copy was not sent.
  const isBeat = run.types.map(isHeartbeat);
  let beats = 0, sent = 0, lost = 0;
  run.type.forEach((type, place) => {
    if (isBeat[type]) beats++;
    else {
      sent += run.marks[place] & COPY ? 0 : 1;
      lost += run.fate[place] === LOST ? 1 : 0;
    }
  });
  const ofScript = run.operations.filter((operation) => !operation[IS_AUXILIARY]);
  const answers = ofScript.filter((operation) => operation[IS_KNOWN]).length;
  const messages = [counted(sent, "message"), `${lost.toLocaleString("en")} lost`];
  if (beats > 0) messages.push(counted(beats, "heartbeat"));
  const operations = [counted(ofScript.length, "operation"), `${answers.toLocaleString("en")} answered`];
  const hidden = view.hiddenNodes.size > 0 ? [`${counted(view.hiddenNodes.size, "node")} initially hidden`] : [];
  byId("summary").textContent = [...messages, ...operations, seconds(run.end), ...hidden].join(", ");
  byId("missing").hidden = run.missing === null;
  byId("missing").textContent = run.missing === null ? "" : visibleText(`Incomplete: ${run.missing}`);
}

async function start() {
  readRun(await loadData());
  makeFilters();
  makeDiskFilter();
  makeProbeFilter();
  summarize();
  showEvidence();
  makeLogPanel();
  // The chart takes room from the diagram, which a failed run or one with many nodes needs more.
  const overTime = byId("over-time");
  Object.assign(overTime, { hidden: overTime.childElementCount < 2, open: innerHeight > 900 || (run.findings.length === 0 && run.nodes.length <= 12) });
  if (byId("log").open && innerHeight < 1200) overTime.open = false;
  readColours();
  layOut();
  showFirstView();
  listenToPointers();
  listenToOverviews();
  listenToKeys();
  listenToSearch();
  listenToSwitches();
  draw();
  // Scripts that drive the page wait for this.
  dispatchEvent(new Event("drawn"));
}

// The data stand after this script.
document.addEventListener("DOMContentLoaded", start);
