// Follows the links from the evidence to a crash, to each of its lost calls and back. Then unfolds the other calls.
/* global all, drive, element, matchesOf, settle, text */
drive(async (seen) => {
  const lines = [];
  const follow = (link) => {
    const name = link.textContent;
    link.click();
    lines.push(`${name}\n  => ${text("#event h3")}`);
  };
  follow(all("#evidence .link").find((link) => link.textContent.startsWith("s1 crashed")));
  for (const place of all("#event .link").keys()) {
    follow(all("#event .link")[place]);
    await settle();
    follow(element("#event .link"));
  }
  lines.push("folded:", ...await matchesOf("io #"));
  element("#each-disk-call").click();
  lines.push("unfolded:", ...await matchesOf("io # s1"));
  lines.push(`images: ${all("img").length}`);
  seen.lines = lines.join("\n");
});
