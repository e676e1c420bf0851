"""Uses what a node has from its namespaces, and fds that the supervisor must duplicate. Prints every result.

The argument is the number of rounds of a busy process.
"""

import ctypes
import errno
import os
import resource
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

libc = ctypes.CDLL(None, use_errno=True)
DATA = os.environ["SPLITBRAIN_DATA"]


def attempt(call, *args):
    try:
        return call(*args)
    except OSError as error:
        return errno.errorcode[error.errno]


def c_call(name, *args):
    result = getattr(libc, name)(*args)
    return errno.errorcode[ctypes.get_errno()] if result == -1 else result


def script(path, text):
    Path(path).write_text(text)
    os.chmod(path, 0o755)
    return path


def programs():
    shutil.copy("/bin/sh", "/run/shell")
    os.symlink("/run/shell", "/run/alias")
    report = 'echo "$0" $#; cat /proc/$$/comm; readlink /proc/$$/exe; head -c 99 /proc/$$/cmdline\n'
    inner = script(f"{DATA}/inner", "#!/run/alias -e\n" + report)
    outer = script("/dev/shm/outer", f"#! {inner} one word\n")
    yield [subprocess.check_output(words) for words in (["/run/alias", "-c", report], [outer], [inner] + ["a"] * 2000)]
    for text in ("#!/run/missing\n", "#!/run/bad\n", "no interpreter\n", "#!/tmp\n"):
        yield attempt(subprocess.call, [script("/run/bad", text)])
    yield [line for line in subprocess.getoutput("LD_SHOW_AUXV=1 /run/alias -c :").split("\n") if "AT_E" in line][1:]


def user():
    uid = os.getuid()
    yield os.getresuid(), os.getresgid(), os.getgroups()
    for new in (uid, 7):
        yield [attempt(call, new) for call in (os.setuid, os.setgid, os.seteuid, os.setegid)]
        yield attempt(os.chown, DATA, new, new), attempt(os.setgroups, [new])
    left, right = socket.socketpair()
    right.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    left.sendmsg([b"x"], [(socket.SOL_SOCKET, socket.SCM_CREDENTIALS, struct.pack("3i", os.getpid(), uid, uid))])
    yield left.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12), right.recvmsg(1, 99)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    os.kill(os.getpid(), signal.SIGUSR1)
    yield signal.sigwaitinfo([signal.SIGUSR1]).si_uid, os.stat("/proc/self/.").st_uid
    yield [line for line in Path("/proc/self/status").read_text().split("\n") if line.startswith(("Uid", "Gid", "Cap"))]


def unix_sockets():
    for directory in ("/run/short", "/run/" + "long" * 24, "/run/" + "wide" * 24):
        os.mkdir(directory)
        left, right = (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in "lr")
        left.bind(directory + "/l")
        right.bind(directory + "/r")
        left.sendto(b"to", right.getsockname())
        right.sendmsg([b"msg"], [], 0, left.getsockname())
        yield right.recvfrom(9), left.recvmsg(9), os.listdir("/proc/self/fd"), Path("/proc/net/unix").read_text()


def ipc():
    create, exclusive, key = 0o1600, 0o3600, 0x5B17
    for name, size in (("shmget", [4096]), ("semget", [1]), ("msgget", [])):
        calls = ((key, 0), (key, exclusive), (key, exclusive), (key, create), (0, 0o600), (0, 0o600))
        yield [c_call(name, wanted, *size, flags) for wanted, flags in calls]
    status = ctypes.create_string_buffer(200)
    yield c_call("shmctl", 0, 2, status), status.raw[:24], Path("/proc/sysvipc/sem").read_text()
    yield [c_call("mq_open", b"/queue", os.O_CREAT | os.O_EXCL, 0o600, None) for _ in "12"], c_call("mq_unlink", b"/no")
    libc.shmat(0, None, 0)
    yield [line.split()[4:] for line in Path("/proc/self/maps").read_text().split("\n") if "SYSV" in line]


def directories():
    yield [attempt(os.rmdir, path) for path in ("/run/splitbrain/home", "/run/splitbrain/project")]
    watch = libc.inotify_init()
    yield c_call("inotify_add_watch", watch, b"/tmp", 0x100), os.listdir("/tmp"), os.listdir("/dev/shm")
    Path(f"/tmp/splitbrain-start-{len(os.listdir('/tmp'))}").touch()
    yield os.read(watch, 99), [os.lstat(entry).st_dev for entry in Path("/tmp").iterdir()]
    unnamed = os.open("/run", os.O_TMPFILE | os.O_WRONLY)
    yield os.fstat(unnamed).st_dev, c_call("linkat", -100, b"/proc/self/fd/%d" % unnamed, -100, b"/run/linked", 0x400)
    yield os.listdir("/run"), os.listdir(DATA + "/.."), os.getcwd()
    os.mkdir("/run/removed")
    os.chdir("/run/removed")
    os.rmdir("/run/removed")
    yield attempt(os.getcwd), os.listdir("../../dev/shm")
    os.chdir("/run")


def order_of_processes():
    reader, writer = os.pipe()
    signal.signal(signal.SIGALRM, lambda *_: os.write(writer, b"!"))
    busy_rounds = int(sys.argv[1])
    for name, rounds in ((b"a", busy_rounds), (b"b", min(busy_rounds, 15))):
        if os.fork() == 0:
            signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
            for count in range(rounds):
                os.stat("/run/.")
                os.access(f"/run/missing{count}", os.R_OK)
                os.getuid(), os.getcwd(), os.listdir(DATA), socket.socket().close()
                os.write(writer, name)
                for _ in range(60):
                    os.getpid()
                if count > rounds - 10:
                    time.sleep(0.001)
            os._exit(0)
    yield os.wait(), os.wait(), os.read(reader, 9999)


def last_fd():
    resource.setrlimit(resource.RLIMIT_NOFILE, (20, 20))
    sockets = [attempt(socket.create_server, ("127.0.0.1", 7000 + number)) for number in range(20)]
    yield [it if isinstance(it, str) else (it.fileno(), it.getsockname()[1]) for it in sockets]


def undumpable():
    yield c_call("prctl", 4, 0), os.chdir("/"), os.access("run/shell", os.X_OK)


for part in (programs, user, unix_sockets, ipc, directories, order_of_processes, last_fd, undumpable):
    for result in part():
        print(part.__name__, result)
