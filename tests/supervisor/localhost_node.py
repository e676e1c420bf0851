"""Programs for `network=localhost`. The first argument names a function, and the others are its arguments."""

import errno
import os
import socket
import sys
import threading
import time

START = time.monotonic()


def say(*words):
    print(f"{time.monotonic() - START:.1f}", *words)


def attempt(action):
    try:
        return action()
    except OSError as error:
        return errno.errorcode.get(error.errno, "timeout")


def listener(port, host="localhost"):
    """Without SO_REUSEADDR."""
    server = socket.socket()
    server.bind((host, int(port)))
    server.listen()
    return server


def echo(base, number, host="localhost"):
    """Echoes over TCP and UDP. The line `exit` ends the process, and after `stall` it reads no more."""

    def serve(connection):
        while (data := attempt(lambda: connection.recv(1 << 20))) and isinstance(data, bytes):
            if data == b"exit":
                os._exit(0)
            connection.sendall(bytes(400_000) if data == b"flood" else data)
            if data == b"stall":
                time.sleep(1000)

    def reflect():
        while True:
            datagrams.sendto(*datagrams.recvfrom(99))

    port = int(base) + int(number)
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind((host, port))
    threading.Thread(target=reflect).start()
    server = listener(port, host)
    while True:
        threading.Thread(target=serve, args=[server.accept()[0]]).start()


def ask(port):
    def exchange(kind):
        with socket.socket(type=kind) as client:
            client.settimeout(2)
            client.connect(("localhost", int(port)))
            client.send(b"ok")
            return client.recv(9).decode()

    for name, kind in [("tcp", socket.SOCK_STREAM), ("udp", socket.SOCK_DGRAM)]:
        say(name, attempt(lambda kind=kind: exchange(kind)))


def watch(port, *steps):
    """Connects, and says how each step ends: a number of seconds, `read` until the end, or a text to send."""
    client = socket.create_connection(("localhost", int(port)))
    for step in steps:
        if step.isdigit():
            time.sleep(int(step))
        elif step == "read":
            say("read", attempt(lambda: sum(map(len, iter(lambda: client.recv(1 << 20), b"")))))
        else:
            say(step, attempt(lambda step=step: client.send(step.encode())))


def names():
    probe = socket.socket(type=socket.SOCK_DGRAM)
    print(socket.gethostname(), socket.getfqdn(), socket.gethostbyname(socket.gethostname()))
    print(socket.gethostbyname("s2"), socket.gethostbyname("db"))
    print(socket.getaddrinfo("localhost", 80, socket.AF_INET6)[0][4][0])
    # The simulated name server is not on the machine.
    elsewhere = ("10.192.0.53", 53)
    probe.connect(elsewhere)
    print(probe.getsockname()[0], attempt(lambda: socket.create_connection(elsewhere)))
    for host in [socket.gethostname(), probe.getsockname()[0], "0.0.0.0"]:
        print(socket.create_connection((host, 7002)).getpeername())


def race(number):
    """All servers get one broadcast at the same instant, and then want the same port."""
    signal = socket.socket(type=socket.SOCK_DGRAM)
    signal.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    signal.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    signal.bind(("", 6000))
    if number == "1":
        time.sleep(1)
        signal.sendto(b"go", ("255.255.255.255", 6000))
    else:
        signal.recv(9)
        server = attempt(lambda: listener(7000))
        print(server if isinstance(server, str) else "bound")
    time.sleep(1000)


def reads(number):
    if number == "1":
        connection = listener(7001).accept()[0]
        print(*[len(data) for data in iter(lambda: connection.recv(1 << 20), b"")])
    else:
        with socket.create_connection(("localhost", 7001)) as client:
            for length in [1, 2, 3, 20_000]:
                client.sendall(bytes(length))
    time.sleep(1000)


globals()[sys.argv[1]](*sys.argv[2:])
