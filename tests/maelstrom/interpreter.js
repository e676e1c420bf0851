// A server that answers from a timer, and goes on after an exception that nobody has caught.
const { AsyncLocalStorage } = require('async_hooks');
const request = new AsyncLocalStorage();
const caught = [];

process.on('uncaughtException', (error) => caught.push(error.message));
setTimeout(() => { throw new Error('an error'); }, 10);

require('readline').createInterface({ input: process.stdin }).on('line', (line) => request.run(JSON.parse(line), () => setTimeout(() => {
  const { src, dest, body } = request.getStore();
  const answer = { type: `${body.type}_ok`, in_reply_to: body.msg_id, caught, id: process.pid, now: new Date().toISOString() };
  console.log(JSON.stringify({ src: dest, dest: src, body: answer }));
}, 100)));
