"""Servers and clients for the tests of sockets between nodes."""

import errno
import socket
import struct
import sys
import threading
import time

GROUP_V4, GROUP_V6 = "239.7.7.7", "ff02::77"


def listen(*groups):
    box = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    box.bind(("::", 9000))
    if groups:
        box.setsockopt(socket.SOL_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP_V4) + bytes(4))
        box.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, socket.inet_pton(socket.AF_INET6, GROUP_V6) + bytes(4))
    print("up", flush=True)
    while True:
        data, (sender, *_) = box.recvfrom(99)
        print(data.decode(), "from", sender, flush=True)


def announce(label):
    for address in GROUP_V4, GROUP_V6, "10.255.255.255", "255.255.255.255":
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as box:
            box.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            box.sendto(f"{label} to {address}".encode(), (address, 9000))


def sink():
    listener, kept = socket.create_server(("", 80)), []
    while True:
        kept.append(listener.accept())


def wait_for_failure(how, results):
    line = socket.socket()
    if how == "keepalive":
        line.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in (socket.TCP_KEEPIDLE, 5), (socket.TCP_KEEPINTVL, 2), (socket.TCP_KEEPCNT, 3):
            line.setsockopt(socket.SOL_TCP, name, value)
    if how == "user-timeout":
        line.setsockopt(socket.SOL_TCP, socket.TCP_USER_TIMEOUT, 4_000)
    if how == "connect-timeout":
        line.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 7, 0))
    if not how.startswith("connect"):
        line.connect(("s1", 80))
    time.sleep(2)
    start = time.monotonic()
    try:
        if how.startswith("connect"):
            line.connect(("s1", 80))
        if how != "keepalive":
            line.send(b"x")
        line.recv(1)
    except OSError as error:
        results[how] = f"{errno.errorcode[error.errno]} after {time.monotonic() - start:.0f} s"


def wait_for_failures(*cases):
    results = {}
    threads = [threading.Thread(target=wait_for_failure, args=(how, results)) for how in cases]
    for thread in threads:
        thread.start()
    for how, thread in zip(cases, threads):
        thread.join()
        print(f"{how}: {results[how]}")


globals()[sys.argv[1]](*sys.argv[2:])
