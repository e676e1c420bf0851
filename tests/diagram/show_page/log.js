// Moves the cursor, filters the log, pages through it, and clicks a line.
/* global all, drive, element, settle, text */
drive(async (seen) => {
  const inWords = (row) => [...row.children].map((cell) => cell.textContent).join(" ");
  const rows = () => all("#log-lines li").map(inWords);
  const current = () => {
    const row = element("#log-lines [aria-current]");
    const [line, panel] = [row, element("#log-scroll")].map((one) => one.getBoundingClientRect());
    return `${inWords(row)}${line.top >= panel.top - 1 && line.bottom <= panel.bottom + 1 ? "" : " (out of view)"}`;
  };
  const filter = async (words) => {
    element("#log-filter").value = words;
    element("#log-filter").dispatchEvent(new InputEvent("input"));
    await settle();
    return `filter "${words}": ${text("#log-count")}, ${all("#log-lines mark").length} marks\n  ${rows().join("\n  ")}`;
  };
  const toggle = (...names) => names.forEach((name) => element(`#log-bar input[value="${name}"]`).click());
  const lines = [`opens at: ${current()}`, `${text("#log-count")}, ${rows().length} in the document`, `servers: ${text("#servers")}`];
  for (const time of [0.505, 2.505]) {
    location.hash = `#t=${time}`;
    await settle();
    lines.push(`cursor at ${time}: ${current()}`);
  }
  lines.push(await filter("TICK 7"), await filter("7 -s2"), await filter("-tick"));
  toggle("script", "s1");
  lines.push(`without the script and s1:\n  ${rows().join("\n  ")}`);
  toggle("script", "s1");
  await filter("tick 42");
  element("#log-lines .logs").click();
  lines.push(`click: ${current()} | ${text("#now")} | ${text("#event pre")}`);
  await filter("");
  const everyLine = new Set(rows());
  for (const button of ["#log-earlier", "#log-later"].map(element)) {
    while (!button.hidden) {
      button.click();
      rows().forEach((row) => everyLine.add(row));
    }
  }
  Object.assign(seen, { lines: [...lines, `images: ${all("img").length}`].join("\n"), everyLine: [...everyLine] });
});
