"""Socket calls that block, signal or involve other files. The output must be the same natively and on a node."""

import ctypes
import errno
import fcntl
import os
import select
import signal
import socket
import struct
import tempfile
import threading
import time

DATA = bytes(range(251)) * 16_000


def outcome(call, *arguments):
    try:
        return call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def pair():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return socket.create_connection(listener.getsockname()), listener.accept()[0]


def soon(*steps):
    def run():
        for step in steps:
            time.sleep(0.02)
            step()

    thread = threading.Thread(target=run)
    thread.start()
    return thread


def read_all(end):
    return b"".join(iter(lambda: end.recv(1 << 16), b""))


def fill(end):
    while isinstance(outcome(end.send, DATA, socket.MSG_DONTWAIT), int):
        time.sleep(0.02)


def waitall_and_low_water():
    a, b = pair()
    soon(*[lambda: a.send(b"ab")] * 6, a.close)
    found = [b.recv(4, socket.MSG_WAITALL | socket.MSG_PEEK), b.recv(6, socket.MSG_WAITALL)]
    b.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 6)
    return found, b.recv(99), b.recv(99, socket.MSG_WAITALL)


def a_blocking_write_is_whole():
    a, b = pair()
    written = []
    soon(lambda: written.append(os.writev(a.fileno(), [DATA, b"", DATA, DATA])), a.close)
    return read_all(b) == DATA * 3, written


def timeouts():
    a, b = pair()
    for name in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:
        a.setsockopt(socket.SOL_SOCKET, name, struct.pack("ll", 0, 50_000))
    b.send(b"ab")
    return a.recv(4, socket.MSG_WAITALL), outcome(a.recv, 1), 0 < a.send(DATA * 9) < len(DATA) * 9


def splice(source, target, count):
    """Python 3.9 has no `os.splice`."""
    moved = ctypes.CDLL(None).splice(source, None, target, None, ctypes.c_long(count), 0)
    assert moved >= 0
    return moved


def sendfile_and_splice():
    (a, b), (c, d), (reader, writer) = pair(), pair(), os.pipe()

    def relay():
        while count := splice(b.fileno(), writer, 1 << 20):
            while count:
                count -= splice(reader, c.fileno(), count)
        c.close()

    with tempfile.TemporaryFile() as file:
        file.write(DATA)
        file.flush()
        sent = []
        soon(lambda: sent.append(os.sendfile(a.fileno(), file.fileno(), 7, 1 << 30)), a.close)
        soon(relay)
        return read_all(d) == DATA[7:], sent, file.tell(), outcome(os.sendfile, file.fileno(), d.fileno(), None, 1)


def a_reader_keeps_a_socket_that_is_closed_meanwhile(delay=0.02):
    a, b = pair()
    fd = b.detach()
    thread = soon(lambda: time.sleep(delay), lambda: os.close(fd), lambda: a.send(b"late"))
    found = outcome(os.read, fd, 9)
    thread.join()
    # On a busy machine the other thread may have been first.
    if found == "EBADF" and delay < 9:
        return a_reader_keeps_a_socket_that_is_closed_meanwhile(delay * 2)
    return found, a.recv(1)


def a_socket_lives_while_it_is_in_a_message():
    (a, b), (left, right) = pair(), socket.socketpair()
    socket.send_fds(left, [b"x"], [b.fileno()])
    b.close()
    a.send(b"kept")
    with socket.socket(fileno=socket.recv_fds(right, 1, 1)[1][0]) as received:
        found = received.recv(9), received.getpeername() == a.getsockname()
    return found, a.recv(1)


def epoll_mixes_sockets_with_other_files():
    (a, b), (reader, writer), inner, outer = pair(), os.pipe(), select.epoll(), select.epoll()
    names = {b.fileno(): "socket", reader: "pipe", inner.fileno(): "inner"}
    outer.register(inner, select.EPOLLIN)
    for member in b, reader:
        inner.register(member, select.EPOLLIN)
    soon(lambda: a.send(b"x"))
    found = [outer.poll(60), select.select([inner], [], [], 60)[0] == [inner]]
    os.write(writer, b"x")
    # With room for one event, the two files take turns.
    turns = sorted(names[fd] for _ in range(4) for fd, _ in inner.poll(60, 1))
    if os.fork() == 0:
        inner.unregister(b)
        os._exit(0)
    os.wait()
    return [names[fd] for fd, _ in found[0] + outer.poll(60) + inner.poll(60)], found[1], turns


def closed_epoll_instances_are_forgotten():
    (a, b), kept = pair(), select.epoll()
    kept.register(b, select.EPOLLIN)
    for _ in range(300):
        with select.epoll() as instance:
            instance.register(b, select.EPOLLIN)
    a.send(b"x")
    return len(kept.poll(60))


def signals():
    (a, b), wanted = pair(), [signal.SIGURG, signal.SIGIO, signal.SIGPIPE]
    signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    fcntl.fcntl(b, fcntl.F_SETOWN, os.getpid())
    a.send(b"!", socket.MSG_OOB)
    found = [signal.sigtimedwait(wanted, 60)]
    fcntl.fcntl(b, fcntl.F_SETFL, os.O_ASYNC)
    a.send(b"x")
    found.append(signal.sigtimedwait(wanted, 60))
    fcntl.fcntl(b, fcntl.F_SETFL, 0)
    a.shutdown(socket.SHUT_WR)
    return outcome(a.send, b"x"), [info.si_signo for info in [*found, signal.sigtimedwait([signal.SIGPIPE], 60)]]


def a_lingering_close_waits_for_the_reader():
    (a, b), order = pair(), []
    fill(a)
    a.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 60))
    thread = soon(lambda: order.append("read"), lambda: read_all(b))
    a.close()
    order.append("closed")
    thread.join()
    return order


def datagrams_can_be_assembled_and_marked():
    receiver, sender = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    receiver.bind(("127.0.0.1", 0))
    receiver.setsockopt(socket.SOL_IP, 13, 1)  # IP_RECVTOS
    source = (socket.SOL_IP, 8, struct.pack("i4s4x", 0, socket.inet_aton("127.0.0.9")))  # IP_PKTINFO
    mark = (socket.SOL_IP, socket.IP_TOS, struct.pack("i", 32))
    sender.sendmsg([b"ab"], [source, mark], socket.MSG_MORE, receiver.getsockname())
    sender.send(b"cd")
    data, control, _, (address, _) = receiver.recvmsg(9, 99)
    return data, control, address


for case in (
    signals,
    waitall_and_low_water,
    a_blocking_write_is_whole,
    timeouts,
    sendfile_and_splice,
    a_reader_keeps_a_socket_that_is_closed_meanwhile,
    a_socket_lives_while_it_is_in_a_message,
    epoll_mixes_sockets_with_other_files,
    closed_epoll_instances_are_forgotten,
    a_lingering_close_waits_for_the_reader,
    datagrams_can_be_assembled_and_marked,
):
    print(case.__name__, case(), flush=True)
