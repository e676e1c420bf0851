"""Applies random file operations to a tree, and prints the result of each.

Usage: operations.py create|apply|describe TREE SEED COUNT
"""

import errno
import fcntl
import mmap
import os
import random
import re
import stat
import sys

NAMES = ["a", "b", "c", "d"]
MAX_OPEN_DIRECTORIES = 3

mode, tree, seed, count = sys.argv[1], os.path.abspath(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4])
rng = random.Random(seed)
directories = []


def create(directory, depth):
    os.mkdir(directory)
    for name in NAMES:
        path = os.path.join(directory, name)
        kind = rng.choice("dddff-" if depth == 0 else "ddffl-" if depth < 3 else "ffl-")
        if kind == "d":
            create(path, depth + 1)
        elif kind == "f":
            with open(path, "w") as file:
                file.write(f"original {rng.random()}")
        elif kind == "l":
            os.symlink(link_target(), path)


def link_target():
    """Returns a relative path. The tree is so deep in its project that no chain of these leaves that."""
    return rng.choice(["", "", "../"]) + "/".join(rng.choices(NAMES, k=rng.randint(1, 2)))


def place():
    """Returns a path, and the directory fd in which it begins."""
    names = rng.choices(NAMES, k=rng.choice([1, 1, 2, 2, 3]))
    path = "/".join(names) + rng.choice([""] * 12 + ["/", "/.", "/../a"])
    start = rng.randrange(3)
    if start == 0:
        return os.path.join(tree, path), None
    return path, rng.choice(directories) if start == 1 and directories else None


def with_file(flags, action):
    path, start = place()
    fd = os.open(path, flags, 0o644, dir_fd=start)
    try:
        return action(fd)
    finally:
        os.close(fd)


def at(function, *arguments, **options):
    path, start = place()
    return function(path, *arguments, dir_fd=start, **options)


def between(function, **options):
    (old, old_start), (new, new_start) = place(), place()
    try:
        return function(old, new, src_dir_fd=old_start, dst_dir_fd=new_start, **options)
    except OSError as error:
        # If both paths are bad, the node may report the other one.
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EEXIST, errno.EBUSY):
            return "bad path"
        raise


def keep_directory():
    directories.append(at(os.open, os.O_RDONLY | os.O_DIRECTORY))
    if len(directories) > MAX_OPEN_DIRECTORIES:
        os.close(directories.pop(0))


def store_through_mapping(fd):
    if os.fstat(fd).st_size > 0:
        with mmap.mmap(fd, 0) as memory:
            memory[0:1] = b"M"


def write_through_proc(fd):
    with open(f"/proc/self/fd/{fd}", "a") as file:
        file.write("proc")


def change_mode_of_open(fd):
    before = os.fstat(fd).st_ino
    os.fchmod(fd, rng.choice([0o700, 0o755]))
    return summary(os.fstat(fd)), os.fstat(fd).st_ino == before


def summary(status):
    return stat.filemode(status.st_mode), (status.st_size, status.st_nlink) if stat.S_ISREG(status.st_mode) else None


def symlink():
    path, start = place()
    os.symlink(link_target(), path, dir_fd=start)


OPERATIONS = {
    "read": lambda: with_file(os.O_RDONLY, lambda fd: os.read(fd, 100)),
    "write": lambda: with_file(os.O_WRONLY | os.O_CREAT, lambda fd: os.write(fd, b"w")),
    "append": lambda: with_file(os.O_WRONLY | os.O_APPEND, lambda fd: os.write(fd, b"appended")),
    "overwrite": lambda: with_file(os.O_WRONLY | os.O_CREAT | os.O_TRUNC, lambda fd: os.write(fd, b"new")),
    "create": lambda: with_file(os.O_RDWR | os.O_CREAT | os.O_EXCL, lambda fd: os.write(fd, b"created")),
    "mmap": lambda: with_file(os.O_RDWR, store_through_mapping),
    "proc": lambda: with_file(os.O_RDONLY, write_through_proc),
    "fchmod": lambda: with_file(os.O_RDONLY, change_mode_of_open),
    "futimens": lambda: with_file(os.O_RDONLY, lambda fd: os.utime(fd, (5, 5))),
    "flock": lambda: with_file(os.O_RDONLY, lambda fd: fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)),
    "list": lambda: with_file(os.O_RDONLY | os.O_DIRECTORY, lambda fd: sorted(os.listdir(fd))),
    "list kept": lambda: [sorted(os.listdir(fd)) for fd in directories],
    "truncate": lambda: os.truncate(place()[0], rng.randrange(20)),
    "chmod": lambda: at(os.chmod, rng.choice([0o700, 0o750])),
    "utime": lambda: at(os.utime, (7, 7), follow_symlinks=False),
    "mkdir": lambda: at(os.mkdir),
    "rmdir": lambda: at(os.rmdir),
    "unlink": lambda: at(os.unlink),
    "rename": lambda: between(os.rename),
    "rename again": lambda: between(os.rename),
    "link": lambda: between(os.link, follow_symlinks=False),
    "symlink": symlink,
    "readlink": lambda: at(os.readlink),
    "stat": lambda: summary(at(os.stat)),
    "lstat": lambda: summary(at(os.stat, follow_symlinks=False)),
    "keep": keep_directory,
    "chdir": lambda: os.chdir(rng.choice([tree, place()[0]])),
    "getcwd": lambda: os.path.relpath(os.getcwd(), os.path.realpath(tree)),
}


def describe(directory):
    for entry in sorted(os.scandir(directory), key=lambda entry: entry.name):
        print(os.path.relpath(entry.path, tree), summary(entry.stat(follow_symlinks=False)))
        if entry.is_symlink():
            print(os.readlink(entry.path))
        elif entry.is_dir():
            describe(entry.path)
        else:
            with open(entry.path, "rb") as file:
                print(file.read())


os.umask(0o022)
if mode == "create":
    create(tree, 0)
elif mode == "describe":
    describe(tree)
else:
    os.chdir(tree)
    for number in range(count):
        name = rng.choice(list(OPERATIONS))
        try:
            print(number, name, OPERATIONS[name]())
        except OSError as error:
            # The number of a descriptor depends on those that the process has inherited.
            path = error.filename and re.sub(r"/fd/\d+", "/fd/N", str(error.filename).replace(tree, "TREE"))
            print(number, name, errno.errorcode[error.errno], path)
