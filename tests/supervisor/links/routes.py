"""routes.py DIRECTORY STEP: reaches files by many routes, and prints whether each leads where the direct path does.

It tries every STEP-th pair of a file and a route. The output is the same on every Linux.
"""

import errno
import os
import stat
import sys

os.mkdir(sys.argv[1])
HOME = os.path.realpath(sys.argv[1])
PID = str(os.getpid())
os.chdir(HOME)
# The type of the inherited stdout depends on who has started the program.
report = os.fdopen(os.dup(1), "w")
os.dup2(os.open("plain", os.O_CREAT | os.O_RDWR), 1)

TARGETS = [
    "/dev/urandom",
    "/etc/hosts",
    "/dev/stdout",
    "/dev/fd/1",
    "/dev/null",
    "/proc/version",
    "/proc/missing",
    "/proc/self/exe",
    "/proc/thread-self/comm",
    f"/proc/{PID}/cmdline",
    f"/proc/self/task/{PID}/fd/1",
    f"/proc/{PID}/root{HOME}/plain",
    "/proc/sys/kernel",
    "/sys/class/net/lo",
    "/sys/class/net/lo/../../net/lo/mtu",
    f"/sys/..{HOME}/plain",
]
links = []


def link(target):
    links.append(f"{HOME}/link{len(links)}")
    os.symlink(target, links[-1])
    return links[-1]


def chain(target, length):
    for _ in range(length):
        target = os.path.basename(link(target))
    return target


def opened(directory):
    return os.open(directory, os.O_RDONLY | os.O_DIRECTORY)


def entered(directory, name):
    os.chdir(directory)
    return name


# Each takes a path, its directory and its name. It returns another path, or a path and its directory fd.
ROUTES = {
    "last": lambda path, directory, name: link(path),
    "middle": lambda path, directory, name: f"{link(directory)}/{name}",
    "root": lambda path, directory, name: link("/") + path,
    "relative": lambda path, directory, name: link("../" * HOME.count("/") + path[1:]),
    "chain": lambda path, directory, name: chain(path, 10),
    "long chain": lambda path, directory, name: link("/proc/self/root" * 20 + path),
    "loop": lambda path, directory, name: link(f"/proc/self/cwd/link{len(links)}") + path,
    "slash": lambda path, directory, name: link(path) + "/",
    "up from virtual": lambda path, directory, name: link("/proc/sys") + "/../.." + path,
    "up from host": lambda path, directory, name: link("/usr") + "/.." + path,
    "up from missing": lambda path, directory, name: "/missing/.." + path,
    "up from file": lambda path, directory, name: link("/proc/version") + "/../.." + path,
    "cwd": lambda path, directory, name: entered(directory, name),
    "linked cwd": lambda path, directory, name: entered(link(directory), "./" + name),
    "dirfd": lambda path, directory, name: (name, opened(link(directory))),
    "link at dirfd": lambda path, directory, name: (chain(path, 1), opened(HOME)),
    "open directory": lambda path, directory, name: link(f"/dev/fd/{opened(directory)}/{name}"),
}


def attempt(call):
    try:
        return call()
    except OSError as error:
        return errno.errorcode[error.errno]


def kind(status):
    return stat.filemode(status.st_mode)[0]


def use(path, fd, flags, action):
    file = os.open(path, flags, dir_fd=fd)
    try:
        return action(file)
    finally:
        os.close(file)


def content(file):
    return None if kind(os.fstat(file)) == "c" else os.read(file, 100)


def observe(target, path, fd=None):
    calls = {
        "stat": lambda: os.path.samestat(os.stat(path, dir_fd=fd), os.stat(target)),
        "open": lambda: os.path.samestat(use(path, fd, os.O_RDONLY, os.fstat), os.stat(target)),
        "read": lambda: use(path, fd, os.O_RDONLY, content) == use(target, None, os.O_RDONLY, content),
        "access": lambda: os.access(path, os.R_OK, dir_fd=fd),
        "lstat": lambda: kind(os.lstat(path, dir_fd=fd)),
        "nofollow": lambda: kind(use(path, fd, os.O_NOFOLLOW, os.fstat)),
        "readlink": lambda: os.readlink(path, dir_fd=fd) in (target, attempt(lambda: os.readlink(target))),
        "open link": lambda: use(path, fd, os.O_PATH | os.O_NOFOLLOW, lambda file: bool(os.readlink("", dir_fd=file))),
    }
    if fd is None and os.path.exists(path):
        calls["realpath"] = lambda: os.path.realpath(path) == os.path.realpath(target)
    return [f"{name}={attempt(call)}" for name, call in calls.items()]


cases = [(target, route) for target in TARGETS for route in ROUTES]
for target, route in cases[:: int(sys.argv[2])]:
    way = ROUTES[route](target, *os.path.split(target))
    results = observe(target, *way) if isinstance(way, tuple) else observe(target, way)
    print(target.replace(HOME, "/HOME").replace(PID, "PID"), f"by {route}:", *results, file=report)
    os.chdir(HOME)

own = link(f"/proc/{PID}/cwd")
os.close(os.open(link(f"{own}/created"), os.O_CREAT))
os.rename(f"{own}/created", f"{own}/renamed")
os.unlink(link("/dev/stdout"))
print(sorted(name for name in os.listdir() if not name.startswith("link")), file=report)
report.close()
