"""A STOMP client of one queue. Usage: activemq.py send SERVER MESSAGE | receive SERVER COUNT"""

import socket
import sys

verb, server, argument = sys.argv[1:]
connection = socket.create_connection((server, 61613))
incoming = connection.makefile()


def send(command: str, *headers: str, body: str = "") -> None:
    connection.sendall("\n".join([command, *headers, "", body + "\0"]).encode())


def receive(command: str) -> str:
    """Returns the body of the next frame, which must have the given command."""
    frame = ""
    while (character := incoming.read(1)) not in ("\0", ""):
        frame += character
    if not frame.lstrip().startswith(command):
        sys.exit(f"expected {command}, but received {frame!r}")
    return frame.lstrip().partition("\n\n")[2]


send("CONNECT")
receive("CONNECTED")
if verb == "send":
    send("SEND", "destination:/queue/q", "persistent:true", "receipt:1", body=argument)
    receive("RECEIPT")
elif verb == "receive":
    send("SUBSCRIBE", "destination:/queue/q")
    print(*sorted(receive("MESSAGE") for _ in range(int(argument))))
else:
    sys.exit(__doc__)
