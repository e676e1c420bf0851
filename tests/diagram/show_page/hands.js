// Functions for scripts that operate a page.
const element = (selector) => document.querySelector(selector);
const all = (selector) => [...document.querySelectorAll(selector)];
const text = (selector) => element(selector)?.textContent;
const settle = () => new Promise((resolve) => setTimeout(resolve, 400));

// Calls `operate` when the page is drawn, and writes what that records into an element, with all errors.
const drive = (operate) => addEventListener("drawn", async () => {
  const seen = { errors: window.errors };
  try {
    await settle();
    await operate(seen);
  } catch (error) {
    window.errors.push(`${error.stack}`);
  }
  document.body.append(Object.assign(document.createElement("pre"), { id: "result", textContent: JSON.stringify(seen) }));
  // A page in a frame also reports to frames.js.
  if (parent !== window) parent.postMessage([window.name, seen], "*");
});

// Searches for words, and returns the heading of each match.
const matchesOf = async (wanted) => {
  element("#wanted").value = wanted;
  element("#wanted").dispatchEvent(new InputEvent("input", { bubbles: true }));
  await settle();
  return Array.from({ length: Number(text("#found").split(" of ")[1] ?? 0) }, () => {
    const heading = text("#event h3");
    element("#next").click();
    return heading;
  });
};
