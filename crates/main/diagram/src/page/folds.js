
// ---- Folds ----------------------------------------------------------------------------------------------------------------
// A failure may come long after its cause. To show both at once, the stretches between them are folded into narrow bands.

/* global LEAST_UNIT, LINE, alongEvent, area, changeView, colours, context, eventBefore, firstAtLeast, layOut, run, view, write,
   zoom */
/* exported FOLD_LENGTH, applyFolds, drawFolds, foldAtPixel, frameLandmarks, setFolds, unfold, unfoldEvent */

/** @typedef {{first: number, last: number}} Fold The events between `first` and `last` get no room. */

// The length of a fold, and the most room that stays on each side of a landmark, in units of the scale.
const FOLD_LENGTH = 5, MAX_FOLD_MARGIN = 24;
// The fewest pixels for a unit at which a frame needs no more folds.
const LEAST_FRAMED_UNIT = 10;
// The part of the diagram that the landmarks may span, and where the last one stands.
const FRAMED_PART = 0.8, FRAME_END = 0.88;
// The pixels between a band and the events at its ends.
const FOLD_INSET = 5;

/**
 * Brings all these events into view.
 * @param {number[]} events
 */
function frameLandmarks(events) {
  const landmarks = events.toSorted((one, other) => one - other);
  const pixels = area.end - area.start;
  const span = () => view.scale[landmarks.at(-1)] - view.scale[landmarks[0]];
  if (view.folds.length > 0) setFolds([]);
  const excess = span() - (FRAMED_PART * pixels) / LEAST_FRAMED_UNIT;
  if (excess > 0 && !view.isTrueTime) setFolds(foldsThatSave(excess, landmarks));
  view.unit = (FRAMED_PART * pixels) / Math.max(1, span());
  if (!view.isTrueTime) view.unit = Math.min(view.unit, 2.5 * LEAST_UNIT);
  zoom(1);
  moveTo(view.scale[landmarks.at(-1)] - (FRAME_END * pixels) / view.unit);
}

/** @param {Fold[]} folds */
function setFolds(folds) {
  view.folds = folds;
  layOut();
}

/**
 * Returns folds that shorten the scale by `excess` if they can, and leave as much as possible around each landmark.
 * @param {number} excess
 * @param {number[]} landmarks in ascending order
 * @returns {Fold[]}
 */
function foldsThatSave(excess, landmarks) {
  const saving = ({ first, last }) => view.scale[last] - view.scale[first] - FOLD_LENGTH;
  for (let margin = MAX_FOLD_MARGIN; ; margin--) {
    const gaps = landmarks.slice(1).map((next, index) => ({
      first: eventBefore(view.scale[landmarks[index]] + margin),
      last: firstAtLeast(view.scale, view.scale[next] - margin),
    }));
    // A band that hides less than its own length would only add clutter.
    const folds = gaps.filter((gap) => saving(gap) > FOLD_LENGTH);
    const saved = folds.reduce((sum, fold) => sum + saving(fold), 0);
    if (saved >= excess || margin === 1) return folds;
  }
}

/**
 * Takes the room of folded events, and hides the messages that they send.
 * @param {Float32Array} room the room of each event
 */
function applyFolds(room) {
  if (view.isTrueTime) view.folds = [];
  view.isFolded = new Uint8Array(room.length);
  for (const { first, last } of view.folds) {
    view.isFolded.fill(1, first + 1, last);
    room.fill(0, first + 1, last);
    room[first] ||= 0.4;
    room[last] ||= 0.4;
  }
  run.sent.forEach((event, place) => { if (view.isFolded[event]) view.isShown[place] = 0; });
}

/** @param {Fold} fold */
const unfold = (fold) => changeView(() => { view.folds = view.folds.filter((other) => other !== fold); });

/** @param {number} event */
function unfoldEvent(event) {
  if (view.isFolded[event]) unfold(view.folds.find(({ last }) => event < last));
}

/** @param {Fold} fold */
const bandOf = ({ first, last }) => [alongEvent(first) + FOLD_INSET, alongEvent(last) - FOLD_INSET];

/** @param {number} pixel */
const foldAtPixel = (pixel) => view.folds.find((fold) => bandOf(fold)[0] <= pixel && pixel <= bandOf(fold)[1]);

// Draws each band, with the time that it stands for.
function drawFolds() {
  for (const fold of view.folds) {
    const [start, end] = bandOf(fold);
    Object.assign(context, { fillStyle: colours.line, globalAlpha: 0.55 });
    context.fillRect(start, area.top, Math.max(1, end - start), area.bottom - area.top);
    context.globalAlpha = 1;
    const milliseconds = (run.timeOf[fold.last] - run.timeOf[fold.first]) / 1000;
    const duration = milliseconds < 1000 ? `+${Math.round(milliseconds)} ms` : `+${(milliseconds / 1000).toFixed(1)} s`;
    // Computing takes no virtual time, so a fold may hide only work.
    const text = milliseconds < 1 ? "folded" : duration;
    const width = context.measureText(text).width;
    const middle = (start + end) / 2;
    write(text, view.isDown ? [middle, area.bottom - width - 4] : [middle - width / 2, area.top + LINE / 2], colours.ink);
  }
}
