"""A failover test of three etcd members. The variable FAULT_HELPER names the module that injects its faults."""

import base64
import contextlib
import http.client
import importlib
import itertools
import json
import os
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

faults = importlib.import_module(os.environ["FAULT_HELPER"])

MEMBERS = ["s1", "s2", "s3"]
WRITES_PER_PHASE = 20
REQUEST_TIMEOUT_SECONDS = 1
RETRY_SECONDS = 0.05
DEADLINE_SECONDS = 30
Result = TypeVar("Result")


def test_acknowledged_writes_survive_the_isolation_of_the_leader() -> None:
    for member in MEMBERS:
        retry(read_keys, member)
    old_leader = retry(find_leader, MEMBERS)
    others = [member for member in MEMBERS if member != old_leader]
    writer = Writer(itertools.cycle([old_leader, *others]))
    writer.write_keys("before")

    faults.isolate(old_leader)
    writer.write_keys("during")
    new_leader = retry(find_leader, others)

    faults.heal(old_leader)
    writer.write_keys("after")
    print(f"observed: leader {old_leader} then {new_leader}, {writer.failures} failed writes")
    assert writer.failures > 0, "the fault had no effect"
    for member in MEMBERS:
        assert retry(read_keys, member) == writer.acknowledged


class Writer:
    """Writes to one member, and moves to the next after a failure."""

    def __init__(self, members: Iterator[str]) -> None:
        self.members = members
        self.member = next(members)
        self.acknowledged: set[str] = set()
        self.failures = 0

    def write_keys(self, prefix: str) -> None:
        for number in range(WRITES_PER_PHASE):
            retry(self.write, f"{prefix}/{number}")

    def write(self, key: str) -> None:
        try:
            request(self.member, "kv/put", key=key, value="written")
        except OSError:
            self.failures += 1
            self.member = next(self.members)
            raise
        self.acknowledged.add(key)


def read_keys(member: str) -> set[str]:
    """Returns all keys. The read is linearizable, so it fails until the member has caught up."""
    pairs = request(member, "kv/range", key="\0", range_end="\0").get("kvs", [])
    return {base64.b64decode(pair["key"]).decode() for pair in pairs}


def find_leader(members: list[str]) -> str:
    for member in members:
        status = request(member, "maintenance/status")
        if status.get("leader") == status["header"]["member_id"]:
            return member
    raise ConnectionError(f"no leader among {members}")


def retry(action: Callable[..., Result], *arguments: object) -> Result:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            return action(*arguments)
        time.sleep(RETRY_SECONDS)
    return action(*arguments)


def request(member: str, path: str, **fields: str) -> Any:
    body = json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in fields.items()})
    connection = http.client.HTTPConnection(faults.address(member), 2379, timeout=REQUEST_TIMEOUT_SECONDS)
    with contextlib.closing(connection):
        connection.request("POST", f"/v3/{path}", body)
        response = connection.getresponse()
        if response.status != http.client.OK:
            raise ConnectionError(f"{member}: {response.read().decode()}")
        return json.load(response)
