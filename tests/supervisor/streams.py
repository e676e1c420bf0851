"""A server and its clients, which report how their TCP connections end and how data arrives."""

import pathlib
import select
import socket
import sys
import threading

MESSAGE = bytes(index % 251 for index in range(20_000))


def answer(connection):
    request = connection.recv(1)
    if request == b"m":
        connection.sendall(MESSAGE)
        connection.close()
        return
    connection.sendall(b"!")
    try:
        while connection.recv(65536):
            pass
    except OSError as error:
        pathlib.Path("/tmp/end").write_text(type(error).__name__)


def serve():
    listener = socket.create_server(("", 80), family=socket.AF_INET6, dualstack_ipv6=True)
    while True:
        threading.Thread(target=answer, args=(listener.accept()[0],)).start()


def stay(mode, host):
    try:
        if mode == "connect":
            pathlib.Path("/tmp/ready").touch()
        connection = socket.create_connection((host, 80))
        connection.sendall(b"s")
        connection.recv(1)
        pathlib.Path("/tmp/ready").touch()
        while mode == "write" and not select.select([connection], [], [], 0.01)[0]:
            connection.sendall(MESSAGE[:3000])
        print(connection.recv(1))
    except OSError as error:
        print(type(error).__name__)


def fetch(host):
    connection = socket.create_connection((host, 80))
    connection.sendall(b"m")
    parts = []
    while sum(map(len, parts)) < len(MESSAGE) and (part := connection.recv(65536)):
        parts.append(part)
    print("intact" if b"".join(parts) == MESSAGE else "damaged", "in parts" if len(parts) > 7 else "at once")


if sys.argv[1] == "serve":
    serve()
elif sys.argv[1] == "fetch":
    fetch(sys.argv[2])
else:
    stay(*sys.argv[1:])
