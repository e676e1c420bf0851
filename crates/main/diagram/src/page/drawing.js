
// ---- The drawing ----------------------------------------------------------------------------------------------------------

const canvas = document.getElementById("canvas");
const context = canvas.getContext("2d");
const FONT = "12px system-ui, sans-serif";
const LINE = 15; // the height of a line of text
// More messages than this for each pixel are drawn as how many there are.
const DENSE = 0.6;

let colours = {};
// Where the diagram stands: along the time from `start` to `end`, the nodes from `top` to `bottom`; `lanes` has their middles.
const area = { start: 0, end: 0, top: 0, bottom: 0, lane: 0, lanes: new Float32Array(0) };

function readColours() {
  const style = getComputedStyle(document.documentElement);
  const read = (name) => style.getPropertyValue(`--${name}`).trim();
  const names = ["paper", "panel", "ink", "faint", "line", "accent", "loss", "wait", "good"];
  colours = Object.fromEntries(names.map((name) => [name, read(name)]));
  colours.groups = [0, 1, 2, 3].map((place) => read(`group-${place}`));
  colours.hatching = hatching(colours.wait);
  colours.types = run.colourOf.map((place) => read(`type-${place}`));
}

// Pixels of a canvas for each pixel of the page. Paper has more than most screens.
const pixelRatio = () => (document.documentElement.classList.contains("printed") ? 3 : window.devicePixelRatio || 1);

// Gives a canvas as many pixels as it has on the screen, and returns its size.
function fit(element) {
  const [width, height] = [element.clientWidth, element.clientHeight].map((length) => Math.round(length * pixelRatio()));
  if (element.width !== width || element.height !== height) Object.assign(element, { width, height });
  return [element.clientWidth, element.clientHeight];
}

function measure() {
  const [width, height] = fit(canvas);
  context.font = FONT;
  const names = run.nodes.map(([name, , label = name]) => context.measureText(label).width);
  const [length, across] = view.isDown ? [height, width] : [width, height];
  area.start = view.isDown ? 26 : Math.max(...names, 0) + 22;
  area.end = length - 10;
  area.top = view.isDown ? 76 + 5 * run.faultRows : 3 * LINE + 8 + (LINE + 1) * run.faultRows;
  area.bottom = across - (view.isDown ? 4 : 20);
  const shown = run.nodes.flatMap((_, node) => (view.hiddenNodes.has(node) ? [] : [node]));
  area.lane = Math.max(view.isDown ? 24 : 17, (area.bottom - area.top) / Math.max(1, shown.length));
  view.shift = Math.max(0, Math.min(view.shift, area.lane * shown.length - (area.bottom - area.top)));
  area.lanes = new Float32Array(run.nodes.length).fill(NaN);
  // Bars of operations stand below the line of their client.
  const middle = view.isDown ? 0.3 : 0.42;
  shown.forEach((node, place) => { area.lanes[node] = area.top - view.shift + (place + middle) * area.lane; });
}

// Time goes to the right, or down: then both axes are exchanged.
function setAxes() {
  const ratio = pixelRatio();
  if (view.isDown) context.setTransform(0, ratio, ratio, 0, 0, 0);
  else context.setTransform(ratio, 0, 0, ratio, 0, 0);
}

// Writes text that is read from left to right however time goes. The place is its left end, in the middle of its line. A text
// that would cover another one is left out, so the more important ones are written first.
function write(text, [time, across], colour, room = Infinity, ground = undefined) {
  const ratio = pixelRatio();
  const [x, y] = view.isDown ? [across, time] : [time, across];
  const shown = shortened(text, room);
  const box = [x, y - 6, x + context.measureText(shown).width, y + 6];
  if (shown === "" || !isApart(box, view.texts)) return;
  view.texts.push(box);
  context.save();
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  if (ground) {
    Object.assign(context, { strokeStyle: ground, lineWidth: 3, lineJoin: "round" });
    context.strokeText(shown, x, y);
  }
  context.fillStyle = colour;
  context.fillText(shown, x, y);
  context.restore();
}

function shortened(text, room) {
  if (room === Infinity || context.measureText(text).width <= room) return text;
  let length = Math.floor((text.length * room) / context.measureText(text).width);
  while (length > 0 && context.measureText(`${text.slice(0, length)}…`).width > room) length--;
  return length > 1 ? `${text.slice(0, length)}…` : "";
}

let isAwaited = false;
function redraw() {
  if (isAwaited) return;
  isAwaited = true;
  requestAnimationFrame(() => { isAwaited = false; draw(); });
}

function draw() {
  measure();
  setAxes();
  Object.assign(context, { font: FONT, textBaseline: "middle", direction: "ltr", lineCap: "butt", globalAlpha: 1 });
  context.fillStyle = colours.paper;
  const far = Math.max(canvas.width, canvas.height);
  context.fillRect(0, 0, far, far);
  const first = eventBefore(positionAt(area.start)), last = Math.min(run.last, eventBefore(positionAt(area.end)) + 1);
  Object.assign(view, { labels: [], texts: [] });
  context.save();
  context.beginPath();
  context.rect(area.start - 4, area.top, area.end - area.start + 14, area.bottom - area.top);
  context.clip();
  drawFaultGrounds(first, last);
  drawLives(first, last);
  const messages = findMessages(first, last);
  if (view.isDense) drawCounts(first, last);
  drawMessages(view.visible);
  drawFolds();
  const bars = drawOperations(first, last);
  for (const bar of bars.filter(([place]) => isNamed(place))) labelNamedOperation(...bar);
  drawLifeEvents(first, last);
  for (const bar of bars.filter(([place]) => !isNamed(place))) labelOperation(...bar);
  drawDiskCalls(first, last);
  context.restore();
  // The texts of nodes that are out of sight were clipped, and take no room from the script.
  view.texts = view.texts.filter((box) => box[view.isDown ? 2 : 3] > area.top);
  drawFaultBars(first, last);
  drawScript(first, last);
  drawLabels(view.visible);
  drawNames();
  drawCursor();
  drawOverview();
  countNodesOutOfSight();
  const [from, to] = [momentAt(positionAt(area.start)), momentAt(positionAt(area.end))];
  const count = `${counted(messages, "message")}${view.isDense ? ", zoom in to see each" : ""}`;
  const rounded = (at) => seconds(to.at - from.at > 10000 ? Math.round(at / 1000) * 1000 : at);
  byId("range").textContent = `${rounded(from.at)} to ${rounded(to.at)}: ${count}`;
}

const firstLane = () => area.lanes.find((lane) => lane >= area.top) ?? area.top;
const laneTop = (node) => area.lanes[node] - area.lane * (view.isDown ? 0.3 : 0.42);

// The line of each node: thick while it leads, dashed while it stands still, none while it is dead.
function drawLives(first, last) {
  run.histories.forEach((history, node) => {
    const lane = area.lanes[node];
    if (Number.isNaN(lane)) return;
    const spans = (list, paint) => {
      let place = Math.max(0, firstAtLeast(list.events, first + 1) - 1);
      for (let drawn = -1; place < list.events.length && list.events[place] <= last; place++) {
        const end = Math.min(area.end + 10, place + 1 < list.events.length ? alongEvent(list.events[place + 1]) : Infinity);
        if (end < drawn + 0.5) continue;
        paint(list.values[place], Math.max(area.start - 4, alongEvent(list.events[place])), end, list.events[place]);
        drawn = end;
      }
    };
    spans(history.role, (role, start, end, event) => {
      if (role !== "leader" && role !== "candidate") return;
      context.fillStyle = role === "leader" ? colours.accent : colours.wait;
      context.globalAlpha = 0.3;
      context.fillRect(start, lane - 5, livesUntil(history, event, end) - start, 10);
      context.globalAlpha = 1;
    });
    context.strokeStyle = colours.faint;
    context.lineWidth = 1.25;
    const line = ({ what }, start, end) => {
      if (what === "died") return;
      context.setLineDash(what === "paused" ? [2, 5] : []);
      stroke([[start, lane], [end, lane]]);
    };
    if (history.life.events.length === 0) line({}, area.start - 4, area.end + 10);
    spans(history.life, line);
    context.setLineDash([]);
  });
}

// A server that died leads no longer, though nobody has said so.
function livesUntil(history, event, end) {
  const next = history.life.events.findIndex((other, place) => other > event && history.life.values[place].what === "died");
  return next < 0 ? end : Math.min(end, alongEvent(history.life.events[next]));
}

function stroke(points) {
  context.beginPath();
  points.forEach(([time, across], place) => (place === 0 ? context.moveTo(time, across) : context.lineTo(time, across)));
  context.stroke();
}

// A bar for each operation, with its answer. Its colour and mark say whether a check found the answer right or wrong. Returns the
// bars, which still lack their labels.
function drawOperations(first, last) {
  const [start, end] = between(run.operationReach, first, last);
  const drawn = new Float32Array(run.nodes.length).fill(-Infinity), named = [], others = [];
  for (let place = start; place < end; place++) {
    const [client, , , begun, , done] = run.operations[place];
    const [from, to] = [Math.max(area.start - 4, alongEvent(begun)), done < 0 ? area.end + 10 : alongEvent(done)];
    if (Number.isNaN(area.lanes[client]) || to < area.start - 4 || from > area.end + 10) continue;
    // These are drawn last, and however little room they have.
    if (isNamed(place)) named.push([place, from, Math.max(to, from + 4)]);
    else if (isHiddenOperation(place) || (view.isFolded[begun] && view.isFolded[done])) continue;
    else if (to >= drawn[client] + 0.7) {
      others.push([place, from, to]);
      drawn[client] = to;
    }
  }
  const bars = [...others, ...named];
  bars.forEach((bar) => drawOperation(...bar));
  return bars;
}

// The distance of the bar of an operation from the line of its client, and its thickness.
const barOf = () => (view.isDown ? [4, 5] : [3, Math.min(17, area.lane * 0.58 - 1)]);

function operationLabel(place) {
  const server = `${serverOf(place)} `.trimStart();
  return `${nameInCycle(place)}${JUDGEMENT_SIGNS[run.operations[place][JUDGEMENT]]}${server}${operationInShort(place)}`;
}

function drawOperation(place, from, to) {
  const [client, , , , , , , isKnown, judgement] = run.operations[place];
  const lane = area.lanes[client], isMarked = isNamed(place), isFaint = isFaded(operationItem(place)) && !isMarked;
  const colour = [colours.faint, colours.good, colours.loss][judgement];
  const [bar, depth] = barOf(), length = Math.max(1, to - from - 1);
  Object.assign(context, { fillStyle: colour, strokeStyle: colour, lineWidth: isMarked ? 2 : 1 });
  context.globalAlpha = (view.isDown ? 0.7 : 0.2) * (isFaint ? 0.6 : 1);
  if (isKnown) context.fillRect(from, lane + bar, length, depth);
  context.globalAlpha = isFaint ? 0.6 : 1;
  context.setLineDash(isKnown ? [] : [3, 3]);
  if (isMarked || !isKnown) context.strokeRect(from, lane + bar, length, depth);
  context.setLineDash([]);
  if (isMarked) {
    view.labels.push(view.isDown ? [lane + bar, from, lane + bar + depth, to] : [from, lane + bar, to, lane + bar + depth]);
  }
  context.globalAlpha = 1;
}

function labelOperation(place, from, to) {
  const lane = area.lanes[run.operations[place][CLIENT]], [bar, depth] = barOf();
  context.globalAlpha = isFaded(operationItem(place)) ? 0.6 : 1;
  if (view.isDown && !view.isDense) {
    const lines = operationLabel(place).split(" ").slice(0, Math.floor((to - from) / LINE));
    lines.forEach((word, line) => write(word, [from + LINE * (line + 0.5), lane + 12], colours.ink, area.lane * 0.7 - 14));
  } else if (to - from > 30 && !view.isDense && depth > 10) {
    write(operationLabel(place), [from + 4, lane + bar + depth / 2], colours.ink, to - from - 8);
  }
  context.globalAlpha = 1;
}

const isFaded = (item) => view.relatives.size > 0 && !view.relatives.has(item);

// Finds the messages that are seen, and returns how many there are. Of too many only relatives of the chosen item are drawn.
function findMessages(first, last) {
  const [start, end] = between(run.messageReach, first, last);
  const { sent, ended } = run, most = DENSE * (area.end - area.start);
  view.visible = [];
  let count = 0;
  for (let place = start; place < end; place++) {
    if (view.isShown[place] === 0 || sent[place] > last || (ended[place] < first && sent[place] < first)) continue;
    if (++count <= most) view.visible.push(place);
  }
  view.isDense = count > most;
  if (!view.isDense) return count;
  const relatives = [...view.relatives].filter((item) => kindOf(item) === A_MESSAGE).map(placeOf);
  view.visible = relatives.filter((place) => view.isShown[place] === 1);
  return count;
}

// Where a message begins and ends. One that did not arrive ends on its way.
function endsOf(place) {
  const [from, to] = [area.lanes[run.from[place]], area.lanes[run.to[place]]];
  const start = alongEvent(run.sent[place]);
  if (run.fate[place] === OPEN) return [start, from, start + 2 * Math.max(6, view.unit), from + (to - from) * 0.5];
  const end = alongEvent(run.ended[place]);
  return run.fate[place] === LOST ? [start, from, end, from + (to - from) * 0.6] : [start, from, end, to];
}

const dashOf = (marks) => (marks & HELD ? [9, 4] : marks & COPY ? [2, 3] : marks & REORDERED ? [9, 3, 2, 3] : []);

// Messages of one look are drawn together: a path for each is slow.
function drawMessages(visible) {
  const looks = new Map();
  for (const place of visible) {
    const isFaint = isFaded(messageItem(place));
    const width = view.chosen === messageItem(place) ? 3.5 : !isFaint && view.relatives.size > 0 ? 2 : 1.25;
    const dash = dashOf(run.marks[place]);
    const colour = colours.types[run.type[place]];
    const name = `${colour}|${dash}|${isFaint}|${width}`;
    if (!looks.has(name)) looks.set(name, { colour, dash, isFaint, width, lines: new Path2D(), heads: new Path2D() });
    const { lines, heads } = looks.get(name);
    const [start, from, end, to] = endsOf(place);
    lines.moveTo(start, from);
    lines.lineTo(end, to);
    if (run.fate[place] === LOST) continue;
    if (run.fate[place] === OPEN) heads.arc(end, to, 3, 0, 7);
    else addHead(heads, [start, from], [end, to]);
  }
  for (const { colour, dash, isFaint, width, lines, heads } of looks.values()) {
    Object.assign(context, { strokeStyle: colour, fillStyle: colour, lineWidth: width, globalAlpha: isFaint ? 0.22 : 1 });
    context.setLineDash(dash);
    context.stroke(lines);
    context.fill(heads);
  }
  context.setLineDash([]);
  drawLosses(visible.filter((place) => run.fate[place] === LOST));
  context.globalAlpha = 1;
}

function addHead(path, [fromTime, fromLane], [time, lane]) {
  const length = Math.hypot(time - fromTime, lane - fromLane) || 1;
  const [x, y] = [(time - fromTime) / length, (lane - fromLane) / length];
  path.moveTo(time, lane);
  path.lineTo(time - 8 * x - 3.2 * y, lane - 8 * y + 3.2 * x);
  path.lineTo(time - 8 * x + 3.2 * y, lane - 8 * y - 3.2 * x);
  path.closePath();
}

function drawLosses(lost) {
  for (const isFaint of [true, false]) {
    const crosses = new Path2D();
    for (const place of lost) {
      if (isFaded(messageItem(place)) !== isFaint) continue;
      const [, , end, to] = endsOf(place);
      crosses.moveTo(end - 4, to - 4);
      crosses.lineTo(end + 4, to + 4);
      crosses.moveTo(end - 4, to + 4);
      crosses.lineTo(end + 4, to - 4);
    }
    Object.assign(context, { strokeStyle: colours.loss, lineWidth: 2, globalAlpha: isFaint ? 0.3 : 1 });
    context.stroke(crosses);
  }
}

// The most labels of messages, and the most characters of the values in one.
const MOST_LABELS = 120, LABEL_LETTERS = 26;

// Whether a box on the screen covers no label.
const isFree = (box) => isApart(box, view.labels) && isApart(box, view.texts);
const isApart = (box, others) => others.every((other) => box[0] > other[2] || box[2] < other[0] || box[1] > other[3] || box[3] < other[1]);

// Writes a text at the first of these points where it covers no other label. Returns whether it was written.
function writeLabel(text, points, colour, isForced = false) {
  const width = context.measureText(text).width;
  for (const point of isForced ? points : besideLines(points, width)) {
    const [x, y] = view.isDown ? [point[1], point[0]] : point, box = [x - 3, y - 7, x + width + 3, y + 7];
    const isInside = x >= (view.isDown ? area.top : area.start - 4) && box[2] <= canvas.clientWidth;
    const isOnAxis = view.isDown ? y > area.start : y > area.top + 6 && y < area.bottom - 6;
    if (!isFree(box) || !(isForced || (isInside && isOnAxis))) continue;
    view.labels.push(box);
    write(text, point, colour, Infinity, colours.paper);
    return true;
  }
  return false;
}

function besideLines(points, width) {
  if (view.isDown) return points.filter(([, across]) => !area.lanes.some((lane) => lane > across - 2 && lane < across + width + 2));
  return points.map(([time, across]) => [time, (area.lanes.find((lane) => Math.abs(lane - across) < 9) ?? across + 9) - 9]);
}

// The type and the values of messages stand at their arrows where there is room, and those of a lost one beside its cross. The
// chosen message and its relatives come first, then lost ones.
function drawLabels(visible) {
  const rank = (place) => (view.chosen === messageItem(place) ? 0 : (isFaded(messageItem(place)) ? 3 : 1) + (run.fate[place] === LOST ? 0 : 1));
  // Where arrows are close together, a label would not say which one it belongs to.
  const isCrowded = visible.length > (area.end - area.start) / 12;
  const isWanted = (place) => rank(place) < 4 && !(isCrowded && rank(place) === 2 && view.relatives.size === 0);
  const ranked = visible.filter(isWanted).sort((one, other) => rank(one) - rank(other));
  const written = new Map();
  for (const place of ranked.slice(0, 3 * MOST_LABELS)) {
    const [start, from, end, to] = endsOf(place), isLost = run.fate[place] === LOST;
    const type = visibleText(run.types[run.type[place]]), text = visibleText(messageInShort(place, LABEL_LETTERS));
    // A message to several nodes has one label, and one more for those that are lost.
    const name = `${isLost} ${text}`;
    if (view.labels.length > MOST_LABELS || Math.abs(written.get(name) - start) < 90) continue;
    const beside = (words) => (isLost ? [1] : [0.5, 0.3, 0.7]).flatMap((part) => {
      const [time, across] = [start + (end - start) * part, from + (to - from) * part];
      return [7, -7 - context.measureText(words).width].map((offset) => (view.isDown ? [time + 9, across + offset] : [time + offset, across]));
    });
    const colour = isLost ? colours.loss : colours.types[run.type[place]];
    if ([text, type].some((words) => writeLabel(words, beside(words), colour))) written.set(name, start);
  }
}

// How many messages begin or end at each node, for each two pixels; of these the lost ones.
function drawCounts(first, last) {
  const columns = Math.ceil((area.end - area.start) / 2) + 2;
  const counts = new Uint32Array(columns * run.nodes.length), losses = new Uint32Array(counts.length);
  const { sent, ended, from, to, fate } = run, { scale, isShown } = view;
  const perUnit = view.unit / 2;
  const count = (list, event, node) => {
    const column = Math.floor((scale[event] - view.from) * perUnit);
    if (column >= 0 && column < columns) list[node * columns + column]++;
  };
  const [start, end] = between(run.messageReach, first, last);
  for (let place = start; place < end; place++) {
    if (isShown[place] === 0) continue;
    count(counts, sent[place], from[place]);
    if (fate[place] === LOST) count(losses, sent[place], from[place]);
    else if (fate[place] !== OPEN) count(counts, ended[place], to[place]);
  }
  const most = Math.log2(1 + counts.reduce((one, other) => Math.max(one, other), 1));
  const room = Math.min(area.lane * 0.4, 40);
  for (const [list, colour] of [[counts, colours.faint], [losses, colours.loss]]) {
    context.fillStyle = colour;
    list.forEach((number, place) => {
      if (number === 0) return;
      const height = (Math.log2(1 + number) / most) * room;
      context.fillRect(area.start + (place % columns) * 2, area.lanes[Math.floor(place / columns)] - height, 2, height);
    });
  }
}

// What happened to nodes, and where their state changed.
function drawLifeEvents(first, last) {
  const start = firstAtLeast(run.stepEvent, first), end = firstAtLeast(run.stepEvent, last + 1);
  if (!view.isDense && end - start < 20000) {
    const dots = new Path2D();
    for (let place = start; place < end; place++) {
      const step = run.steps[place], lane = area.lanes[step[NODE]];
      if (Number.isNaN(lane) || view.isFolded[step[EVENT]] || isHiddenStep(place) || (step[CHANGES] === null && step[LOG] === "")) continue;
      dots.moveTo(alongEvent(step[EVENT]) + 3, lane);
      dots.arc(alongEvent(step[EVENT]), lane, 3, 0, 7);
    }
    Object.assign(context, { fillStyle: colours.paper, strokeStyle: colours.ink, lineWidth: 1.25 });
    context.fill(dots);
    context.stroke(dots);
  }
  const written = new Float32Array(run.nodes.length).fill(-Infinity);
  for (const place of run.lifeEvents) {
    const [event, , node, what, text] = run.steps[place];
    const lane = area.lanes[node];
    if (event < first || event > last || Number.isNaN(lane) || (what === "started" && !text.startsWith(run.restarted))) continue;
    const time = alongEvent(event), colour = what === "died" ? colours.loss : colours.wait;
    context.fillStyle = colour;
    context.fillRect(time - 1.5, lane - 9, 3, 18);
    const lost = run.diskLosses[place]?.calls > 0 ? `, lost ${counted(run.diskLosses[place].calls, "call")}` : "";
    const words = what === "started" ? "restarted" : what === "died" || what === "fault" ? visibleText(text) + lost : what;
    if (time < written[node]) continue;
    written[node] = time + (view.isDown ? LINE : context.measureText(words).width + 8);
    if (view.isDown) writeRows(rowsBesideLine(words, lane), time + 12, colour);
    // The marks of disk calls stand right above the line.
    else writeLabel(words, [[time + 4, lane - (run.diskCalls.length > 0 ? 18 : 12)], [time + 4, lane + 12]], colour, true);
  }
}

// The commands of the script where they began, and the time. Warnings and failures come first, and last operations, which
// stand at their clients too. Of several on one pixel the first is written.
function drawScript(first, last) {
  const places = [[], [], []];
  const drawn = [-Infinity, -Infinity, -Infinity];
  context.fillStyle = colours.faint;
  for (let place = firstAtLeast(run.noteEvent, first); place < run.notes.length && run.noteEvent[place] <= last; place++) {
    const kind = run.notes[place][NOTE_KIND], time = alongEvent(run.noteEvent[place]);
    if (kind === COMMAND && view.isFolded[run.noteEvent[place]]) continue;
    const rank = kind >= WARNING ? 0 : run.isOperation[place] ? 2 : 1;
    // With time down, commands stand between the lines of nodes, where operations and findings would cover their bars.
    if ((kind !== COMMAND && kind < WARNING) || (view.isDown && rank !== 1) || time < area.start - 4 || time < drawn[rank] + 1) continue;
    context.fillRect(time, faultBars().top - 5, 1, 5);
    drawn[rank] = time;
    places[rank].push([time, place]);
  }
  const rows = view.isDown ? [[]] : [[], []];
  const room = 260;
  let unplaced = 0;
  for (const [tick, place] of places.flat()) {
    if (unplaced > 200) break;
    const [, , kind, text] = run.notes[place];
    // The verdict says what has failed.
    const words = kind > WARNING ? "✗ failed" : visibleText(text.split("\n")[0]);
    const label = view.isDown ? rowsBesideLine(words, firstLane()) : undefined;
    const length = label ? LINE * label.rows.length : Math.min(room, context.measureText(words).width) + 12;
    const time = kind > WARNING ? Math.min(tick, area.end + 10 - length) : tick;
    const row = rows.findIndex((taken) => taken.every(([start, end]) => time + length <= start || time >= end));
    if (row < 0) {
      unplaced++;
      continue;
    }
    rows[row].push([time, time + length]);
    const colour = kind > WARNING ? colours.loss : kind === WARNING ? colours.wait : colours.ink;
    if (label) writeRows(label, time, colour);
    else write(words, [time, LINE * (row + 0.5) + 3], colour, Math.min(room, area.end + 10 - time), colours.paper);
  }
  drawTimes();
}

// Times stand where an instant begins; with true time at round numbers.
function drawTimes() {
  const row = view.isDown ? 4 : LINE * 2.5 + 2;
  const size = view.isDown ? LINE : 78;
  const isShort = momentAt(positionAt(area.end)).at - momentAt(positionAt(area.start)).at < 1e6;
  const put = (at, time) => write(seconds(isShort ? at : Math.round(at / 1000) * 1000), [time, row], colours.faint);
  if (view.isTrueTime) {
    const least = size / view.unit; // in milliseconds
    const power = 10 ** Math.floor(Math.log10(least));
    const step = Math.max(0.001, [1, 2, 5, 10].map((digit) => digit * power).find((one) => one >= least));
    const last = Math.min(positionAt(area.end - 40), run.end / 1000);
    for (let at = Math.ceil(Math.max(0, view.from) / step) * step; at < last; at += step) put(Math.round(at * 1000), along(at));
    return;
  }
  const first = firstAtLeast(view.stops, firstAtLeast(view.scale, positionAt(area.start)));
  for (let place = first, at = run.timeOf[view.stops[first - 1]]; place < view.stops.length; place++) {
    const event = view.stops[place], time = alongEvent(event);
    if (time > area.end - (view.isDown ? 4 : 50)) break;
    if (run.timeOf[event] === at) continue;
    at = run.timeOf[event];
    put(at, time);
    // The next one that does not touch this.
    place = firstAtLeast(view.stops, firstAtLeast(view.scale, positionAt(time + size))) - 1;
    at = run.timeOf[view.stops[place]];
  }
}

function drawNames() {
  context.fillStyle = colours.paper;
  context.fillRect(0, area.top, area.start - 4, area.bottom - area.top + 30);
  run.nodes.forEach(([name, , label = name], node) => {
    const lane = area.lanes[node];
    if (Number.isNaN(lane) || lane < area.top || lane > area.bottom) return;
    write(label, view.isDown ? [12, lane - 6] : [10, lane], colours.ink);
  });
}

function drawCursor() {
  const time = along(positionOf(view.cursor));
  if (time < area.start - 4 || time > area.end + 10) return;
  context.fillStyle = colours.accent;
  context.fillRect(time - 0.75, area.top - 6, 1.5, area.bottom - area.top + 6);
}

// Says how many nodes are out of sight, if not all fit.
function countNodesOutOfSight() {
  const count = (isOut) => area.lanes.filter(isOut).length;
  const counts = [count((lane) => lane < area.top), count((lane) => lane > area.bottom)];
  const sides = view.isDown ? ["← # to the left", "# to the right →"] : ["↑ # above", "↓ # below"];
  const texts = counts.flatMap((number, side) => (number > 0 ? [sides[side].replace("#", counted(number, "node"))] : []));
  Object.assign(byId("more"), { hidden: texts.length === 0, textContent: texts.join(", ") });
}

// The whole run in a strip: its faults, lost messages, matches of the search and wrong answers, and a frame around what is seen.
function drawOverview() {
  const strip = byId("overview"), pen = strip.getContext("2d"), [width, height] = fit(strip);
  const pixel = (position) => (position / (view.scale[run.last] || 1)) * width;
  const ticks = (events, colour, top, length) => {
    const columns = new Set(Array.from(events, (event) => Math.floor(pixel(view.scale[event]))));
    pen.fillStyle = colour;
    columns.forEach((column) => pen.fillRect(column, top, 1.5, length));
  };
  pen.setTransform(pixelRatio(), 0, 0, pixelRatio(), 0, 0);
  Object.assign(pen, { fillStyle: colours.panel, font: `bold ${FONT}`, textAlign: "center", textBaseline: "middle", lineWidth: 2 });
  pen.fillRect(0, 0, width, height);
  pen.fillStyle = colours.wait;
  for (const { first, last } of run.faults) pen.fillRect(pixel(view.scale[first]), 3, Math.max(1, pixel(view.scale[last] - view.scale[first])), 4);
  run.lost ??= run.sent.filter((_, place) => run.fate[place] === LOST);
  ticks(run.lost, colours.faint, height - 8, 5);
  ticks(Array.from(found.items, eventOf), colours.accent, 8, height - 17);
  pen.fillStyle = colours.loss;
  run.wrongEvents ??= run.done.filter((done, place) => done >= 0 && run.operations[place][JUDGEMENT] === WRONG);
  ticks(run.wrongEvents, colours.loss, 8, height - 17);
  const crosses = [];
  for (const { wrongAt } of run.findings) {
    const middle = Math.max(5, Math.min(width - 5, pixel(view.scale[wrongAt])));
    if (crosses.some((other) => Math.abs(other - middle) < 10)) continue;
    crosses.push(middle);
    pen.fillText("✗", middle, height / 2);
  }
  const start = Math.max(1, pixel(view.from)), end = Math.min(width - 1, pixel(positionAt(area.end))), length = Math.max(16, end - start);
  pen.strokeStyle = colours.accent;
  pen.strokeRect(Math.max(1, Math.min((start + end - length) / 2, width - length - 1)), 1, length, height - 2);
}
