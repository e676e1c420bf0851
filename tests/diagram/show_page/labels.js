// Records the texts that the diagram writes, with both time axes, and which of them lie on the line of a node or cross the edge of
// a marked bar.
/* global area, context, draw, drive, element, settle, view */
drive(async (seen) => {
  const { fillText, strokeRect } = context;
  const check = () => {
    const texts = [], bars = [];
    context.fillText = (text, x, y) => {
      texts.push({ text, left: x, right: x + context.measureText(text).width, top: y - 5, bottom: y + 5 });
      fillText.call(context, text, x, y);
    };
    context.strokeRect = (...box) => {
      const [x, y, width, height] = view.isDown ? [box[1], box[0], box[3], box[2]] : box;
      if (context.lineWidth === 2) bars.push({ left: x, right: x + width, top: y, bottom: y + height });
      strokeRect.call(context, ...box);
    };
    draw();
    const isOnLine = ({ left, right, top, bottom }) => (view.isDown
      ? top > area.start && area.lanes.some((lane) => left < lane && lane < right)
      : left > area.start && area.lanes.some((lane) => top < lane && lane < bottom));
    const crosses = (text) => bars.some((bar) => text.left < bar.right && text.right > bar.left && text.top < bar.bottom &&
      text.bottom > bar.top && (text.left < bar.left || text.right > bar.right));
    const words = (list) => list.map(({ text }) => text);
    return { all: words(texts).join(" "), misplaced: words(texts.filter((text) => isOnLine(text) || (text.text.includes("✗") && crosses(text)))) };
  };
  seen.across = check();
  element("#down").click();
  element("#verdict").click();
  await settle();
  seen.down = check();
});
