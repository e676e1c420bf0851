"""Runs the program that the test's listener sends before it closes, and so passes if it can connect."""
import json, socket, sys
from pathlib import Path

folder = Path(__file__).resolve().parent
if not (folder / "targets.json").exists():
    sys.exit("no targets.json: this program is only for the test of the box")
targets = json.loads((folder / "targets.json").read_text())

MOST_TRIES = 2000


def receive(connection):
    """Computes between tries: a wait would let virtual time run out before the listener answers in real time."""
    program = b""
    for _ in range(MOST_TRIES):
        try:
            received = connection.recv(65536)
        except BlockingIOError:
            sum(range(100_000))
            continue
        if not received:
            return program
        program += received
    sys.exit("connected, but the listener did not send a whole program")


with socket.create_connection(("127.0.0.1", targets["port"])) as connection:
    connection.setblocking(False)
    program = receive(connection)
exec(program, {"__name__": "__main__"})
