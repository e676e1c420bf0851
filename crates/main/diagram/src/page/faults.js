
// ---- Faults -----------------------------------------------------------------------------------------------------------------
// Each fault has a bar with its name above the nodes, and a ground or brackets on what it touches, for as long as it lasts.

// The most rows of bars, and the most links of one fault that get a bracket each.
const MOST_FAULT_ROWS = 4, MOST_BRACKETS = 12;
// The faults that stop messages. Others change when or how often they arrive.
const STOPPING = new Set(["cut", "drop", "hold", "loss"]);

function readFaults(rows) {
  const placeOfName = new Map(run.nodes.map(([name], node) => [name, node]));
  // A service that got no message has links, and no line.
  const places = (names) => names.flatMap((name) => placeOfName.get(name) ?? []);
  const rowEnds = [];
  run.faults = rows.map(([, first, , last, kind, text, node, pairs]) => {
    const links = pairs.map(([senders, recipients]) => [new Set(places(senders)), new Set(places(recipients))]);
    const nodes = node === null ? [...new Set(places(pairs.flat(2)))].sort((one, other) => one - other) : places([node]);
    const free = rowEnds.findIndex((end) => end <= first);
    const row = free < 0 ? rowEnds.length : free;
    rowEnds[row] = last < 0 ? run.last : last;
    return { first, last: rowEnds[row], kind, text, links, nodes, row };
  });
  const nextInRows = [];
  for (const fault of [...run.faults].reverse()) {
    fault.nextInRow = nextInRows[fault.row];
    nextInRows[fault.row] = fault;
  }
  run.faultRows = Math.min(rowEnds.length, MOST_FAULT_ROWS);
}

const faultItem = (place) => itemOf(run.faults[place].first, A_FAULT, place);
const hasLink = ({ links }, from, to) => from !== to && links.some(([senders, recipients]) => senders.has(from) && recipients.has(to));

// The indices of the faults that are in force at some event from `first` to `last`.
const faultsBetween = (first, last) => run.faults.flatMap((fault, place) => (fault.first <= last && fault.last > first ? [place] : []));

// The links of a fault as pairs of nodes, each with whether it has the fault from the first to the second, and back.
function pairsOf(fault) {
  const pair = (one, other) => [one, other, hasLink(fault, one, other), hasLink(fault, other, one)];
  fault.pairs ??= fault.nodes.flatMap((one, place) => fault.nodes.slice(place + 1).map((other) => pair(one, other)))
    .filter(([, , there, back]) => there || back);
  return fault.pairs;
}

// The side of each node, if a fault cuts servers into groups that reach nobody outside. A ring or a one-way cut has no sides.
function sidesOf(fault) {
  if (fault.sides !== undefined) return fault.sides;
  const servers = fault.nodes.filter((node) => run.nodes[node][1] === "server");
  const isCut = (one, other) => hasLink(fault, one, other) && hasLink(fault, other, one);
  const firstOfSide = (node) => servers.find((server) => !hasLink(fault, node, server) && !hasLink(fault, server, node));
  const firsts = [...new Set(servers.map(firstOfSide))];
  const sides = new Map(fault.nodes.map((node) => [node, firsts.indexOf(firstOfSide(node))]));
  const isAsSidesSay = (one) => servers.every((other) => (sides.get(one) !== sides.get(other)) === isCut(one, other));
  fault.sides = fault.kind === "cut" && firsts.length > 1 && fault.nodes.every(isAsSidesSay) ? sides : null;
  return fault.sides;
}

function linksInWords(fault) {
  const arrow = (there, back) => (there && back ? "↔" : there ? "→" : "←");
  const pairs = pairsOf(fault).map(([one, other, there, back]) => `${nameOf(one)} ${arrow(there, back)} ${nameOf(other)}`);
  const more = pairs.length - 2 * MOST_BRACKETS;
  return pairs.slice(0, 2 * MOST_BRACKETS).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

// The pixels between which a fault is seen.
function pixelsOf({ first, last }) {
  const start = Math.max(area.start - 4, alongEvent(first));
  return [start, Math.max(start + 2, Math.min(area.end + 10, alongEvent(last)))];
}

function hatching(colour) {
  const tile = Object.assign(document.createElement("canvas"), { width: 9, height: 9 }), pen = tile.getContext("2d");
  Object.assign(pen, { strokeStyle: colour, globalAlpha: 0.38 });
  pen.moveTo(0, 9);
  pen.lineTo(9, 0);
  pen.stroke();
  return context.createPattern(tile, "repeat");
}

function drawFaultGrounds(first, last) {
  const shown = run.nodes.flatMap((_, node) => (Number.isNaN(area.lanes[node]) ? [] : [node]));
  const brackets = [];
  for (const place of faultsBetween(first, last)) {
    const fault = run.faults[place], [start, end] = pixelsOf(fault), sides = sidesOf(fault);
    const band = (top, height, fill) => { context.fillStyle = fill; context.fillRect(start, top, end - start, height); };
    const nodes = fault.nodes.filter((node) => !Number.isNaN(area.lanes[node]));
    if (fault.links.length === 0) nodes.forEach((node) => band(area.lanes[node] - 8, 16, colours.hatching));
    for (const node of sides ? nodes.filter((one) => sides.get(one) >= 0) : []) {
      band(laneTop(node), area.lane, colours.groups[sides.get(node) % colours.groups.length]);
    }
    // A wall stands between neighbours whose link stops messages, so that sides are told apart without their colours.
    for (let next = 1; next < shown.length && STOPPING.has(fault.kind); next++) {
      const [one, other] = [shown[next - 1], shown[next]];
      if (hasLink(fault, one, other) || hasLink(fault, other, one)) band(laneTop(other) - 5, 10, colours.hatching);
    }
    // The sides of a larger partition say more than a bracket for each of its links.
    if (fault.links.length > 0 && nodes.length > 1 && !(sides && nodes.length > 3)) brackets.push([fault, nodes, start, end]);
  }
  // Brackets of faults that are in force together stand side by side.
  brackets.reduce((free, [fault, nodes, start, end]) => drawBrackets(fault, nodes, Math.max(free, start + 6), end), -Infinity);
}

// Draws a bracket over each link of a fault, from the pixel `time` on, or one over all if they are many. Returns the next free
// pixel. A thin line carries each end on to the end of the fault.
function drawBrackets(fault, nodes, time, end) {
  const pairs = pairsOf(fault).filter(([one, other]) => nodes.includes(one) && nodes.includes(other));
  const drawn = pairs.length > MOST_BRACKETS ? [[nodes[0], nodes.at(-1), true, true]] : pairs;
  Object.assign(context, { strokeStyle: colours.wait, fillStyle: colours.wait, lineWidth: 5 });
  context.setLineDash(STOPPING.has(fault.kind) ? [] : [5, 3]);
  for (const [one, other, there, back] of drawn) {
    if (time > end - 3) break;
    const [near, far] = [[time, area.lanes[one] + 3], [time, area.lanes[other] - 3]], heads = new Path2D();
    // A bracket is wide and pale, and so not taken for a message.
    context.globalAlpha = 0.35;
    stroke([near, far]);
    context.globalAlpha = 1;
    if (there) addHead(heads, near, far);
    if (back) addHead(heads, far, near);
    context.fill(heads);
    context.globalAlpha = 0.5;
    for (const [, lane] of [near, far]) context.fillRect(time, lane - 0.5, end - time, 1);
    context.globalAlpha = 1;
    time += 9;
  }
  context.setLineDash([]);
  return time;
}

// Where the bars of faults begin across the time, and how thick a row is.
function faultBars() {
  const depth = view.isDown ? 5 : LINE + 1;
  return { top: area.top - depth * run.faultRows, depth };
}

// The name of a fault stays in sight while its beginning is not.
function drawFaultBars(first, last) {
  const { top, depth } = faultBars();
  let written = area.start - 10, unnamed = 0;
  const shown = faultsBetween(first, last);
  for (const place of shown) {
    const fault = run.faults[place], [start, end] = pixelsOf(fault), text = visibleText(fault.text);
    if (fault.row >= MOST_FAULT_ROWS) {
      unnamed++;
      continue;
    }
    const across = top + fault.row * depth;
    Object.assign(context, { fillStyle: colours.wait, globalAlpha: view.chosen === faultItem(place) ? 0.5 : view.isDown ? 0.7 : 0.22 });
    context.fillRect(start, across, end - start - 1, depth - 1);
    context.globalAlpha = 1;
    context.fillRect(start, across, 2, depth - 1);
    // The name of a short fault continues after its bar, up to the next fault in its row.
    const limit = Math.min(area.end + 10, fault.nextInRow ? pixelsOf(fault.nextInRow)[0] : Infinity);
    if (!view.isDown) write(text, [start + 5, across + depth / 2], colours.ink, limit - start - 8);
    // With time down, the command at the beginning of a fault names it as long as that is in sight.
    else if (start < area.start && written + LINE < end) {
      const label = rowsBesideLine(text, firstLane());
      writeRows(label, written + LINE, colours.wait);
      written += LINE * label.rows.length;
    }
  }
  if (unnamed > 0 && !view.isDown) write(`+${unnamed}`, [4, area.top - depth / 2], colours.wait);
}

// The fault whose bar is at a point.
function faultAt(time, across) {
  const { top, depth } = faultBars(), row = Math.floor((across - top) / depth);
  const isThere = (fault) => fault.row === row && time >= alongEvent(fault.first) - 2 && time <= alongEvent(fault.last) + 2;
  const place = across < area.top ? run.faults.findIndex(isThere) : -1;
  return place < 0 ? undefined : faultItem(place);
}

// The messages that were lost on the links of a fault, or at its node, while it was in force.
function lossesOf(fault) {
  const [start, end] = between(run.messageReach, fault.first, fault.last), lost = [];
  const isHit = (place) =>
    fault.kind === "dead" ? run.to[place] === fault.nodes[0] : hasLink(fault, run.from[place], run.to[place]);
  for (let place = start; place < end; place++) {
    const isThen = run.ended[place] >= fault.first && run.ended[place] <= fault.last;
    if (run.fate[place] === LOST && isThen && run.messages[place][REASON] === fault.kind && isHit(place)) lost.push(place);
  }
  return lost;
}
