// Reads the verdict and the evidence, clicks each link of the evidence, and returns by the verdict.
drive((seen) => {
  const place = () => `${text("#event h3")} | ${text("#now")}`;
  const lines = [`verdict: ${text("#verdict")}`, `opens at: ${place()}`, "", element("#evidence").innerText.replace(/\n+/g, "\n"), ""];
  for (const link of all("#evidence .link")) {
    link.click();
    lines.push(`click ${link.textContent}: ${place()}`);
  }
  element("#verdict").click();
  seen.lines = [...lines, `click the verdict: ${place()}`].join("\n");
});
