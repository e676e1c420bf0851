"""Injects the test's faults with script lines."""

import os
import socket
import urllib.request
from functools import cache


@cache
def address(member: str) -> str:
    return socket.gethostbyname(member)


def isolate(member: str) -> None:
    order(f"isolate {member}")


def heal(_member: str) -> None:
    order("heal")


def order(line: str) -> None:
    urllib.request.urlopen(os.environ["SPLITBRAIN_URL"], line.encode()).close()
