"""Makes random syscalls on paths that lead into and out of a node's mounts, and prints every result."""

import errno
import os
import random
import socket
import stat
import sys

rng = random.Random(int(sys.argv[1]))
DATA = os.environ["SPLITBRAIN_DATA"]
OWN = ["/tmp", "/dev/shm", "/run", DATA, os.environ["HOME"]]
ROOTS = OWN + ["/var/run", "/usr/../tmp", "/proc/self/cwd", "/proc/self/root/tmp", "/etc/../run", ".", ".", "."]
NAMES = ["splitbrain-a", "splitbrain-b", "splitbrain-c"]
directory_fd = os.open("/tmp", os.O_RDONLY)


def draw_path():
    parts = [rng.choice(NAMES * 4 + ["..", ".", ""]) for _ in range(rng.choice([0, 1, 1, 1, 1, 2, 2, 3]))]
    return "/".join([rng.choice(ROOTS), *parts])


def is_own(path):
    return any((os.path.realpath(path) + "/").startswith(own + "/") for own in OWN)


def draw_entry():
    """Returns a path at which a change cannot reach the host."""
    while True:
        path = draw_path()
        parent, name = os.path.split(path.rstrip("/"))
        if name in NAMES and is_own(path) and is_own(parent):
            return path


def status(file):
    return stat.filemode(file.st_mode), file.st_dev, file.st_ino, file.st_uid, file.st_size, file.st_mtime_ns


def enter(path):
    if is_own(path):
        os.chdir(path)
    return os.getcwd(), os.readlink("/proc/self/cwd")


def keep_open(path):
    os.dup2(os.open(path, os.O_RDONLY | os.O_DIRECTORY), directory_fd)
    return os.readlink(f"/proc/self/fd/{directory_fd}")


def append(path):
    with open(path, "a") as file:
        return file.write("x"), status(os.fstat(file.fileno()))


def remove_directory(path):
    if os.path.realpath(path) != os.getcwd():
        os.rmdir(path)


def bind(path):
    with socket.socket(socket.AF_UNIX) as server, socket.socket(socket.AF_UNIX) as client:
        server.bind(path)
        server.listen()
        client.connect(path)
        os.unlink(path)
        return server.getsockname(), client.getpeername()


CALLS = {
    "stat": (lambda path: status(os.stat(path)), draw_path),
    "lstat": (lambda path: status(os.lstat(path)), draw_entry),
    "fstatat": (lambda path: status(os.stat(path, dir_fd=directory_fd)), draw_path),
    "statfs": (lambda path: os.statvfs(path).f_blocks, draw_path),
    "access": (lambda path: os.access(path, os.W_OK), draw_path),
    "list": (lambda path: [(it.name, it.inode()) for it in os.scandir(path) if it.name in NAMES], draw_path),
    "readlink": (os.readlink, draw_path),
    "chdir": (enter, draw_path),
    "opendir": (keep_open, draw_path),
    "mkdir": (os.mkdir, draw_entry),
    "append": (append, draw_entry),
    "bind": (bind, draw_entry),
    "utime": (os.utime, draw_entry),
    "unlink": (os.unlink, draw_entry),
    "rmdir": (remove_directory, draw_entry),
    "symlink": (os.symlink, lambda: draw_path().replace("/proc/self/", "./"), draw_entry),
    "link": (os.link, draw_entry, draw_entry),
    "rename": (os.rename, draw_entry, draw_entry),
}

os.chdir(DATA)
for _ in range(int(sys.argv[2])):
    name = rng.choice([*CALLS, "mkdir", "unlink"])
    call, *draws = CALLS[name]
    if os.stat(".").st_nlink == 0:
        os.chdir(DATA)
    paths = [draw() for draw in draws]
    try:
        result = call(*paths)
    except OSError as error:
        result = errno.errorcode[error.errno]
    print(name, *paths, "=", result)
