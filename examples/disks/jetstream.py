"""A client of a stream with three replicas. Usage: jetstream.py create|publish|count"""

import json
import socket
import sys
import time
from typing import Any

connection = socket.create_connection(("s1", 4222), timeout=2)
lines = connection.makefile("rb")


def request(subject: str, body: str = "") -> dict[str, Any]:
    connection.sendall(f"PUB {subject} inbox {len(body)}\r\n{body}\r\n".encode())
    for line in lines:
        if line.startswith(b"PING"):
            connection.sendall(b"PONG\r\n")
        elif line.startswith(b"MSG"):
            reply: dict[str, Any] = json.loads(next(lines))
            if "error" in reply:
                sys.exit(reply["error"]["description"])
            return reply
    sys.exit("the server closed the connection")


connection.sendall(b'CONNECT {"verbose": false}\r\nSUB inbox 1\r\n')
match sys.argv[1:]:
    case ["create"]:
        request("$JS.API.STREAM.CREATE.events", json.dumps({"name": "events", "num_replicas": 3}))
        print("created")
    case ["publish"]:
        print([request("events", "message")["seq"] for _ in range(10)][-1])
    case ["count"]:
        while not (stream := request("$JS.API.STREAM.INFO.events"))["cluster"].get("leader"):
            time.sleep(1)
        print(stream["state"]["messages"])
    case _:
        sys.exit(__doc__)
