
// ---- Labels that move or wrap ---------------------------------------------------------------------------------------------
// Other labels are omitted where they do not fit. Those of the operations that a finding names, of faults and of commands move or
// wrap first, so that they cover neither a bar nor the line of a node.

/* global CLIENT, JUDGEMENT, JUDGEMENT_SIGNS, LINE, WRONG, area, barOf, colours, context, isApart, isFree, nameInCycle,
   operationLabel, run, shortened, view, write */
/* exported labelNamedOperation, rowsBesideLine, writeRows */

// With time down: the narrowest gap between two lines into which a text is wrapped, and the most rows of that text.
const LEAST_GAP = 70, MOST_ROWS = 5;

// With time down: where a text begins to the right of a line, and its rows. If the gap is too narrow, one row interrupts the lines.
function rowsBesideLine(text, lane) {
  const across = lane + 12, room = Math.min(lane + area.lane, area.bottom) - across - 4;
  if (room < LEAST_GAP) {
    const row = shortened(text, area.bottom - area.top);
    return { across: Math.max(area.top, Math.min(across, area.bottom - context.measureText(row).width)), rows: [row] };
  }
  const rows = [];
  for (const word of text.split(" ")) {
    const isJoined = rows.length === MOST_ROWS || (rows.length > 0 && context.measureText(`${rows.at(-1)} ${word}`).width <= room);
    rows.push(isJoined ? `${rows.pop()} ${word}` : word);
  }
  return { across, rows: rows.map((row) => shortened(row, room)) };
}

// The box on the screen of rows whose first one begins at a point.
function boxOfRows({ across, rows }, time) {
  const [x, y] = view.isDown ? [across, time] : [time, across];
  return [x - 2, y - 6, x + Math.max(...rows.map((row) => context.measureText(row).width)) + 2, y + LINE * (rows.length - 1) + 6];
}

// Writes rows on an opaque ground, and keeps other labels away from them.
function writeRows(label, time, colour) {
  const box = boxOfRows(label, time), [x, y, width, height] = [box[0], box[1] - 1, box[2] - box[0], box[3] - box[1] + 2];
  if (!isApart(box, view.texts)) return;
  context.fillStyle = colours.paper;
  context.fillRect(...(view.isDown ? [y, x, height, width] : [x, y, width, height]));
  label.rows.forEach((row, index) => write(row, [time + LINE * index, label.across], colour));
  view.labels.push(box);
}

// The places for the label of a bar, the best first: beside it with time down, and otherwise below, before or after it.
function placesOfLabel(text, lane, from, to) {
  if (view.isDown) {
    const label = rowsBesideLine(text, lane), height = LINE * label.rows.length;
    return [from + 7, to + 10, from - height].map((time) => [label, time]);
  }
  const [bar, depth] = barOf(), width = context.measureText(text).width;
  const at = (time, across) => [{ across: lane + across, rows: [text] }, time];
  const starts = [from, to - width].map((time) => Math.max(area.start, Math.min(time, area.end - width)));
  const hasRoomBelow = Math.min(area.lane - 4, area.bottom - lane) > bar + depth + LINE;
  const below = hasRoomBelow ? starts.map((time) => at(time, bar + depth + 9)) : [];
  const beside = [from - width - 6, to + 6].map((time) => at(time, Math.max(9, bar + depth / 2)));
  return [...below, ...beside, ...(area.lane > bar + depth + LINE ? starts.map((time) => at(time, -9)) : [])];
}

// Writes the text of an operation into its bar, or near it. If neither has room, a shorter text is tried.
function labelNamedOperation(place, from, to) {
  const { [CLIENT]: client, [JUDGEMENT]: judgement } = run.operations[place];
  const lane = area.lanes[client], colour = judgement === WRONG ? colours.loss : colours.ink, [bar, depth] = barOf();
  const whole = operationLabel(place), mark = `${nameInCycle(place)}${JUDGEMENT_SIGNS[judgement]}`.trimEnd();
  const fits = ([label, time]) => {
    const box = boxOfRows(label, time), [start, end] = view.isDown ? [box[1], box[3]] : [box[0], box[2]];
    return start >= area.start - 4 && end <= area.end + 10 && isFree(box);
  };
  const room = view.isDown || depth <= 12 ? 0 : Math.min(to, area.end + 10) - from - 8;
  for (const text of [whole, ...[Math.max(room, 240), 120].map((width) => shortened(whole, width)), mark]) {
    if (context.measureText(text).width <= room) return write(text, [from + 4, lane + bar + depth / 2], colour);
    const found = placesOfLabel(text, lane, from, to).find(fits);
    if (found) return writeRows(...found, colour);
  }
}
