"""An adapter for a JetStream stream with a subject for each key. Usage: nats_adapter.py [create]"""

import binascii
import json
import os
import socket
import sys
from typing import Any

Json = dict[str, Any]
UNKNOWN, NO_SUCH_KEY = 13, 20
NO_MESSAGE_FOUND = 10037
TIMEOUT_SECONDS = 2


class Connection:
    """A connection to the local server, which must be dropped after an `OSError`."""

    def __init__(self) -> None:
        self.socket = socket.socket()
        self.socket.settimeout(TIMEOUT_SECONDS)
        self.socket.connect(("127.0.0.1", 4222))
        self.input, self.inbox = self.socket.makefile("rb"), f"inbox.{os.urandom(8).hex()}"
        self.socket.sendall(f'CONNECT {{"verbose":false}}\r\nSUB {self.inbox}.* 1\r\n'.encode())
        self.requests = 0

    def request(self, subject: str, body: str) -> Json:
        # Each request has its own inbox, because two servers may both answer it.
        self.requests += 1
        inbox = f"{self.inbox}.{self.requests}"
        self.socket.sendall(f"PUB {subject} {inbox} {len(body)}\r\n{body}\r\n".encode())
        while line := self.input.readline():
            match line.decode().split():
                case ["PING"]:
                    self.socket.sendall(b"PONG\r\n")
                case ["MSG", recipient, *_, length]:
                    payload = self.input.read(int(length) + 2)
                    if recipient == inbox:
                        response: Json = json.loads(payload)
                        if "error" in response and response["error"].get("err_code") != NO_MESSAGE_FOUND:
                            raise OSError(response["error"]["description"])
                        return response
        raise OSError("the server closed the connection")


def perform(connection: Connection, request: Json) -> Json:
    subject = f"key.{request['key']}"
    if request["type"] == "write":
        connection.request(subject, json.dumps(request["value"]))
        return {"type": "write_ok"}
    response = connection.request("$JS.API.STREAM.MSG.GET.kv", json.dumps({"last_by_subj": subject}))
    if "message" not in response:
        return {"type": "error", "code": NO_SUCH_KEY}
    return {"type": "read_ok", "value": json.loads(binascii.a2b_base64(response["message"]["data"]))}


def serve() -> None:
    connection = None
    for line in sys.stdin:
        request = json.loads(line)["body"]
        if request["type"] == "init":
            continue
        try:
            connection = connection or Connection()
            reply = perform(connection, request)
        except OSError as error:
            connection, reply = None, {"type": "error", "code": UNKNOWN, "text": str(error)}
        print(json.dumps({"body": reply | {"in_reply_to": request["msg_id"]}}), flush=True)


if sys.argv[1:] == ["create"]:
    stream = {"name": "kv", "subjects": ["key.*"], "num_replicas": 3}
    Connection().request("$JS.API.STREAM.CREATE.kv", json.dumps(stream))
else:
    serve()
