// Records what the first view shows, the texts that cover each other at several sizes, and what unfolding changes.
/* global all, alongEvent, canvas, context, draw, drive, element, settle, showAll, text, view, zoom */

/** @returns {{text: string, left: number, right: number, middle: number}[]} the texts that one drawing writes */
const drawnTexts = () => {
  const texts = [];
  const { fillText } = context;
  context.fillText = (words, left, middle) => {
    texts.push({ text: words, left, right: left + context.measureText(words).width, middle });
    fillText.call(context, words, left, middle);
  };
  draw();
  context.fillText = fillText;
  return texts;
};

/** @returns {string[]} each pair of texts that overlap */
const overlaps = () => {
  const covers = (one, other) => one.left < other.right && other.left < one.right && Math.abs(one.middle - other.middle) < 11;
  const texts = drawnTexts();
  return texts.flatMap((one, index) => texts.slice(0, index).filter((other) => covers(one, other)).map((other) => `${one.text} / ${other.text}`));
};

drive(async (seen) => {
  const lines = (selector) => all(selector).map((part) => part.innerText.replace(/\s+/g, " "));
  seen.summary = text("#summary");
  seen.types = lines("#types label");
  seen.written = drawnTexts().map((drawn) => drawn.text);
  seen.evidence = lines("#evidence")[0];
  seen.servers = lines(".server");
  seen.differing = lines(".server .differs");
  seen.overlaps = overlaps();

  seen.folds = [view.folds.length];
  if (view.folds.length > 0) {
    const box = canvas.getBoundingClientRect();
    const point = { clientX: box.left + alongEvent(view.folds[0].first) + 20, clientY: box.top + box.height / 2, pointerId: 1 };
    // Nothing that was dispatched here has a pointer that could be captured.
    canvas.setPointerCapture = () => {};
    for (const kind of ["pointerdown", "pointerup"]) canvas.dispatchEvent(new PointerEvent(kind, point));
    seen.folds.push(view.folds.length);
  }

  seen.dumpLines = lines("#log-lines li").filter((line) => line.includes("entry x")).length;
  seen.logLines = [text("#log-count")];
  element("#probes")?.click();
  seen.logLines.push(text("#log-count"));

  for (const isDown of [false, true]) {
    if (isDown) element("#down").click();
    await settle();
    showAll();
    for (let step = 0; step < 5; step++) {
      seen.overlaps.push(...overlaps());
      zoom(2);
    }
  }
});
