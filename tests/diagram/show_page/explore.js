// Uses the page as a person does, by keys, wheel, mouse and address. `moments` has addresses, each with a server.
drive(async (seen) => {
  const canvas = element("#canvas");
  const press = async (key) => {
    canvas.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
    await settle();
    return text("#range");
  };
  const point = (kind, [x, y], target = canvas) => {
    const box = target.getBoundingClientRect();
    const place = { clientX: box.left + x, clientY: box.top + y, pointerId: 1, button: 0, bubbles: true, cancelable: true };
    target.dispatchEvent(kind === "wheel" ? new WheelEvent(kind, { ...place, deltaY: -300 }) : new PointerEvent(kind, place));
  };
  // The first point at which something is told of a message.
  const findMessage = () => {
    for (let x = 60; x < canvas.clientWidth; x += 4) {
      point("pointermove", [x, canvas.clientHeight / 2]);
      if (!element("#tip").hidden && text("#tip").includes("sent at")) return [x, canvas.clientHeight / 2];
    }
    throw new Error("no message is found by the mouse");
  };
  // Nothing that was dispatched here has a pointer that could be captured.
  canvas.setPointerCapture = () => {};
  seen.summary = text("#summary");
  seen.ranges = {};
  for (const key of ["0", "+", "ArrowRight", "Home", "End", "-", "0"]) seen.ranges[key] = await press(key);
  point("wheel", [300, 300]);
  await settle();
  seen.ranges.wheel = text("#range");
  for (const key of ["+", "+", "+", "Home"]) seen.ranges.zoomed = await press(key);
  const overview = Object.assign(element("#overview"), { setPointerCapture: () => {} });
  point("pointerdown", [5, 10], overview);
  point("pointermove", [0.7 * overview.clientWidth, 10], overview);
  await settle();
  seen.ranges.overview = text("#range");
  await press("0");

  const message = findMessage();
  seen.hovered = text("#tip h3");
  point("pointerdown", message);
  point("pointerup", message);
  await settle();
  seen.clicked = text("#event h3");
  seen.address = location.hash;
  await press("Escape");
  seen.isNothingChosen = element("#event").hidden;
  await press("n");
  const first = text("#event h3");
  await press("n");
  seen.isNextAnother = text("#event h3") !== first;
  await press("p");
  seen.isPreviousFirst = text("#event h3") === first;

  seen.stores = [];
  for (const [address, server] of moments) {
    location.hash = address;
    await settle();
    const store = element(`[data-server="${server}"] .store`);
    seen.stores.push([...store.children].map((pair) => pair.textContent));
  }

  element("#wanted").value = "ALERT(";
  element("#wanted").dispatchEvent(new InputEvent("input", { bubbles: true }));
  await settle();
  seen.found = text("#found");
  seen.foundText = text("#event");
  element("#list").open = true;
  await settle();
  seen.listed = document.querySelectorAll("#list li").length;
  seen.scripts = [...document.scripts].filter((script) => script.type === "").length;
});
