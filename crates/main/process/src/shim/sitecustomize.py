"""Runs a program that was written for the wall clock in steps of virtual time.

Python imports this module when it starts, because its folder stands in PYTHONPATH. The program reads lines of Maelstrom on its
standard input, and writes lines on its standard output; the module speaks the node protocol of splitbrain for it.

A step ends when every thread waits: for a line, a time, a lock or another thread. Only one thread runs at a time, and another
one gets its turn only when it waits. So the same lines at the same times lead to the same output.
"""

import os
import sys


def take_over(folder):
    import _thread
    import atexit
    import builtins
    import io
    import json
    import re
    import select
    import selectors
    import threading
    import time
    from collections import deque

    # -- The master's lines -------------------------------------------------------------------------------------------

    real_read, real_write, real_select, real_sleep = os.read, os.write, select.select, time.sleep
    # The program gets a pipe of its own as standard input, so that select() and the like see whether a line is there.
    master = io.BufferedReader(io.FileIO(os.dup(0), "r"), 1 << 16)
    program_input, feed = os.pipe()
    os.dup2(program_input, 0)
    os.close(program_input)
    os.set_blocking(feed, False)
    # A launcher that this program was started by may have read it already. Of both, the one that makes the file is the node.
    handed_line = os.environ.pop("SPLITBRAIN_LINE", "").encode()
    node_file = os.environ.pop("SPLITBRAIN_NODE_FILE", None)
    first_line = handed_line + b"\n" if handed_line else master.readline()
    if not first_line:
        os._exit(0)
    init = json.loads(first_line)
    name, incarnation, seed = init["dest"], init["offer"]["incarnation"], init["offer"]["seed"]
    ends, times, offer = rb'(\{"src":"([^"]*)","dest":"[^"]*")', rb',"now":(\d+),"step":(\d+)', rb'(?:,"offer":\{[^}]*\})?'
    header = re.compile(ends + times + offer + rb'(,"body":(.*)\})\n', re.DOTALL)

    class State:
        now = 0  # the node's clock, in microseconds
        date_shift = 0  # how far the program has set the date, in nanoseconds
        step = 0
        timer = None  # for when the master is to wake this node
        output = bytearray()  # of this step, as far as the master does not have it
        unread = deque()  # what the program's pipe has no room for yet
        empty_polls = 0
        idle_waits = 0  # of a program that polls, one after the other
        asked_at, asked = 0, 0  # how often the program has asked for this time
        looks = 0  # at the clock, since something else happened
        lines = 0  # for the program
        has_read = False  # one of them
        is_node = None if handed_line else True  # nobody knows before this program or one that it has started reads a line
        children = []  # that may be the node
        ahead, slept = 0, 0  # what this program has slept by the wall clock: of its own time, and what is not yet part of that
        in_pipe = 0  # how many bytes the program has not read yet

    state = State()  # to change an attribute of a class takes long

    def say(dest, body):
        line = '{"src":"%s","dest":"%s","body":%s}\n' % (name, dest, json.dumps(body, separators=(",", ":")))
        state.output += line.encode()

    to_clock = b'{"src":"%s","dest":"clock","body":' % name.encode()
    set_timer = to_clock + b'{"type":"set_timer","id":"wake","after":%d}}\n'
    done = to_clock + b'{"type":"done","step":%d}}\n'

    def put_out(data):
        """Keeps output until the end of the step: each write would let the master look at it."""
        state.idle_waits = state.looks = 0
        state.output += data
        if len(state.output) > 1 << 20:
            send_output()

    def send_output():
        unsent = memoryview(bytes(state.output))
        state.output.clear()
        while unsent:
            try:
                unsent = unsent[real_write(1, unsent):]
            except BlockingIOError:  # the program wants it so
                real_select([], [1], [])

    def pump():
        """Moves lines into the program's pipe, as far as there is room."""
        while state.unread:
            try:
                written = real_write(feed, state.unread[0])
            except BlockingIOError:
                return
            state.in_pipe += written
            rest = state.unread.popleft()[written:]
            if rest:
                state.unread.appendleft(rest)

    def next_step():
        """Ends this step, and waits for the line that begins the next one."""
        if state.is_node is None and not handed_line and all(child.poll() is not None for child in state.children):
            become_node()
        deadlines = [strand.deadline for strand in strands if strand.deadline is not None]
        deadline = min(deadlines) if deadlines else None
        if not state.is_node:
            send_output()
            real_sleep(0.01)
            state.slept += 10_000
            if deadline is not None and state.now + state.slept >= deadline:
                state.ahead += deadline - state.now
                state.now, state.slept = deadline, 0
            return
        for stream in (sys.stdout, sys.stderr):
            if stream is not own_stdout:
                try:
                    stream.flush()
                except (AttributeError, ValueError):
                    pass  # the program has closed it
        if deadline != state.timer:
            state.timer = deadline
            if deadline is None:
                say("clock", {"type": "cancel_timer", "id": "wake"})
            else:
                state.output += set_timer % max(0, deadline - state.now)
        state.output += done % state.step
        send_output()
        while True:
            line = master.readline()
            if not line:
                os._exit(0)  # the run is over; programs of Maelstrom are not asked to leave
            if take(line):
                return
            question = json.loads(line)["body"]
            say("master", {"type": "error", "in_reply_to": question["msg_id"], "code": 10})
            send_output()

    def take(line):
        """Begins the step of this line. A question is none."""
        found = header.fullmatch(line)
        if not found:
            return False
        ends, source, now, step, rest, body = found.groups()
        if source == b"master" and state.lines and body.startswith(b'{"type":"init"'):
            begin_anew(json.loads(line)["offer"])
        state.now, state.step = max(state.now, int(now) + state.ahead), int(step)
        state.empty_polls = 0
        if source == b"clock":
            state.timer = None
        elif source == b"master":
            order = json.loads(body)
            if order["type"] == "init":
                # A strict program dies of any other field.
                fields = {field: order[field] for field in ("type", "msg_id", "node_id", "node_ids")}
                give(ends + b',"id":' + step + b',"body":' + json.dumps(fields).encode() + b"}\n")
        elif source != b"disk":
            give(ends + b',"id":' + step + rest + b"\n")
        return True

    def begin_anew(offer):
        """The program goes on in another run. Time and chance begin again, and whoever sleeps does it for as long as before."""
        nonlocal seed
        if state.unread or has_input():
            os._exit(3)  # it has not read all of the last run: a new process has to take its place
        strands.sort(key=lambda strand: strand.number)
        for strand in strands:
            if strand.deadline is not None:
                strand.deadline = strand.span
        state.now = state.date_shift = state.step = state.ahead = state.slept = 0
        state.empty_polls = state.idle_waits = state.looks = state.asked_at = state.asked = 0
        state.timer = None
        seed, Bytes.drawn = offer["seed"], 0
        random.seed()
        say("clock", {"type": "shim"})

    def give(line):
        state.lines += 1
        state.unread.append(line)

    # -- Threads, one at a time ---------------------------------------------------------------------------------------

    real_lock, real_start = _thread.allocate_lock, _thread.start_new_thread

    class Strand:
        """A thread, and what it waits for."""

        started = 0

        def __init__(self):
            self.number = Strand.started
            Strand.started += 1
            self.baton = real_lock()
            self.baton.acquire()
            self.is_ready = None  # nothing: it only gave way to others
            self.deadline = None
            self.span = None  # from when it began to wait until then
            self.is_woken = False  # by is_ready, and not by its deadline
            self.at_end = []  # locks that are released when it ends

    main = current = Strand()
    strands = [current]  # in the order in which they get their turn

    def give_way(is_ready, deadline):
        """Lets other threads run, and then time pass, until is_ready() holds, which it does not now, or the deadline has come. Returns
        whether it holds."""
        nonlocal current
        own = current
        own.is_ready, own.deadline = is_ready, deadline
        own.span = None if deadline is None else deadline - state.now
        strands.remove(own)
        strands.append(own)
        chosen = choose(own)
        if chosen is not own:
            current = chosen
            chosen.baton.release()
            own.baton.acquire()
        if own.is_ready is not is_ready:  # a signal has interrupted the wait, and its handler has run
            return bool(is_ready()) or give_way(is_ready, deadline)
        own.is_ready = own.deadline = None
        return own.is_woken

    def choose(asked=None):
        """The next thread that can go on. The one that was asked already is not asked again at once."""
        while True:
            if state.unread:
                pump()
            for strand in strands:
                strand.is_woken = strand.is_ready is None or strand is not asked and bool(strand.is_ready())
                if strand.is_woken or strand.deadline is not None and strand.deadline <= state.now:
                    return strand
            asked = None
            next_step()

    def wait(is_ready, seconds=None):
        """Waits until is_ready() holds. Returns whether it does, and not the time was over."""
        if is_ready():
            state.empty_polls = 0
            return True
        # Rounded up, but for what floating point adds to a whole microsecond.
        shortest = 1 if seconds else 0
        deadline = None if seconds is None else state.now + max(shortest, -int((0.01 - seconds * 1_000_000) // 1))
        return give_way(is_ready, deadline)

    def poll(is_ready, seconds, allowed=4):
        """The same for a program that may ask again and again without waiting: the last question in a row that it is allowed takes a
        millisecond, and more where nothing happens for long."""
        if seconds is not None and seconds <= 0:
            if is_ready():
                state.empty_polls = state.idle_waits = 0
                return True
            state.empty_polls += 1
            if state.empty_polls < allowed:
                return False
            state.idle_waits += 1
            seconds = 0.001 * min(10, 1 + state.idle_waits // 10)
        return wait(is_ready, seconds)

    class Lock:
        """A lock of threads that run one at a time."""

        def __init__(self):
            self._is_held = False

        def acquire(self, blocking=True, timeout=-1):
            if self._is_held:
                if not blocking or not wait(lambda: not self._is_held, None if timeout < 0 else timeout):
                    return False
            self._is_held = True
            return True

        def release(self):
            if not self._is_held:
                raise RuntimeError("release unlocked lock")
            self._is_held = False

        def locked(self):
            return self._is_held

        def _at_fork_reinit(self):
            self._is_held = False

        __enter__ = acquire

        def __exit__(self, *_):
            self.release()

    def start(function, arguments=(), keywords=None):
        strand = Strand()

        def run():
            nonlocal current
            strand.baton.acquire()
            invented[real_native_id()] = process + strand.number
            try:
                function(*arguments, **(keywords or {}))
            except SystemExit:
                pass
            finally:
                for release in strand.at_end:
                    release()
                invented.pop(real_native_id(), None)  # a forked process has another native id
                strands.remove(strand)
                current = choose()
                current.baton.release()

        strands.append(strand)
        return real_start(run, ())

    def sentinel():
        """What Thread.join waits for in Python up to 3.12."""
        lock = Lock()
        current.at_end.append(lambda: lock._is_held and lock.release())
        return lock

    class Handle:
        """What Thread.join waits for from Python 3.13 on."""

        def __init__(self):
            self.ident, self._is_done = None, False

        def is_done(self):
            return self._is_done

        def _set_done(self):
            self._is_done = True

        def join(self, timeout=None):
            wait(self.is_done, None if timeout is None or timeout < 0 else timeout)

    def start_joinable(function, handle=None, daemon=True):
        handle = handle or Handle()

        def run():
            current.at_end.append(handle._set_done)
            function()

        handle.ident = start(run)
        return handle

    def main_handle(ident):
        handle = Handle()
        handle.ident = ident
        return handle

    _thread.allocate_lock = _thread.allocate = _thread.LockType = Lock
    _thread.start_new_thread = _thread.start_new = start
    threading.Lock = threading._allocate_lock = Lock
    # Its twin in Python is built on Lock.
    threading._CRLock, _thread.RLock = None, threading._PyRLock
    if "functools" in sys.modules:
        sys.modules["functools"].RLock = threading._PyRLock
    threading._start_new_thread = start
    if hasattr(threading, "_set_sentinel"):
        threading._set_sentinel = sentinel
    if hasattr(threading, "_start_joinable_thread"):
        threading._start_joinable_thread, threading._ThreadHandle = start_joinable, Handle
        threading._make_thread_handle = main_handle
        real_shutdown = threading._shutdown

        def shutdown():
            others = [thread for thread in threading.enumerate() if thread is not threading.main_thread()]
            for thread in others:
                if not thread.daemon:
                    thread.join()
            real_shutdown()

        threading._shutdown = shutdown

    import queue

    queue.SimpleQueue = queue._PySimpleQueue

    # -- Time ---------------------------------------------------------------------------------------------------------

    epoch = 946_684_800  # the first second of 2000: a run has no date

    def sleep(seconds):
        if seconds < 0:
            raise ValueError("sleep length must be non-negative")
        if seconds == 0:
            state.empty_polls += 1
            if state.empty_polls < 4:
                return give_way(None, None)
            seconds = 0.001
        wait(lambda: False, seconds)

    place = int("".join(filter(str.isdigit, name)))

    def blink():
        """Lets time pass for a program that waits by looking at the clock: it would stand still for ever."""
        state.looks = 9_000
        wait(lambda: False, 0.001)

    def nanoseconds(start_at=1_000):
        """A clock in nanoseconds. They differ with each call and from node to node, as real ones do: people make ids of them."""
        def read():
            state.looks += 1
            if state.looks >= 10_000:
                blink()
            if state.asked_at != state.now:
                state.asked_at, state.asked = state.now, 0
            state.asked += 1
            return start_at * 1_000_000_000 + state.now * 1_000 + min(999, 40 * (place % 25) + state.asked)

        return read

    def clock(start_at=1_000):
        def read():
            state.looks += 1
            if state.looks >= 10_000:
                blink()
            return start_at + state.now / 1_000_000

        return read

    time.sleep = sleep
    date, date_ns = clock(epoch), nanoseconds(epoch)
    time.time, time.time_ns = lambda: date() + state.date_shift / 1e9, lambda: date_ns() + state.date_shift
    for kind in ("monotonic", "perf_counter", "process_time", "thread_time"):
        setattr(time, kind, clock())
        setattr(time, kind + "_ns", nanoseconds())
    for function in ("gmtime", "localtime", "ctime"):
        real = getattr(time, function)
        setattr(time, function, lambda seconds=None, real=real: real(time.time() if seconds is None else seconds))
    real_strftime = time.strftime
    time.strftime = lambda form, when=None: real_strftime(form, time.localtime() if when is None else when)
    threading._time = queue.time = time.monotonic
    os.times = lambda: os.times_result((time.process_time(), 0.0, 0.0, 0.0, time.monotonic()))
    if hasattr(time, "clock_gettime"):
        wall = getattr(time, "CLOCK_REALTIME", 0)
        time.clock_gettime = lambda which: time.time() if which == wall else time.monotonic()
        time.clock_gettime_ns = lambda which: time.time_ns() if which == wall else time.monotonic_ns()

        def set_date(which, value):
            """Sets the date of this node. As on Linux, it lies between the monotonic clock and the year 2232."""
            if which != wall or not (1_000_000_000 + state.now) * 1_000 <= value < 8_277_292_036 * 1_000_000_000:
                raise OSError(22, os.strerror(22))
            state.date_shift = (-(-value // 1_000) - epoch * 1_000_000 - state.now) * 1_000

        time.clock_settime_ns = set_date
        time.clock_settime = lambda which, seconds: set_date(which, round(seconds * 1_000_000) * 1_000)

    import datetime

    real_datetime, real_date = datetime.datetime, datetime.date

    def like(real):
        """The type of a class of which everything is that is of the real one."""

        class Like(type):
            def __instancecheck__(cls, value):
                return isinstance(value, real)

            def __subclasscheck__(cls, other):
                return issubclass(other, real)

        return Like

    class Datetime(real_datetime, metaclass=like(real_datetime)):
        @classmethod
        def now(cls, tz=None):
            return real_datetime.fromtimestamp(time.time(), tz)

        @classmethod
        def utcnow(cls):
            return real_datetime.fromtimestamp(time.time(), datetime.timezone.utc).replace(tzinfo=None)

        @classmethod
        def today(cls):
            return cls.now()

    class Date(real_date, metaclass=like(real_date)):
        @classmethod
        def today(cls):
            return real_date.fromtimestamp(time.time())

    datetime.datetime, datetime.date = Datetime, Date

    # -- Chance -------------------------------------------------------------------------------------------------------

    import hashlib

    class Bytes:
        drawn = 0

    def urandom(count):
        drawn = b""
        while len(drawn) < count:
            Bytes.drawn += 1
            drawn += hashlib.sha256(f"{seed} {name} {incarnation} {Bytes.drawn}".encode()).digest()
        return drawn[:count]

    os.urandom = urandom
    os.getrandom = lambda count, flags=0: urandom(count)

    class Builtin:
        """A function that a class may have as an attribute, as it may have those of the interpreter: it does not become a method."""

        def __init__(self, function):
            self._function = function

        def __call__(self, *arguments, **named):
            return self._function(*arguments, **named)

    for module, names in (time, vars(time)), (os, ("times", "urandom", "getrandom")):
        for function in [function for function in names if type(getattr(module, function)) is type(take_over)]:
            setattr(module, function, Builtin(getattr(module, function)))

    # Without this module uuid1() asks time and chance in Python.
    sys.modules["_uuid"] = None

    import random

    random._urandom = urandom
    real_seed = random.Random.seed

    def seed_generator(self, a=None, version=2):
        real_seed(self, urandom(32) if a is None else a, version)

    random.Random.seed = seed_generator
    random.seed = random._inst.seed
    random.seed()

    # -- Process ids --------------------------------------------------------------------------------------------------

    import errno
    import fcntl
    import resource
    import signal

    real_getpid, real_native_id, real_kill, real_raise = os.getpid, _thread.get_native_id, os.kill, signal.raise_signal
    real_process, leader = os.getpid(), os.getpgrp()
    process = 10_000 + 100 * place + incarnation
    # By the true ids of session, group, parent and program, which differ from run to run. Child processes keep theirs.
    invented = {os.getsid(0): 9_997, leader: 9_998, os.getppid(): 9_999, real_process: process}

    def true_id(value):
        """The true id for an invented one, negative if that is, as the id of a group may be. Any other value is returned as it is."""
        if isinstance(value, int):
            for own, shown in invented.items():
                if abs(value) == shown:
                    return own if value > 0 else -own
        return value

    def with_true_ids(real):
        return Builtin(lambda *values, **named: real(*map(true_id, values), **{name: true_id(named[name]) for name in named}))

    def with_invented_id(real):
        def invent(*values, **named):
            found = with_true_ids(real)(*values, **named)
            return invented.get(found, found)

        return Builtin(invent)

    has_proc = "SPLITBRAIN_MARK" not in os.environ  # only the guard of the portable platform sets it

    def list_processes():
        """Yields the id, the parent and the group of each process."""
        if not has_proc:
            command = ["/bin/ps", "x", "-o", "pid,ppid,pgid"]
            listed = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, start_new_session=True)
            yield from map(bytes.split, listed.stdout.splitlines()[1:])
            return
        for entry in filter(str.isdigit, os.listdir("/proc")):
            try:
                with real_open(f"/proc/{entry}/stat", "rb") as file:
                    yield entry, *file.read().rpartition(b")")[2].split()[1:3]
            except OSError:
                continue  # the process has ended

    def groups_of_run():
        """The group of each process below the guard, which is the parent of the node's first process."""
        parents, groups = {}, {real_getpid(): leader}
        for pid, parent, group in list_processes():
            parents[int(pid)], groups[int(pid)] = int(parent), int(group)

        own, guard = real_getpid(), parents.get(leader)

        def is_of_run(pid):
            return pid == own or pid in parents and (parents[pid] == guard or groups[pid] == leader or is_of_run(parents[pid]))

        return {pid: group for pid, group in groups.items() if is_of_run(pid)}

    def fail(code):
        raise OSError(code, os.strerror(code))

    def kill(pid, signal_number, /):
        """Signals processes of this run only: any other id may belong to a process of somebody else."""
        pid, own, groups = true_id(pid), real_getpid(), groups_of_run()
        group = -pid or groups[own]
        found = [other for other in groups if other == pid or groups[other] == group or pid == -1 and other != own]
        if not found:
            fail(errno.ESRCH)
        for other in found:
            try:
                if other != own:
                    real_kill(other, signal_number)
            except OSError:  # one process of a group may have ended
                if other == pid:
                    raise
        if own in found:
            raise_signal(signal_number)

    def raise_signal(signal_number, /):
        """Python runs handlers in the main thread, which gets its turn for that in this step."""
        main.is_ready = None
        send_output()
        real_raise(signal_number)

    def id_in_run(pid):
        """The true id of a process or group of this run, for calls that reach into it or have the kernel signal it."""
        kill(pid, 0)
        return true_id(pid)

    real_fcntl = fcntl.fcntl

    def virtual_fcntl(file, command, value=0, /):
        return real_fcntl(file, command, id_in_run(value) if command == fcntl.F_SETOWN else value)

    os.kill, signal.raise_signal = Builtin(kill), Builtin(raise_signal)
    os.killpg = Builtin(lambda group, signal_number, /: kill(-group, signal_number))
    for function in ("getpid", "getppid", "getpgrp", "getpgid", "getsid", "tcgetpgrp"):
        setattr(os, function, with_invented_id(getattr(os, function)))
    _thread.get_native_id = threading.get_native_id = with_invented_id(real_native_id)
    threading.main_thread()._native_id = process
    for function in ("getpriority", "setpriority", "setpgid", "tcsetpgrp", "waitpid", "wait4", "waitid", "posix_spawn", "posix_spawnp",
                     "sched_getaffinity", "sched_setaffinity", "sched_getparam", "sched_setparam", "sched_getscheduler",
                     "sched_setscheduler", "sched_rr_get_interval"):
        if hasattr(os, function):  # macOS lacks most of them
            setattr(os, function, with_true_ids(getattr(os, function)))
    if hasattr(resource, "prlimit"):
        resource.prlimit = with_true_ids(resource.prlimit)
    fcntl.fcntl = Builtin(virtual_fcntl)
    if hasattr(sys, "remote_exec"):
        sys.remote_exec = Builtin(lambda pid, script, real=sys.remote_exec: real(id_in_run(pid), script))
    if hasattr(os, "pidfd_open"):
        # Not supported, as by old kernels: asyncio would poll the descriptor while the process runs, and virtual time would pass.
        os.pidfd_open = Builtin(lambda pid, flags=0: fail(errno.ENOSYS))

    # -- Standard input, and whatever waits for it ----------------------------------------------------------------------

    def has_input():
        if state.unread:
            pump()
        if state.in_pipe and not real_select([0], [], [], 0)[0]:
            state.in_pipe = 0  # somebody has read it by another descriptor, or in another process
        return state.in_pipe > 0

    def read(descriptor, count):
        if descriptor == 0:
            if os.get_blocking(0) and not has_input():
                wait(has_input)
            state.has_read, state.looks = True, 0
            if state.is_node is None:
                become_node()
            if not state.is_node:
                return b""
            data = real_read(0, count)
            state.in_pipe -= len(data)
            return data
        return real_read(descriptor, count)

    os.read = read

    class StandardInput(io.RawIOBase):
        name, mode = "<stdin>", "rb"

        def readable(self):
            return True

        def fileno(self):
            return 0

        def readinto(self, buffer):
            try:
                data = read(0, len(buffer))
            except BlockingIOError:
                return None
            buffer[:len(data)] = data
            return len(data)

    import _pyio

    class Buffer(_pyio.BufferedReader):
        """The buffer that is written in Python: a thread that waits in it holds no lock that others wait for in C."""

        def read1(self, size=-1):
            if size <= 0 or self._read_pos < len(self._read_buf):
                return super().read1(size)
            try:
                return read(0, size)
            except BlockingIOError:
                return b""

    own_stdin = sys.stdin = sys.__stdin__ = io.TextIOWrapper(Buffer(StandardInput()), encoding="utf-8")
    builtins.input = lambda prompt="": _line_of_input()

    def _line_of_input():
        line = sys.stdin.readline()
        if not line:
            raise EOFError
        return line.rstrip("\n")

    # -- Standard output ----------------------------------------------------------------------------------------------

    def write(descriptor, data):
        if descriptor != 1:
            return real_write(descriptor, data)
        put_out(data)
        return len(data)

    os.write = write

    class StandardOutput(io.RawIOBase):
        name, mode = "<stdout>", "wb"

        def writable(self):
            return True

        def fileno(self):
            return 1

        def write(self, data):
            put_out(data)
            return len(data)

    own_stdout = sys.stdout = sys.__stdout__ = io.TextIOWrapper(StandardOutput(), encoding="utf-8", write_through=True)
    # Of a program that ends, what it has said last is shown.
    atexit.register(send_output)

    real_open = builtins.open

    def virtual_open(file, mode="r", *arguments, **keywords):
        if str(file) in ("/dev/stdin", "/dev/fd/0", "/proc/self/fd/0") or file == 0 and not isinstance(file, bool):
            return sys.stdin.buffer if "b" in mode else sys.stdin
        return real_open(file, mode, *arguments, **keywords)

    builtins.open = io.open = virtual_open

    def virtual_select(reading, writing, failing, timeout=None):
        if (reading == [own_stdin] or reading == [0]) and not writing and not failing:
            return list(reading) if poll(has_input, timeout) else [], [], []
        return until_found(lambda: real_select(reading, writing, failing, 0), timeout, any)

    def until_found(look, seconds, is_something=bool, allowed=4):
        """Looks at files until there is something, or the time is over."""
        found = None

        def is_ready():
            nonlocal found
            if state.unread:
                pump()
            found = look()
            return is_something(found)

        poll(is_ready, seconds, allowed)
        return found

    select.select = virtual_select

    import subprocess

    class ProcessSelector(subprocess._PopenSelector):
        """For the output of other processes. It is awaited by the wall clock, and time stands still here meanwhile."""

        def select(self, timeout=None, real=subprocess._PopenSelector.select):
            ready = real(self, timeout)
            if not ready and timeout is not None:
                sleep(timeout)
            return ready

    subprocess._PopenSelector = ProcessSelector

    def virtual_selector(real):
        # asyncio asks before each round of callbacks, and a message may take many.
        return lambda self, timeout=None: until_found(lambda: real(self, 0), timeout, allowed=32)

    for kind in ("SelectSelector", "PollSelector", "EpollSelector", "DevpollSelector", "KqueueSelector"):
        selector = getattr(selectors, kind, None)
        if selector is not None:
            selector.select = virtual_selector(selector.select)

    def virtual_polling(factory, parts_of_a_second):
        class Polling:
            def __init__(self, *arguments, **keywords):
                self._real = factory(*arguments, **keywords)

            def __getattr__(self, attribute):
                return getattr(self._real, attribute)

            def poll(self, timeout=None, *rest):
                is_forever = timeout is None or timeout < 0
                seconds = None if is_forever else timeout / parts_of_a_second
                return until_found(lambda: self._real.poll(0, *rest), seconds)

            def control(self, changes, count, timeout=None):
                found = self._real.control(changes, count, 0)
                return found if found or count == 0 else until_found(lambda: self._real.control(None, count, 0), timeout)

        return Polling

    if hasattr(select, "kqueue"):
        select.kqueue = virtual_polling(select.kqueue, 1)
        # Unlike the other selectors, this one looks its class up when it is created. It must not wait twice.
        create_selector = selectors.KqueueSelector.__init__

        def create_with_real_kqueue(self):
            create_selector(self)
            self._selector = self._selector._real

        selectors.KqueueSelector.__init__ = create_with_real_kqueue
    if hasattr(select, "poll"):
        select.poll = virtual_polling(select.poll, 1000)
    if hasattr(select, "epoll"):
        select.epoll = virtual_polling(select.epoll, 1)

    # -- Other processes ----------------------------------------------------------------------------------------------

    def become_node():
        """Of a launcher and the programs that it has started, the first one that reads a line is the node."""
        try:
            os.close(os.open(node_file, os.O_CREAT | os.O_EXCL))
            state.is_node = True
        except FileExistsError:
            state.is_node = False

    def offer(environment):
        """Lets a program that this one starts be the node, as launchers want it. A small command does not read, and is none."""
        nonlocal node_file
        send_output()
        node_file = node_file or os.path.join(folder, f"node-{real_process}")
        # The file is from an earlier command, or a process that had this number before.
        if state.is_node and os.path.exists(node_file):
            os.unlink(node_file)
        state.is_node = None
        times = f'"now":{state.now - state.ahead},"step":{state.step}'
        line = re.sub(r'"now":\d+,"step":\d+', times, first_line.decode().rstrip("\n"), count=1)
        paths = os.pathsep.join([folder, *filter(None, [environment.get("PYTHONPATH")])])
        handed = {"SPLITBRAIN_SHIM": "1", "SPLITBRAIN_LINE": line, "SPLITBRAIN_NODE_FILE": node_file}
        return {**environment, "PYTHONPATH": paths, **handed}

    def is_launcher():
        return state.lines == 1 and not state.has_read and state.is_node is not False

    def with_lines_of_master(begin):
        """Starts a program that has the master's lines as its standard input."""
        own_input = os.dup(0)
        os.dup2(master.fileno(), 0)
        try:
            begin()
        finally:
            os.dup2(own_input, 0)
            os.close(own_input)

    real_execve = os.execve

    def execute(file, arguments, environment=None):
        environment = dict(os.environ if environment is None else environment)
        if not is_launcher():
            real_execve(file, arguments, environment)
        with_lines_of_master(lambda: real_execve(file, arguments, offer(environment)))

    os.execv = os.execve = execute

    def escape():
        """Says that this program cannot be held in virtual time; the master starts it anew, but only in its first step."""
        say("clock", {"type": "escape"})
        send_output()
        while master.readline():
            pass
        os._exit(0)

    real_fork = os.fork
    os.register_at_fork(before=send_output)  # a forked process would send unsent output again
    os.fork = lambda: escape() if state.step == 1 and state.is_node is not False else real_fork()

    class Popen(subprocess.Popen):
        def __init__(self, arguments, *others, stdin=None, stdout=None, env=None, **keywords):
            if "process_group" in keywords:
                keywords["process_group"] = true_id(keywords["process_group"])

            def begin():
                super(Popen, self).__init__(arguments, *others, stdin=stdin, stdout=stdout, env=env, **keywords)

            if stdin is None and stdout is None and not others and is_launcher():
                env = offer(dict(os.environ if env is None else env))
                with_lines_of_master(begin)
                state.children.append(self)
            else:
                begin()

        def wait(self, timeout=None):
            # Most end soon, and no run is to hang on how soon.
            for _ in range(0 if timeout is None else 100):
                if self.poll() is not None:
                    break
                real_sleep(0.001)
            return super().wait(timeout)

    subprocess.Popen = Popen

    if not handed_line:
        say("clock", {"type": "shim"})
    take(first_line)


if os.environ.pop("SPLITBRAIN_SHIM", None):
    # Programs that this one starts are not nodes.
    folder = os.path.dirname(os.path.abspath(__file__))
    paths = [path for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path and path != folder]
    os.environ["PYTHONPATH"] = os.pathsep.join(paths)
    sys.path[:] = [path for path in sys.path if path != folder]
    own = sys.modules.pop("sitecustomize")
    try:
        import sitecustomize  # the system's own
    except ImportError:
        pass
    sys.modules.setdefault("sitecustomize", own)
    take_over(folder)
