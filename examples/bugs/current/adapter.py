"""What the adapters of this directory share.

They speak the wire protocols themselves, because a search starts thousands of adapters, and drivers are slow to import.
"""

import json
import socket
import sys

UNAVAILABLE, UNKNOWN, NO_SUCH_KEY, DIFFERENT_VALUE, CONFLICT = 11, 13, 20, 22, 30
# Shorter than the workload's timeout, after which the adapter would be replaced.
TIMEOUT_SECONDS = 4


class Rejected(Exception):
    """The request has certainly had no effect. After an `OSError`, its outcome is unknown."""

    def __init__(self, code: int) -> None:
        self.code = code


class Store:
    """A connection to one server."""

    def __init__(self, host: str, port: int) -> None:
        self.socket = socket.socket()
        self.socket.settimeout(TIMEOUT_SECONDS)
        self.socket.connect((host, port))
        self.input = self.socket.makefile("rb")

    def read(self, key: int) -> tuple[int | None, int]:
        """Returns the value and its version. Must be linearizable."""
        raise NotImplementedError

    def write(self, key: int, value: int, version: int | None) -> None:
        """Stores the value. If a version is given, the key must still have it."""
        raise NotImplementedError

    def receive(self, length: int) -> bytes:
        data = self.input.read(length)
        if len(data) < length:
            raise OSError("the server closed the connection")
        return data

    def receive_line(self) -> bytes:
        line = self.input.readline()
        if not line.endswith(b"\n"):
            raise OSError("the server closed the connection")
        return line.rstrip()

    def http(self, method: str, path: str, body: str = "") -> tuple[int, str]:
        """Returns the status and the body of a response that is not chunked."""
        self.socket.sendall(f"{method} {path} HTTP/1.1\r\nHost: s\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        status = int(self.receive_line().split()[1])
        headers = dict(line.lower().split(b":", 1) for line in iter(self.receive_line, b""))
        return status, self.receive(int(headers[b"content-length"])).decode()


def perform(store: Store, verb: str, request: dict[str, int]) -> dict[str, object]:
    if verb == "write":
        store.write(request["key"], request["value"], None)
        return {"type": "write_ok"}
    value, version = store.read(request["key"])
    if value is None:
        raise Rejected(NO_SUCH_KEY)
    if verb == "read":
        return {"type": "read_ok", "value": value}
    if value != request["from"]:
        raise Rejected(DIFFERENT_VALUE)
    store.write(request["key"], request["to"], version)
    return {"type": "cas_ok"}


def serve(connect: type[Store], host: str, port: int) -> None:
    """Answers the requests of `workload register` or `workload durable`. Never retries."""
    store = None
    for line in sys.stdin:
        request = json.loads(line)["body"]
        if request["type"] == "init":
            continue
        try:
            store = store or connect(host, port)
            reply = perform(store, request["type"], request)
        except Rejected as rejection:
            reply = {"type": "error", "code": rejection.code}
        except OSError as error:
            reply = {"type": "error", "code": UNKNOWN if store else UNAVAILABLE, "text": str(error)}
            store = None
        print(json.dumps({"body": reply | {"in_reply_to": request["msg_id"]}}), flush=True)
