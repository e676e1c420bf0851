// The main thread waits for a word that a worker sets after a second.
const threads = require('worker_threads');

if (threads.isMainThread) {
  const shared = new Int32Array(new SharedArrayBuffer(4));
  const start = Date.now();
  new threads.Worker(__filename, { workerData: shared }).on('online', () => {
    while (Atomics.load(shared, 0) === 0);
    console.log(`node: ${Math.round((Date.now() - start) / 1000)}`);
  });
} else {
  setTimeout(() => Atomics.store(threads.workerData, 0, 1), 1000);
}
