// Collects what the driver of each frame has recorded. The name of a frame is its index.
const pages = [];
addEventListener("message", ({ data: [index, seen] }) => {
  pages[index] = seen;
  document.querySelector("#result").textContent = JSON.stringify(pages);
});
