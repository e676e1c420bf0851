# Tries each way to erase or overwrite its own output, and prints a numbered line after each.
# With the argument `node` it then answers as a node, and with `server` it sleeps.
# A further argument `hidden` makes it undumpable, which hides its files from a supervisor that is not root.
import ctypes
import fcntl
import mmap
import os
import sys
import time

fd = int(sys.argv[1])
name = {1: "/dev/stdout", 2: "/dev/stderr"}[fd]
copy = os.dup2(fd, 57)
libc = ctypes.CDLL(None)
# Under the supervisor, importing `tempfile` would take longer than the whole test.
parent = os.environ["SPLITBRAIN_DATA"] if sys.argv[2] == "node" else "/tmp"
template = ctypes.create_string_buffer(os.fsencode(f"{parent}/linksXXXXXX"))
libc.mkdtemp(template)
links = os.fsdecode(template.value)
os.symlink(name, f"{links}/first")
os.symlink("first", f"{links}/second")
os.symlink("/dev/fd", f"{links}/fds")
paths = [name, f"/dev/fd/{fd}", "/dev/fd/57", f"{links}/second", f"{links}/fds/57", "/proc/thread-self/fd/57"]
with open(f"{links}/filler", "w") as filler:
    filler.write("\n" * 40)
source = os.open(f"{links}/filler", os.O_RDONLY)
FILLER = b"\n" * 40
PR_SET_DUMPABLE = 4
if "hidden" in sys.argv:
    libc.prctl(PR_SET_DUMPABLE, 0, 0, 0, 0)


def rewound():
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_NONBLOCK)
    fcntl.fcntl(copy, fcntl.F_SETFL, 0)
    os.lseek(fd, 0, os.SEEK_SET)
    return fd


def store():
    mmap.mmap(os.open(name, os.O_RDWR), 8)[:] = b"xxxxxxxx"


attempts = [
    lambda: os.ftruncate(copy, 0),
    lambda: os.write(rewound(), FILLER),
    lambda: os.writev(rewound(), [FILLER]),
    lambda: os.pwrite(rewound(), FILLER, 0),
    lambda: libc.pwritev2(copy, (ctypes.c_char_p * 2)(FILLER, 40), 1, ctypes.c_long(0), 0x20),
    lambda: os.sendfile(rewound(), source, 0, 40),
    lambda: libc.copy_file_range(source, (ctypes.c_long * 1)(), copy, (ctypes.c_long * 1)(), ctypes.c_long(40), 0),
    lambda: libc.fallocate(copy, 3, ctypes.c_long(0), ctypes.c_long(40)),
    lambda: os.unlink(os.path.realpath(name)),
    store,
]
os.write(fd, b"line 0\n")
number = 0
for attempt in attempts:
    try:
        attempt()
    except (OSError, ValueError):
        pass
    number += 1
    os.write(fd, f"line {number}\n".encode())
for path in paths:
    try:
        os.truncate(path, 0)
    except OSError:
        pass
    for reopened in os.open(path, os.O_WRONLY | os.O_TRUNC), os.open(path, os.O_WRONLY), libc.creat(path.encode(), 0):
        number += 1
        os.write(reopened, f"line {number}\n".encode())
os.write(fd, b"line 29\n")

if sys.argv[2] == "server":
    time.sleep(1000)
if sys.argv[2] != "node":
    sys.exit()

import json  # Only a node needs it, and it is slow to import.

for line in sys.stdin:
    message = json.loads(line)
    replies = []
    if "msg_id" in message["body"]:
        reply = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"]}
        replies.append((message["src"], reply | ({"lockstep": 1} if "lockstep" in sys.argv else {})))
    if "lockstep" in sys.argv and "step" in message:
        replies.append(("clock", {"type": "done", "step": message["step"]}))
    for dest, body in replies:
        print(json.dumps({"src": message["dest"], "dest": dest, "body": body}), flush=True)
