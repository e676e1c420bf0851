"""Injects the test's faults by disconnecting containers from their network."""

import json
import os
import subprocess

NETWORK = os.environ["FAILOVER_NETWORK"]
ADDRESSES: dict[str, str] = json.loads(os.environ["FAILOVER_ADDRESSES"])


def address(member: str) -> str:
    return ADDRESSES[member]


def isolate(member: str) -> None:
    subprocess.run(["docker", "network", "disconnect", NETWORK, f"{NETWORK}-{member}"], check=True)


def heal(member: str) -> None:
    container = f"{NETWORK}-{member}"
    subprocess.run(["docker", "network", "connect", "--ip", address(member), NETWORK, container], check=True)
