// Unfolds every case of the evidence, and reads its text and its graphs.
/* global all, drive, element, settle, text */
drive(async (seen) => {
  for (let cases; (cases = all("#evidence .branch details:not([open])")).length > 0; await settle()) {
    for (const one of cases) one.open = true;
  }
  const edges = (graph) => [...graph.querySelectorAll(".edge")].map((edge) => edge.textContent + (edge.matches(".assumed") ? " (dashed)" : ""));
  const graphs = all("#evidence .graph").map((graph) => `graph ${graph.getAttribute("aria-label")}: ${edges(graph).join(", ")}`);
  const opening = `opens with ${text("#range")}`;
  element("#evidence .vertex").dispatchEvent(new MouseEvent("click"));
  await settle();
  const chosen = `click ${text("#evidence .vertex")}: ${text("#event p")}, shows ${text("#range")}`;
  for (const graph of all("#evidence .graph")) graph.remove();
  seen.lines = [text("#verdict"), element("#evidence").innerText.replace(/\n+/g, "\n"), ...graphs, opening, chosen].join("\n");
});
