#!/usr/bin/env node
// A Maelstrom broadcast server that survives partitions: docs/start/maelstrom.md has the same in Python.
const seen = new Set();
let node, neighbours = [];
const send = (dest, body) => console.log(JSON.stringify({ src: node, dest, body }));
const spread = (message) => neighbours.forEach((other) => send(other, { type: "broadcast", message }));

require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, body } = JSON.parse(line);
  const reply = { type: body.type + "_ok", in_reply_to: body.msg_id };
  if (body.type === "init") node = body.node_id;
  if (body.type === "topology") neighbours = body.topology[node];
  if (body.type === "read") reply.messages = [...seen];
  if (body.type === "broadcast" && !seen.has(body.message)) {
    seen.add(body.message);
    spread(body.message);
  }
  if (body.msg_id) send(src, reply);
});
setInterval(() => seen.forEach(spread), 1000);
