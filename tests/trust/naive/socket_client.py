"""The glue for socket_server.py: `socket_client.py SERVER adapter`, `... console`, or a line of the console as words.

With such a line it is a command for `read=`, `write=`, `store=`, `chain=` or `role`.
"""

from __future__ import annotations

import _socket as socket  # The module `socket` is slow to import.
import os
import sys

from codec import decode, encode
from console_lines import ERRORS, describe_response, parse_request
from node import NO_VALUE, UNAVAILABLE, error

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json

PORT = 7000
CONNECT_TIMEOUT_S = 0.5
OUTCOME_UNKNOWN = 13


def call(server: str, request: Json) -> Json:
    connection = socket.socket()
    try:
        connection.settimeout(CONNECT_TIMEOUT_S)
        connection.connect((server.encode(), PORT))
        connection.settimeout(None)
    except OSError:
        return error(UNAVAILABLE)
    try:
        connection.sendall(encode(request).encode())
        with os.fdopen(connection.detach()) as responses:
            line = responses.readline()
    except OSError:
        return error(OUTCOME_UNKNOWN)
    return decode(line) if line else error(OUTCOME_UNKNOWN)


def run_adapter(server: str) -> None:
    for line in sys.stdin:
        request = decode(line)["body"]
        if request["type"] != "init":
            sys.stdout.write(encode({"body": {**call(server, request), "in_reply_to": request["msg_id"]}}))
            sys.stdout.flush()


def run_console(servers: list[str]) -> None:
    while True:
        request = parse_request(input("> "))
        for server in servers:
            response = call(server, request)
            if response.get("code") != UNAVAILABLE:
                break
        print(describe_response(request, response))


def run_command(server: str, line: str) -> None:
    response = call(server, parse_request(line))
    if response["type"] == "error" and response["code"] != NO_VALUE:
        sys.exit(ERRORS.get(response["code"], "gave up"))
    if response.get("role", "leader") != "leader":
        sys.exit(1)
    lines = [f"{key}={value}" for key, value in response.get("store", [])] + response.get("chain", [])
    print("\n".join(lines) or response.get("value", ""))


def main() -> None:
    server, *words = sys.argv[1:]
    if words == ["adapter"]:
        run_adapter(server)
    elif words == ["console"]:
        run_console(server.split(","))
    else:
        run_command(server, " ".join(words))


if __name__ == "__main__":
    main()
