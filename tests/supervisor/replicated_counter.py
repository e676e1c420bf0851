"""s1 replicates increments to s2, and resends one after a reset. With `blind`, s2 applies it again."""

import socket
import sys
import time

INCREMENTS = 12


def primary():
    connection = None
    for number in range(1, INCREMENTS + 1):
        while True:
            try:
                connection = connection or socket.create_connection(("s2", 80))
                connection.sendall(bytes([number]))
                if connection.recv(1):
                    break
            except ConnectionError:
                connection = None
                # Each attempt costs CPU time, and after the backup has failed they go on to the end of the run.
                time.sleep(0.5)
    time.sleep(3600)


def backup(is_blind):
    listener, count = socket.create_server(("", 80)), 0
    while True:
        connection, _ = listener.accept()
        try:
            while request := connection.recv(1):
                if is_blind or request[0] > count:
                    count += 1
                assert count == request[0], "an increment was applied twice"
                # Almost every reset comes before an acknowledgment, so shrinking needs few runs.
                time.sleep(0.7)
                connection.sendall(b"!")
        except ConnectionError:
            connection.close()


if sys.argv[1] == "s1":
    primary()
else:
    backup(sys.argv[2] == "blind")
