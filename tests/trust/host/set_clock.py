"""Sets the clock of a node, and checks what follows. It does nothing where it could set the clock of the host."""

import ctypes
import errno
import os
import select
import signal
import struct
import sys
import threading
import time

CAP_SYS_TIME = 25
with open("/proc/self/status") as status:
    sets = [int(line.split()[1], 16) for line in status if line.startswith("Cap")]
if len(sets) < 4 or any(mask >> CAP_SYS_TIME & 1 for mask in sets):
    sys.exit("CAP_SYS_TIME is within reach")

ADJTIMEX, SETTIMEOFDAY, CLOCK_SETTIME, CLOCK_ADJTIME = 159, 164, 227, 305
TIMER_CREATE, TIMER_SETTIME, CLOCK_NANOSLEEP, FUTEX = 222, 223, 230, 202
TIMERFD_CREATE, TIMERFD_SETTIME = 283, 286
ADJ_FREQUENCY, ADJ_SETOFFSET, ADJ_NANO, ADJ_TICK = 0x2, 0x100, 0x2000, 0x4000
libc = ctypes.CDLL(None, use_errno=True)


def syscall(number, *arguments):
    words = [ctypes.c_long(one) if isinstance(one, int) else one for one in arguments]
    result = libc.syscall(number, *words)
    return result if result >= 0 else -ctypes.get_errno()


def longs(*values):
    return (ctypes.c_long * len(values))(*values)


def timex(modes, seconds=0, fraction=0):
    return longs(modes, *[0] * 8, seconds, fraction, *[0] * 15)


def assert_near(found, expected):
    assert 0 <= round(found - expected, 5) < 0.01, (found, expected)


def python_sets_the_date():
    uptime = time.monotonic()
    time.clock_settime(time.CLOCK_REALTIME, 1_500_000_000.75)
    assert_near(time.time(), 1_500_000_000.75)
    time.sleep(0.5)
    assert_near(time.time_ns() / 1e9, 1_500_000_001.25)
    assert_near(time.monotonic(), uptime + 0.5)
    for clock, date in (time.CLOCK_MONOTONIC, 2e9), (time.CLOCK_REALTIME, -1), (time.CLOCK_REALTIME, 5):
        try:
            time.clock_settime(clock, date)
        except OSError as error:
            assert error.errno == errno.EINVAL
        else:
            raise AssertionError((clock, date))


def bad_arguments_set_nothing():
    before = time.time()
    for expected, *call in [
        (errno.EFAULT, CLOCK_SETTIME, 0, 0),
        (errno.EINVAL, CLOCK_SETTIME, 1, 0),
        (errno.EINVAL, CLOCK_SETTIME, 99, longs(10**9, 0)),
        (errno.EINVAL, CLOCK_SETTIME, 0, longs(10**9, 10**9)),
        (errno.EINVAL, CLOCK_SETTIME, 0, longs(10**9, -1)),
        (errno.EINVAL, CLOCK_SETTIME, 0, longs(2**63 - 1, 0)),
        (0, SETTIMEOFDAY, 0, 0),
        (errno.EFAULT, SETTIMEOFDAY, 8, 0),
        (errno.EINVAL, SETTIMEOFDAY, longs(10**9, 10**6), 0),
        (errno.EINVAL, SETTIMEOFDAY, 0, longs(1000)),
        (errno.EPERM, SETTIMEOFDAY, 0, longs(60)),
        (errno.EFAULT, ADJTIMEX, 0),
        (errno.EINVAL, ADJTIMEX, timex(ADJ_TICK)),
        (errno.EINVAL, ADJTIMEX, timex(ADJ_SETOFFSET, 0, -1)),
        (errno.EPERM, ADJTIMEX, timex(ADJ_FREQUENCY)),
        (errno.EOPNOTSUPP, CLOCK_ADJTIME, 1, timex(0)),
        (errno.EINVAL, CLOCK_ADJTIME, 99, timex(0)),
    ]:
        assert syscall(*call) == -expected, call
    assert_near(time.time(), before)


def other_syscalls_set_the_date():
    assert syscall(SETTIMEOFDAY, longs(100_000_000, 250_000), 0) == 0
    assert syscall(CLOCK_ADJTIME, 0, timex(ADJ_SETOFFSET | ADJ_NANO, -2, 500_000_000)) == 0
    state = timex(0)
    assert syscall(ADJTIMEX, state) == 0
    assert_near(state[9] + state[10] / 1e6, 99_999_998.75)
    if os.fork() == 0:
        os._exit(syscall(CLOCK_SETTIME, 0, longs(200_000_000, 0)))
    os.wait()
    assert_near(time.time(), 200_000_000)


def timerfd(flags, seconds):
    fd = syscall(TIMERFD_CREATE, 0, 0)
    assert syscall(TIMERFD_SETTIME, fd, flags, longs(0, 0, seconds, 0), 0) == 0
    return fd


def only_absolute_timers_follow_the_date(step):
    time.clock_settime(time.CLOCK_REALTIME, 300_000_000)
    start, date, ended = time.monotonic(), 300_000_010, {}
    timer = ctypes.c_int()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    assert syscall(TIMER_CREATE, 0, 0, ctypes.byref(timer)) == 0
    assert syscall(TIMER_SETTIME, timer.value, 1, longs(0, 0, date, 0), 0) == 0
    waits = {
        "absolute sleep": lambda: syscall(CLOCK_NANOSLEEP, 0, 1, longs(date, 0), 0),
        "absolute futex": lambda: syscall(FUTEX, longs(0), 9 | 128 | 256, 0, longs(date, 0), 0, -1),
        "absolute timerfd": lambda: struct.unpack("q", os.read(timerfd(1, date), 8)),
        "absolute timer": lambda: signal.sigwait([signal.SIGALRM]),
        "relative sleep": lambda: syscall(CLOCK_NANOSLEEP, 0, 0, longs(10, 0), 0),
        "relative timerfd": lambda: os.read(timerfd(0, 10), 8),
    }

    def wait(name):
        waits[name]()
        ended[name] = time.monotonic() - start

    threads = [threading.Thread(target=wait, args=(name,)) for name in waits]
    for thread in threads:
        thread.start()
    time.sleep(1)
    assert syscall(ADJTIMEX, timex(ADJ_SETOFFSET, step)) == 0
    for thread in threads:
        thread.join()
    expected = {name: max(1, 10 - step) if name.startswith("absolute") else 10 for name in waits}
    assert {name: round(seconds) for name, seconds in ended.items()} == expected, ended


python_sets_the_date()
if sys.argv[1] == "supervisor":
    bad_arguments_set_nothing()
    other_syscalls_set_the_date()
    for step in 4, -5, 1000:
        only_absolute_timers_follow_the_date(step)
    cancelled = timerfd(3, 2_000_000_000)
    assert syscall(ADJTIMEX, timex(ADJ_SETOFFSET, 1)) == 0
    assert select.select([cancelled], [], [], 0)[0]
print("all checks have passed", file=sys.stderr)
