"""Sends redis one pipelined transaction with so many commands of so many bytes, and waits for a while."""

import contextlib
import socket
import sys


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


count, size = map(int, sys.argv[1:])
pushes = command(b"RPUSH", b"jobs", b"x" * size) * count
connection = socket.create_connection((b"db", 6379), timeout=3)
with contextlib.suppress(OSError):
    connection.sendall(command(b"MULTI") + pushes + command(b"INCR", b"billed") + command(b"EXEC"))
    while connection.recv(1 << 16):
        pass
