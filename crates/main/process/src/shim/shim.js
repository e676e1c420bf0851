// Runs a program that was written for the wall clock in steps of virtual time.
//
// Node.js loads this module when it starts, because NODE_OPTIONS says so. The program reads lines of Maelstrom on its standard
// input, and writes lines on its standard output; the module speaks the node protocol of splitbrain for it.
//
// A step ends when nothing is left to do: no callback, promise or file operation. Then the module waits for the master's next line
// without returning to the event loop. So the same lines at the same times lead to the same output.
'use strict';

if (process.env.SPLITBRAIN_SHIM) {
  // Programs that this one starts are not nodes, unless it is a launcher.
  const ofNodes = { SPLITBRAIN_SHIM: '1', NODE_OPTIONS: process.env.NODE_OPTIONS, PYTHONPATH: process.env.PYTHONPATH };
  const handed = { line: process.env.SPLITBRAIN_LINE, nodeFile: process.env.SPLITBRAIN_NODE_FILE };
  delete process.env.SPLITBRAIN_SHIM;
  delete process.env.SPLITBRAIN_LINE;
  delete process.env.SPLITBRAIN_NODE_FILE;
  process.env.NODE_OPTIONS = process.env.NODE_OPTIONS.replace(/--require "[^"]*shim\.js"/, '').trim();
  takeOver(ofNodes, handed);
}

function takeOver(ofNodes, handed) {
  const fs = require('fs');
  const { Readable, Writable } = require('stream');
  const timers = require('timers');
  const crypto = require('crypto');
  const { createHook } = require('async_hooks');
  const { performance } = require('perf_hooks');

  const state = {
    now: 0, // the node's clock, in microseconds
    step: 0,
    wake: null, // for when the master is to wake this node
    immediates: 0,
    looks: 0, // at the clock, since something else happened
    lookUntil: null, // for when a program that looks at the clock waits
    lines: 0, // for the program
    hasRead: false, // one of them
    isNode: handed.line === undefined ? true : null, // nobody knows before this program or one that it has started reads a line
    children: 0, // that may be the node
    ahead: 0, // what this program has slept by the wall clock
  };

  // -- The master's lines ---------------------------------------------------------------------------------------------

  const readSync = fs.readSync;
  const writeSync = fs.writeSync;
  let unread = Buffer.alloc(0);
  let output = [];
  let kept = 0;

  function say(dest, body) {
    putOut(Buffer.from(`{"src":"${name}","dest":"${dest}","body":${JSON.stringify(body)}}\n`));
  }

  /** Keeps output until the end of the step: each write would let the master look at it. */
  function putOut(data) {
    state.looks = 0;
    output.push(data);
    kept += data.length;
    if (kept > 1 << 20) sendOutput();
  }

  function sendOutput() {
    const data = Buffer.concat(output);
    output = [];
    kept = 0;
    writeAll(1, data);
  }

  /** Writes everything at once, also if a child process has made the shared pipe non-blocking. */
  function writeAll(fd, data) {
    let unsent = data;
    while (unsent.length > 0) {
      try {
        unsent = unsent.subarray(writeSync(fd, unsent));
      } catch (error) {
        if (error.code !== 'EAGAIN') throw error;
      }
    }
  }

  /** The next line of the master, without its line break; nothing at the end of the run. */
  function readLine() {
    const parts = [];
    for (;;) {
      const end = unread.indexOf(10);
      if (end >= 0) {
        parts.push(unread.subarray(0, end));
        unread = unread.subarray(end + 1);
        return Buffer.concat(parts).toString();
      }
      parts.push(unread);
      const chunk = Buffer.allocUnsafe(65536);
      let length;
      try {
        length = readSync(0, chunk, 0, chunk.length, null);
      } catch (error) {
        if (error.code !== 'EAGAIN') throw error;
        unread = Buffer.alloc(0);
        continue;
      }
      if (length === 0) return null;
      unread = chunk.subarray(0, length);
    }
  }

  // A launcher that this program was started by may have read it already.
  const firstLine = handed.line ?? readLine();
  if (firstLine === null) process.reallyExit(0);
  const { dest: name, offer: { incarnation } } = JSON.parse(firstLine);
  let { seed } = JSON.parse(firstLine).offer;
  const header = /^(\{"src":"([^"]*)","dest":"[^"]*"),"now":(\d+),"step":(\d+)(?:,"offer":\{[^}]*\})?,"body":(.*)\}$/s;

  /** Ends this step, and begins the next one. */
  function nextStep() {
    const next = earliest();
    // While the program looks at the clock no timer fires: one that is due already would let time stand still.
    const isOverdue = state.lookUntil !== null && next !== null && next.due <= state.now;
    const dues = [isOverdue ? null : next?.due, state.lookUntil].filter((due) => due != null);
    const wake = dues.length === 0 ? null : Math.min(...dues);
    if (wake !== state.wake) {
      state.wake = wake;
      if (wake === null) say('clock', { type: 'cancel_timer', id: 'wake' });
      else say('clock', { type: 'set_timer', id: 'wake', after: Math.max(0, wake - state.now) });
    }
    say('clock', { type: 'done', step: state.step });
    sendOutput();
    for (;;) {
      const line = readLine();
      // The run is over; programs of Maelstrom are not asked to leave.
      if (line === null) process.reallyExit(0);
      if (take(line)) return;
      say('master', { type: 'error', in_reply_to: JSON.parse(line).body.msg_id, code: 10 });
      sendOutput();
    }
  }

  /** Begins the step of this line. A question is none. */
  function take(line) {
    const found = header.exec(line);
    if (found === null) return false;
    const [, ends, source, now, step, body] = found;
    if (source === 'master' && state.lines > 0 && body.startsWith('{"type":"init"')) beginAnew(JSON.parse(line).offer);
    state.now = Math.max(state.now, Number(now) + state.ahead);
    state.step = Number(step);
    if (source === 'clock') {
      state.wake = null;
    } else if (source === 'master') {
      // A strict program dies of any other field.
      const { type, msg_id, node_id, node_ids } = JSON.parse(body);
      if (type === 'init') deliver(`${ends},"id":${step},"body":${JSON.stringify({ type, msg_id, node_id, node_ids })}}\n`);
    } else if (source !== 'disk') {
      deliver(`${ends},"id":${step},"body":${body}}\n`);
    }
    return true;
  }

  /** The program goes on in another run. Time and chance begin again, and each timer with its whole span. */
  function beginAnew(offer) {
    // It has not read all of the last run: a new process has to take its place.
    if (undelivered.length > 0 || input.readableLength > 0 || state.lookUntil !== null) process.reallyExit(3);
    Object.assign(state, { now: 0, step: 0, wake: null, looks: 0, ahead: 0 });
    for (const timer of [...pending.values()].sort((one, other) => one.id - other.id)) timer.refresh();
    ({ seed } = offer);
    drawn = 0;
    rest = Buffer.alloc(0);
    say('clock', { type: 'shim' });
  }

  const undelivered = [];

  /** Gives the program a line, but not in the middle of a function of its own. */
  function deliver(line) {
    state.lines += 1;
    if (state.lookUntil !== null) undelivered.push(line);
    else input.push(line);
  }

  // -- What is left to do in a step -------------------------------------------------------------------------------------

  const { setTimeout, setImmediate, clearImmediate } = timers;

  // What the thread pool works on, and `_getActiveRequests` does not tell. Jobs that are done at once have no `ondone`.
  const jobs = new Map();
  const compressors = new Set();
  createHook({
    init: (id, type, _cause, job) => {
      if (type === 'ZLIB') noteWritesOf(Object.getPrototypeOf(job));
      else if (type.endsWith('REQUEST') && !type.startsWith('HTTP')) jobs.set(id, job);
    },
    before: (id) => { jobs.delete(id); }, // its callback, which may begin the next one
    trackPromises: false,
  }).enable();

  /** A compressor lives long, and is at work from a write until it calls back. */
  function noteWritesOf(compressor) {
    if (compressors.has(compressor)) return;
    compressors.add(compressor);
    const { write } = compressor;
    compressor.write = function (...values) {
      jobs.set(this.getAsyncId(), { ondone: write });
      return write.apply(this, values);
    };
  }

  function isAtWork() {
    for (const [id, job] of jobs) if (job.ondone === undefined) jobs.delete(id);
    return state.immediates > 0 || jobs.size > 0 || process._getActiveRequests().length > 0;
  }

  /** Is called again and again when the event loop has nothing else to do before it. */
  function drive() {
    if (isAtWork()) return void setImmediate(drive);
    if (undelivered.length > 0) {
      for (const line of undelivered.splice(0)) input.push(line);
      return void setImmediate(drive);
    }
    const timer = earliest();
    const isDue = timer !== null && timer.due <= state.now;
    if (!state.isNode && !isDue) return void sleepReally(timer);
    if (isDue) fire(timer);
    else nextStep();
    setImmediate(drive);
  }

  /** What is not the node, or not yet, waits as any program does, and ends when it has nothing left to wait for. */
  function sleepReally(timer) {
    const span = timer === null ? 10 : Math.min(10, (timer.due - state.now) / 1000);
    const real = setTimeout(() => {
      if (timer !== null) {
        state.now += span * 1000;
        state.ahead += span * 1000;
      }
      drive();
    }, span);
    if (timer === null) real.unref();
  }

  class Immediate {
    constructor(callback, values) {
      state.immediates += 1;
      this.isOpen = true;
      this.real = setImmediate(() => {
        this.close();
        callback(...values);
      });
    }

    close() {
      if (this.isOpen) state.immediates -= 1;
      this.isOpen = false;
    }

    ref() { return this; }
    unref() { return this; }
    hasRef() { return this.isOpen; }
  }

  // -- Timers -----------------------------------------------------------------------------------------------------------

  const pending = new Map();
  let created = 0;

  class Timeout {
    constructor(callback, delay, values, isRepeated) {
      created += 1;
      // As the real ones do it: less than a millisecond, and more than 31 bits, is one.
      const milliseconds = delay >= 1 && delay <= 2147483647 ? Math.trunc(delay) : 1;
      Object.assign(this, { id: created, callback, values, isRepeated, span: milliseconds * 1000 });
      this.refresh();
    }

    refresh() {
      this.due = state.now + this.span;
      pending.delete(this.id);
      pending.set(this.id, this);
      return this;
    }

    close() {
      pending.delete(this.id);
      return this;
    }

    ref() { return this; }
    unref() { return this; }
    hasRef() { return true; }
    [Symbol.toPrimitive]() { return this.id; }
  }

  /** The timer that is due first; of several the one that was set first. */
  function earliest() {
    let first = null;
    for (const timer of pending.values()) if (first === null || timer.due < first.due) first = timer;
    return first;
  }

  function fire(timer) {
    if (timer.isRepeated) timer.refresh();
    else timer.close();
    timer.callback(...timer.values);
  }

  function checked(callback) {
    if (typeof callback === 'function') return callback;
    const error = new TypeError('The "callback" argument must be of type function.');
    throw Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
  }

  const clear = (timer) => {
    const found = timer instanceof Timeout ? timer : pending.get(Number(timer));
    if (found !== undefined) found.close();
  };
  const replaced = {
    setTimeout: (callback, delay, ...values) => new Timeout(checked(callback), delay, values, false),
    setInterval: (callback, delay, ...values) => new Timeout(checked(callback), delay, values, true),
    setImmediate: (callback, ...values) => new Immediate(checked(callback), values),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: (immediate) => {
      if (!(immediate instanceof Immediate)) return;
      immediate.close();
      clearImmediate(immediate.real);
    },
  };
  const promised = (set) => (delay, value, { signal } = {}) => new Promise((resolve, reject) => {
    const abort = () => reject(Object.assign(new Error('The operation was aborted'), { name: 'AbortError', code: 'ABORT_ERR' }));
    if (signal?.aborted) return abort();
    const timer = set(() => resolve(value), delay);
    signal?.addEventListener('abort', () => { clear(timer); abort(); }, { once: true });
  });
  const sleep = promised(replaced.setTimeout);
  const promises = require('timers/promises');
  Object.assign(promises, {
    setTimeout: sleep,
    setImmediate: (value, choices) => promised((callback) => replaced.setImmediate(callback))(0, value, choices),
    async* setInterval(delay, value) {
      for (;;) yield await sleep(delay, value);
    },
  });
  if (promises.scheduler) Object.assign(promises.scheduler, { wait: (delay, choices) => sleep(delay, undefined, choices) });
  const { promisify } = require('util');
  replaced.setTimeout[promisify.custom] = promises.setTimeout;
  replaced.setImmediate[promisify.custom] = promises.setImmediate;
  Object.assign(timers, replaced);
  Object.assign(globalThis, replaced);

  // -- The clock --------------------------------------------------------------------------------------------------------

  const EPOCH = 946684800000; // the first millisecond of 2000: a run has no date
  const RealDate = Date;
  /** The time. It passes for a program that waits by looking at the clock: that would stand still for ever. */
  const look = () => {
    state.looks += 1;
    if (state.looks >= 10000) {
      state.looks = 9000;
      state.lookUntil = state.now + 1000;
      while (state.isNode && state.now < state.lookUntil) nextStep();
      state.ahead += Math.max(0, state.lookUntil - state.now);
      state.now = Math.max(state.now, state.lookUntil);
      state.lookUntil = null;
    }
    return state.now;
  };
  const dateNow = () => EPOCH + Math.floor(look() / 1000);
  globalThis.Date = new Proxy(RealDate, {
    construct: (target, values, made) => Reflect.construct(target, values.length === 0 ? [dateNow()] : values, made),
    apply: () => new RealDate(dateNow()).toString(),
    get: (target, field) => (field === 'now' ? dateNow : Reflect.get(target, field)),
  });
  RealDate.prototype.constructor = globalThis.Date;
  const dateFormat = Intl.DateTimeFormat.prototype;
  const { get: formatOf } = Object.getOwnPropertyDescriptor(dateFormat, 'format');
  const { formatToParts } = dateFormat;
  Object.defineProperty(dateFormat, 'format', {
    get() {
      const format = formatOf.call(this);
      return (date = dateNow()) => format(date);
    },
    configurable: true,
  });
  dateFormat.formatToParts = function (date = dateNow()) { return formatToParts.call(this, date); };
  const sinceStart = () => look() / 1000;
  Object.defineProperty(performance, 'now', { value: sinceStart, configurable: true, writable: true });
  Object.defineProperty(performance, 'timeOrigin', { value: EPOCH, configurable: true });
  const { mark } = performance;
  performance.mark = (label, choices) => mark.call(performance, label, { startTime: sinceStart(), ...choices });
  process.uptime = require('os').uptime = () => look() / 1e6;
  process.hrtime = (before = [0, 0]) => {
    const span = look() - (before[0] * 1e6 + before[1] / 1000);
    return [Math.floor(span / 1e6), (span % 1e6) * 1000];
  };
  process.hrtime.bigint = () => BigInt(look()) * 1000n;

  // -- Chance -----------------------------------------------------------------------------------------------------------

  const { createHash } = crypto;
  let drawn = 0;
  let rest = Buffer.alloc(0);

  function randomBytes(size) {
    while (rest.length < size) {
      drawn += 1;
      const next = createHash('sha256').update(`${seed} ${name} ${incarnation} ${drawn}`).digest();
      rest = Buffer.concat([rest, next]);
    }
    const bytes = Buffer.from(rest.subarray(0, size));
    rest = rest.subarray(size);
    return bytes;
  }

  function fill(buffer, offset = 0, size = buffer.byteLength - offset) {
    new Uint8Array(buffer.buffer ?? buffer, (buffer.byteOffset ?? 0) + offset, size).set(randomBytes(size));
    return buffer;
  }

  function randomUUID() {
    const bytes = randomBytes(16);
    bytes[6] = (bytes[6] & 15) | 64;
    bytes[8] = (bytes[8] & 63) | 128;
    return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }

  const later = (value, callback) => (callback === undefined ? value : void process.nextTick(callback, null, value));
  Object.assign(crypto, {
    randomBytes: (size, callback) => later(randomBytes(size), callback),
    pseudoRandomBytes: (size, callback) => later(randomBytes(size), callback),
    randomFillSync: fill,
    randomFill: (buffer, ...more) => later(fill(buffer, ...more.slice(0, -1)), more.at(-1)),
    randomUUID,
    randomInt: (least, bound, callback) => {
      const [from, to] = typeof bound === 'number' ? [least, bound] : [0, least];
      return later(from + (randomBytes(6).readUIntBE(0, 6) % (to - from)), typeof bound === 'function' ? bound : callback);
    },
  });
  Object.defineProperty(crypto.webcrypto, 'getRandomValues', { value: (array) => fill(array), configurable: true });
  Object.defineProperty(crypto.webcrypto, 'randomUUID', { value: randomUUID, configurable: true });
  Math.random = () => randomBytes(6).readUIntBE(0, 6) / 2 ** 48;

  // -- Process ids ------------------------------------------------------------------------------------------------------

  const os = require('os');
  const { pid: realProcess, ppid: realParent, _kill: realKill } = process;
  const own = 10000 + 100 * Number(name.replace(/\D/g, '')) + Number(incarnation);
  // With the true ids of program, group and parent, which differ from run to run. Child processes keep theirs.
  const invented = new Map([[own, realProcess], [-own, -realProcess], [9999, realParent]]);
  const trueId = (value) => invented.get(value) ?? value;
  Object.defineProperty(process, 'pid', { value: own });
  Object.defineProperty(process, 'ppid', { get: () => 9999 }); // a value would be ignored
  for (const kind of ['getPriority', 'setPriority']) {
    const real = os[kind];
    os[kind] = (...values) => real(...values.map(trueId));
  }

  const hasProc = !process.env.SPLITBRAIN_MARK; // only the guard of the portable platform sets it

  /** The parent and the group of each process of the machine. */
  function processes() {
    const found = new Map([[realProcess, { parent: realParent, group: realProcess }]]);
    if (!hasProc) {
      const { stdout } = require('child_process').spawnSync('/bin/ps', ['x', '-o', 'pid,ppid,pgid'], { detached: true });
      for (const line of String(stdout).trim().split('\n').slice(1)) {
        const [pid, parent, group] = line.trim().split(/ +/).map(Number);
        found.set(pid, { parent, group });
      }
      return found;
    }
    for (const entry of fs.readdirSync('/proc')) {
      if (!/^\d+$/.test(entry)) continue;
      try {
        const status = fs.readFileSync(`/proc/${entry}/stat`, 'latin1');
        const [, parent, group] = status.slice(status.lastIndexOf(')') + 2).split(' ').map(Number);
        found.set(Number(entry), { parent, group });
      } catch {} // the process has ended
    }
    return found;
  }

  /** Sends the signals of `process.kill`, to processes of this run only: any other id may belong to a process of somebody else. */
  process._kill = (id, signal) => {
    const pid = trueId(Number(id));
    const all = processes();
    const group = -pid || all.get(realProcess).group;
    const guard = all.get(all.get(realProcess).group)?.parent; // that of the node's first process
    const isOfRun = (other) => other === realProcess
      || (!hasProc && all.get(other)?.group === all.get(realProcess).group) // no subreaper adopts orphans
      || (all.has(other) && (all.get(other).parent === guard || isOfRun(all.get(other).parent)));
    const isMeant = (other) => other === pid || all.get(other).group === group || (pid === -1 && other !== realProcess);
    const found = [...all.keys()].filter((other) => isMeant(other) && isOfRun(other));
    found.sort((one, other) => (one === realProcess) - (other === realProcess)); // this process last, since the signal may end it
    sendOutput();
    replaced.setImmediate(() => {}); // the step lasts until the event loop has called the signal's handler
    const errors = found.map((other) => realKill(other, signal));
    return errors.includes(0) ? 0 : errors[0] ?? -os.constants.errno.ESRCH;
  };

  // -- Standard output --------------------------------------------------------------------------------------------------

  const stdout = new Writable({
    write(chunk, _encoding, callback) {
      putOut(chunk);
      callback();
    },
  });
  Object.assign(stdout, { fd: 1, isTTY: false });
  Object.defineProperty(process, 'stdout', { value: stdout, configurable: true });
  fs.writeSync = (descriptor, data, ...more) => {
    if (descriptor !== 1) return writeSync(descriptor, data, ...more);
    const bytes = typeof data === 'string' ? Buffer.from(data, more[1]) : Buffer.from(data).subarray(...more.slice(0, 1));
    putOut(bytes);
    return bytes.length;
  };
  // Of a program that ends, what it has said last is shown.
  process.on('exit', sendOutput);

  // -- Standard error ---------------------------------------------------------------------------------------------------

  // Node.js would write to a full pipe later, in another step.
  const stderr = new Writable({
    write(chunk, _encoding, callback) {
      writeAll(2, chunk);
      callback();
    },
  });
  Object.assign(stderr, { fd: 2, isTTY: false });
  Object.defineProperty(process, 'stderr', { value: stderr, configurable: true });

  // -- Standard input ---------------------------------------------------------------------------------------------------

  const input = new Readable({ read() {} });
  const { read } = input;
  input.read = (size) => {
    if (size !== 0) { // the stream itself asks for nothing, to see whether there is more
      state.hasRead = true;
      state.looks = 0;
      if (state.isNode === null) becomeNode();
      if (!state.isNode) return null;
    }
    return read.call(input, size);
  };
  Object.assign(input, { fd: 0, isTTY: false, setRawMode: () => input, ref: () => input, unref: () => input });
  Object.defineProperty(process, 'stdin', { value: input, configurable: true });

  // Whoever reads it through a file waits for the next line, as the real one would.
  fs.readSync = (descriptor, buffer, ...more) => {
    if (descriptor !== 0) return readSync(descriptor, buffer, ...more);
    const [offset = 0, length = buffer.byteLength - offset] = typeof more[0] === 'object' ? [more[0]?.offset, more[0]?.length] : more;
    let chunk = input.read();
    while (chunk === null) {
      nextStep();
      chunk = input.read();
    }
    const taken = Buffer.from(chunk).subarray(0, length);
    if (taken.length < chunk.length) input.unshift(Buffer.from(chunk).subarray(length));
    new Uint8Array(buffer.buffer ?? buffer, (buffer.byteOffset ?? 0) + offset, taken.length).set(taken);
    return taken.length;
  };
  const createReadStream = fs.createReadStream;
  fs.createReadStream = (path, choices) => {
    const isInput = choices?.fd === 0 || ['/dev/stdin', '/dev/fd/0', '/proc/self/fd/0'].includes(path);
    return isInput ? input : createReadStream(path, choices);
  };

  // -- Other processes and threads --------------------------------------------------------------------------------------

  const isLauncher = () => state.lines === 1 && !state.hasRead && state.isNode !== false;

  /** Of a launcher and the programs that it has started, the first one that reads a line is the node. */
  function becomeNode() {
    try {
      fs.closeSync(fs.openSync(handed.nodeFile, 'wx'));
      state.isNode = true;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
      state.isNode = false;
    }
  }

  /** Lets a program that this one starts be the node, as launchers want it. A small command does not read, and is none. */
  function offer(choices) {
    const inherits = (place) => [choices.stdio, choices.stdio?.[place]].some((stdio) => stdio === 'inherit' || stdio === place);
    if (!inherits(0) || !inherits(1) || !isLauncher()) return null;
    sendOutput();
    handed.nodeFile ??= `${__dirname}/node-${realProcess}`;
    // The file is from an earlier command, or a process that had this number before.
    if (state.isNode) fs.rmSync(handed.nodeFile, { force: true });
    state.isNode = null;
    const line = firstLine.replace(/"now":\d+,"step":\d+/, `"now":${state.now - state.ahead},"step":${state.step}`);
    const environment = { ...ofNodes, SPLITBRAIN_LINE: line, SPLITBRAIN_NODE_FILE: handed.nodeFile };
    return { ...choices, env: { ...(choices.env ?? process.env), ...environment } };
  }

  function childEnded() {
    state.children -= 1;
    if (state.children === 0 && state.isNode === null && handed.line === undefined) becomeNode();
  }

  const children = require('child_process');
  const { spawn } = children;
  children.spawn = (file, ...more) => {
    const values = Array.isArray(more[0]) ? more.shift() : [];
    const choices = more[0] ?? {};
    const offered = offer(choices);
    const child = spawn(file, values, offered ?? choices);
    if (offered !== null) {
      state.children += 1;
      // One that cannot be started has no exit.
      if (child.pid === undefined) childEnded();
      else child.once('exit', childEnded);
    }
    return child;
  };
  for (const kind of ['spawnSync', 'execFileSync', 'execSync']) {
    const real = children[kind];
    children[kind] = (file, ...more) => {
      const values = Array.isArray(more[0]) ? [more.shift()] : [];
      const offered = offer(more[0] ?? {});
      if (offered === null) return real(file, ...values, ...more);
      state.children += 1;
      try {
        return real(file, ...values, offered);
      } finally {
        childEnded();
      }
    };
  }
  const threads = require('worker_threads');
  threads.Worker = class extends threads.Worker {
    constructor(...values) {
      if (state.step === 1 && state.isNode !== false) {
        // This program cannot be held in virtual time; the master starts it anew, but only in its first step.
        say('clock', { type: 'escape' });
        sendOutput();
        while (readLine() !== null);
        process.reallyExit(0);
      }
      super(...values);
    }
  };
  AbortSignal.timeout = (delay) => {
    const controller = new AbortController();
    const error = new DOMException('The operation was aborted due to timeout', 'TimeoutError');
    replaced.setTimeout(() => controller.abort(error), delay);
    return controller.signal;
  };
  // What modules import by name is what stands here.
  require('module').syncBuiltinESMExports();

  if (handed.line === undefined) say('clock', { type: 'shim' });
  take(firstLine);
  setImmediate(drive);
}
