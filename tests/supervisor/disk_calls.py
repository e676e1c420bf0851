"""Changes files in every way that Linux offers. The first argument names a function, and the second a directory."""

import ctypes
import errno
import mmap
import os
import signal
import struct
import sys
import threading
import time
from pathlib import Path

# Depending on its version and its build, `os` lacks the newer syscalls.
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
long = ctypes.c_long
RWF_HIPRI, RWF_DSYNC, RWF_APPEND = 1, 2, 16
AIO_READ, AIO_WRITE, AIO_SYNC = 0, 1, 2
IO_SETUP, IO_SUBMIT, IO_GETEVENTS = {"x86_64": (206, 209, 208), "aarch64": (0, 2, 4)}[os.uname().machine]


def check(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), "")


def with_flags(function, fd, content, flags):
    data = ctypes.create_string_buffer(content)
    check(function(fd, (long * 2)(ctypes.addressof(data), len(content)), 1, long(0), flags))


def aio(fd, opcode, flags=0, eventfd=0):
    context, data, event = long(), ctypes.create_string_buffer(b"new"), (long * 4)()
    count = 0 if opcode == AIO_SYNC else 3
    block = struct.pack("QIIHhiQQqQII", 0, 0, flags, opcode, 0, fd, ctypes.addressof(data), count, 0, 0, eventfd > 0, eventfd)
    request = ctypes.create_string_buffer(block)
    check(libc.syscall(IO_SETUP, 1, ctypes.byref(context)))
    check(libc.syscall(IO_SUBMIT, context, long(1), ctypes.byref(long(ctypes.addressof(request)))))
    check(libc.syscall(IO_GETEVENTS, context, long(1), long(1), event, None))
    if event[2] < 0:
        raise OSError(-event[2], "")


def source():
    fd = libc.memfd_create(b"source", 0)
    os.pwrite(fd, b"new", 0)
    return fd


def splice(fd):
    read, write = os.pipe()
    os.write(write, b"new")
    check(libc.splice(read, None, fd, None, long(1 << 20), 0))


def store(fd):
    memory = mmap.mmap(fd, 0)
    memory[:3] = b"new"
    return memory


def store_after_mprotect(fd):
    address = ctypes.c_void_p(libc.mmap(None, long(3), mmap.PROT_READ, mmap.MAP_SHARED, fd, long(0)))
    check(libc.mprotect(address, long(3), mmap.PROT_READ | mmap.PROT_WRITE))
    ctypes.memmove(address, b"new", 3)


def store_in_child(fd):
    memory = mmap.mmap(fd, 0)
    if os.fork() == 0:
        memory[:3] = b"new"
        os._exit(0)
    os.wait()


def msync_without_a_name(fd):
    name = os.readlink(f"/proc/self/fd/{fd}")
    os.link(name, "other")
    memory = store(os.open("other", os.O_RDWR))
    os.unlink("other")
    memory.flush()


def reopened(fd, flags):
    return os.open(f"/proc/self/fd/{fd}", os.O_WRONLY | flags)


WRITES = {
    "write": lambda fd: os.write(fd, b"new"),
    "writev": lambda fd: os.writev(fd, [b"n", b"ew"]),
    "pwrite": lambda fd: os.pwrite(fd, b"new", 2),
    "pwritev": lambda fd: os.pwritev(fd, [b"new"], 5),
    "rwf-append": lambda fd: with_flags(libc.pwritev2, fd, b"new", RWF_APPEND),
    "o-append": lambda fd: os.pwrite(reopened(fd, os.O_APPEND), b"new", 0),
    "o-direct": lambda fd: os.write(reopened(fd, os.O_DIRECT), b"new"),
    "o-trunc": lambda fd: os.write(reopened(fd, os.O_TRUNC), b"n"),
    "dup": lambda fd: os.write(os.dup(fd), b"new"),
    "sendfile": lambda fd: os.sendfile(fd, source(), 0, 1 << 30),
    "copy-file-range": lambda fd: check(libc.copy_file_range(fd, (long * 1)(0), fd, (long * 1)(3), long(1 << 30), 0)),
    "splice": splice,
    "aio": lambda fd: aio(fd, AIO_WRITE),
    "mmap": store,
    "mprotect": store_after_mprotect,
    "mmap-in-child": store_in_child,
    "ftruncate": lambda fd: os.ftruncate(fd, 1),
    "fallocate": lambda fd: os.posix_fallocate(fd, 0, 5),
    "punch-hole": lambda fd: check(libc.fallocate(fd, 3, long(1), long(1))),
}

SYNCS = {
    "fsync": lambda fd: (os.write(fd, b"new"), os.fsync(fd)),
    "fdatasync": lambda fd: (os.write(fd, b"new"), os.fdatasync(fd)),
    "another-fd": lambda fd: (os.write(fd, b"new"), os.fsync(os.open(f"/proc/self/fd/{fd}", os.O_RDONLY))),
    "o-sync": lambda fd: os.write(reopened(fd, os.O_SYNC), b"new"),
    "o-dsync": lambda fd: os.sendfile(reopened(fd, os.O_DSYNC), source(), 0, 3),
    "rwf-dsync": lambda fd: with_flags(libc.pwritev2, fd, b"new", RWF_DSYNC),
    "aio-dsync": lambda fd: aio(fd, AIO_WRITE, RWF_DSYNC),
    "aio-fsync": lambda fd: (aio(fd, AIO_WRITE), aio(fd, AIO_SYNC)),
    "msync": lambda fd: store(fd).flush(),
    "msync-without-a-name": msync_without_a_name,
    "mmap-fsync": lambda fd: (store(fd), os.fsync(fd)),
    "sync-file-range": lambda fd: (os.write(fd, b"new"), check(libc.sync_file_range(fd, long(0), long(0), 7))),
}


def old_files(names):
    fds = {name: os.open(name, os.O_RDWR | os.O_CREAT) for name in names}
    for fd in fds.values():
        os.pwrite(fd, b"old", 0)
    check(libc.syncfs(os.open(".", os.O_RDONLY)))
    return fds


def write_all(then=lambda fd: None):
    for name, fd in old_files(WRITES).items():
        WRITES[name](fd)
        then(fd)


def write_and_sync_all():
    write_all(os.fsync)


def sync_all():
    for name, fd in old_files(SYNCS).items():
        SYNCS[name](fd)


def change_names():
    os.makedirs("empty")
    os.makedirs("full/below")
    old_files(["a", "b", "c", "d", "e", "full/below/f"])
    os.rename("a", "b")
    os.link("c", "c2")
    os.unlink("c")
    os.symlink("d", "link")
    os.mkfifo("fifo")
    check(libc.renameat2(-100, b"e", -100, b"full", 2))
    os.unlink("below/f", dir_fd=os.open("e", os.O_RDONLY))
    os.rmdir("empty/")
    fd = os.open(".", os.O_TMPFILE | os.O_WRONLY)
    os.write(fd, b"new")
    os.link(f"/proc/self/fd/{fd}", "named", src_dir_fd=fd, follow_symlinks=True)


def dump():
    for directory, directories, files in os.walk("."):
        for path in sorted(os.path.join(directory, name)[2:] for name in directories + files):
            print(path, *([Path(path).read_bytes()] if os.path.isfile(path) else []))


def attempt_all():
    earlier = os.open("a", os.O_RDONLY)
    calls = {
        "read": lambda fd: os.read(fd, 1),
        "pread": lambda fd: os.pread(fd, 1, 0),
        "preadv2": lambda fd: with_flags(libc.preadv2, fd, b"?", RWF_HIPRI),
        "aio-read": lambda fd: aio(fd, AIO_READ),
        "copy": lambda fd: os.sendfile(source(), fd, 0, 1),
        "overwrite": lambda fd: os.pwrite(fd, b"new", 0),
        # A full disk still stores what fits into the last page.
        "append": lambda fd: [os.write(reopened(fd, os.O_APPEND), bytes(4096)) for _ in range(2)],
        "fsync": os.fsync,
        "fsync-again": os.fsync,
        "fsync-of-earlier-fd": lambda fd: os.fsync(earlier),
        "o-sync": lambda fd: os.write(reopened(fd, os.O_SYNC), b"new"),
        "aio-write": lambda fd: aio(fd, AIO_WRITE),
        "aio-fsync": lambda fd: aio(fd, AIO_SYNC),
        "fallocate": lambda fd: check(libc.fallocate(fd, 0, long(0), long(os.fstat(fd).st_size + 4096))),
        "mkdir": lambda fd: (os.mkdir("new"), os.rmdir("new")),
        "elsewhere": lambda fd: os.fsync(source()),
    }
    failed = []
    for name, call in calls.items():
        try:
            call(os.open("a", os.O_RDWR))
        except OSError as error:
            failed.append(f"{name}:{errno.errorcode[error.errno]}")
    print("has space" if os.statvfs(".").f_bavail else "no space", *failed)


def sync_slowly():
    """A second thread writes during the sync, and a third has to wait for the disk."""
    start, fds = time.monotonic(), old_files(["a", "b"])
    signal.signal(signal.SIGALRM, lambda *_: None)

    def report(what, call):
        call()
        print(f"{time.monotonic() - start:.1f} {what}", flush=True)

    os.write(fds["a"], b"1")
    threading.Timer(0.2, report, ["wrote", lambda: os.write(fds["a"], b"2")]).start()
    threading.Timer(0.4, report, ["synced b", lambda: os.write(reopened(fds["b"], os.O_DSYNC), b"3")]).start()
    signal.setitimer(signal.ITIMER_REAL, 0.5)
    report("synced a", lambda: check(libc.fsync(fds["a"])))
    done = libc.eventfd(0, 0)
    threading.Thread(target=report, args=["completed", lambda: os.read(done, 8)]).start()
    aio(fds["b"], AIO_SYNC, eventfd=done)


def overwrite_sectors():
    fd = old_files(["a"])["a"]
    os.pwrite(fd, b"o" * 8192, 0)
    os.fsync(fd)
    os.pwrite(fd, b"n" * 8192, 0)


def show_sectors():
    content = Path("a").read_text()
    print("".join("".join(sorted(set(content[at : at + 512]))) for at in range(0, len(content), 512)))


os.chdir(sys.argv[2])
globals()[sys.argv[1]]()
