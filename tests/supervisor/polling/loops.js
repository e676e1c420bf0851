// The loops of loops.c, in JavaScript.
const fs = require("fs");

const [kind, mode] = process.argv.slice(2);
const amount = Number(process.argv[4]);
const content = fs.openSync("content");
const buffer = Buffer.alloc(1);
const start = Date.now();
const poll = {
  clock: () => Date.now() >= start + amount * 1000,
  print: () => fs.writeSync(1, ".\n") && Date.now() >= start + amount * 1000,
  exists: () => fs.existsSync("stop"),
  tail: () => fs.readSync(content, buffer) > 0,
  reopen: () => fs.readFileSync("content", "utf8") !== "",
}[kind];

let rounds = 0;
if (mode === "wait") {
  while (!poll()) rounds++;
} else {
  const records = [];
  for (; rounds < amount; rounds++) records.push(poll());
}
console.log(`${Date.now() - start} ${rounds}`);
