"""A client of server.py: `python3 client.py 1` uses server 1. Command: put KEY VALUE."""

import json
import socket
import sys
import uuid


def put(key: str, value: str) -> bool:
    request = {"key": key.strip('"'), "value": value, "id": uuid.uuid4().hex}
    try:
        with socket.create_connection(("localhost", 5000 + int(sys.argv[1])), 5) as server:
            server.sendall(json.dumps(request).encode() + b"\n")
            return bool(server.makefile().readline())
    except OSError:
        return False


while True:
    words = input("> ").split()
    if len(words) == 3 and words[0] == "put":
        print("success" if put(words[1], words[2]) else "no response")
    else:
        print("unknown command")
