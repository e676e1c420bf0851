"""A counter with a binary protocol. With an argument, a client that blindly retries each read (r) and addition (a)."""

import contextlib
import socket
import sys

if len(sys.argv) == 1:
    listener, total = socket.create_server(("", 7000)), 0
    while True:
        connection = listener.accept()[0]
        with contextlib.suppress(OSError):
            while request := connection.recv(9):
                total += request == b"\0a"
                connection.send(bytes([total]))

connection = socket.create_connection((b"db", 7000))
for operation in sys.argv[1]:
    while True:
        try:
            connection.send(b"\0" + operation.encode())
            total = connection.recv(9)[0]
            break
        except OSError:
            connection = socket.create_connection((b"db", 7000))
print(total)
