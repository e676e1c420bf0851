"""A client of server.py: `python3 client.py 1` uses server 1. Commands: put KEY VALUE, get KEY."""

import json
import socket
import sys
import uuid


def send(key: str, **fields: str) -> str:
    """Returns the response, which is empty if there is none."""
    request = {"key": key.strip('"'), **fields, "id": uuid.uuid4().hex}
    try:
        with socket.create_connection(("localhost", 5000 + int(sys.argv[1])), 5) as server:
            server.sendall(json.dumps(request).encode() + b"\n")
            return server.makefile().readline()
    except OSError:
        return ""


def get(key: str) -> str:
    response = send(key)
    if not response:
        return "no response"
    value = json.loads(response)["value"]
    return "no such key" if value is None else f"value: {value}"


while True:
    words = input("> ").split()
    if len(words) == 3 and words[0] == "put":
        print("success" if send(words[1], value=words[2]) else "no response")
    elif len(words) == 2 and words[0] == "get":
        print(get(words[1]))
    else:
        print("unknown command")
