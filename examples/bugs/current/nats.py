"""An adapter for a JetStream stream with a subject for each key. Usage: nats.py ADDRESS [create]"""

import binascii
import json
import os
import sys

from adapter import Store, serve

PORT = 4222
NO_MESSAGE_FOUND = 10037
EXPECTED = "Nats-Expected-Last-Subject-Sequence"


class JetStream(Store):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.inbox, self.requests = f"inbox.{host}.{os.urandom(8).hex()}", 0
        self.socket.sendall(f'CONNECT {{"verbose":false,"headers":true}}\r\nSUB {self.inbox}.* 1\r\n'.encode())

    def request(self, subject: str, body: str, *headers: str) -> bytes:
        self.requests += 1
        inbox, head = f"{self.inbox}.{self.requests}", "\r\n".join(["NATS/1.0", *headers, "", ""])
        self.socket.sendall(f"HPUB {subject} {inbox} {len(head)} {len(head + body)}\r\n{head}{body}\r\n".encode())
        while True:
            match self.receive_line().decode().split():
                case ["PING"]:
                    self.socket.sendall(b"PONG\r\n")
                case ["MSG", recipient, *_, length]:
                    response = self.receive(int(length) + 2)
                    if recipient == inbox:
                        break
        error = json.loads(response).get("error")
        if error and error.get("err_code") != NO_MESSAGE_FOUND:
            raise OSError(error["description"])
        return response

    def read(self, key: int) -> tuple[int | None, int]:
        response = self.request("$JS.API.STREAM.MSG.GET.kv", json.dumps({"last_by_subj": f"key.{key}"}))
        message = json.loads(response).get("message")
        value, version = (int(binascii.a2b_base64(message["data"])), message["seq"]) if message else (None, 0)
        # A deposed leader may have answered. This write succeeds only if the version is the latest.
        self.request("barrier", "", f"{EXPECTED}: {version}", f"{EXPECTED}-Subject: key.{key}")
        return value, version

    def write(self, key: int, value: int, version: int | None) -> None:
        self.request(f"key.{key}", str(value), *([] if version is None else [f"{EXPECTED}: {version}"]))


if sys.argv[2:] == ["create"]:
    stream = {"name": "kv", "subjects": ["key.*", "barrier"], "num_replicas": 3}
    JetStream(sys.argv[1], PORT).request("$JS.API.STREAM.CREATE.kv", json.dumps(stream))
    print("created")
else:
    serve(JetStream, sys.argv[1], PORT)
