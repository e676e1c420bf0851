"""Runs `master` on a script, and loads what the servers and the run have recorded.

The servers record what they responded, but cannot know whether a response arrived, or when a client began to wait.
Those two facts come from the run's history, and each success in it must match a server's record. Nothing here judges.
"""

from __future__ import annotations

import json
import math
import shlex
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import bugs
from node import NO_VALUE, PRECONDITION_FAILED
from setups import Setup
from systems import system_file

Json = dict[str, Any]

WALL_LIMIT_S = 600
REQUEST_TYPES = {"get": "read", "put": "write", "cas": "cas"}


class HarnessError(Exception):
    """A run went wrong in a way that says nothing about the checks."""


@dataclass
class Operation:
    """`start` and `end` are numbers of events. `outcome` is `ok`, `refused` (a cas that did not match) or `unknown`."""

    client: str
    kind: str
    key: str
    value: str | None
    expected: str | None = None
    start: float = math.inf
    end: float = math.inf
    outcome: str = "unknown"
    error: int | None = None
    stamp: Json | None = None


@dataclass(frozen=True)
class Run:
    """`recipe` has the shell commands that repeat the run."""

    recipe: str
    exit_code: int
    stderr: str
    records: list[Json]
    operations: list[Operation]

    def records_of(self, kind: str) -> list[Json]:
        return [record for record in self.records if record["kind"] == kind]


def execute(command: list[str], directory: Path, setup: Setup, bug: str | None, lines: list[str]) -> Run:
    """Runs `master` with its options, as `command` has them, in a new directory."""
    (directory / "records").mkdir(parents=True)
    switches = [*sorted(setup.shows), *bugs.switches_of(bug)]
    script = system_file(setup.kind, setup.store, switches) + "".join(f"{line}\n" for line in lines)
    (directory / "script.txt").write_text(script, encoding="utf-8")
    command = [*command, "--wall-limit", str(WALL_LIMIT_S), "--out", "out", "script.txt"]
    result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    recipe = f"cd \"$(mktemp -d)\" && mkdir records && cat > script.txt <<'END'\n{script}END\n{shlex.join(command)}"
    if result.returncode not in (0, 1, 5):
        raise HarnessError(f"master exited with {result.returncode}\n{recipe}\n{result.stderr}")
    records = [record for path in sorted((directory / "records").iterdir()) for record in read_json_lines(path)]
    records = without_earlier_ends(records)
    history = read_json_lines(directory / "out" / "history.jsonl")[1:]
    # The oracle must not rely on the reads that `verify all` sends to single servers.
    history = [entry for entry in history if entry["f"] in REQUEST_TYPES]
    for entry in history:
        if entry["type"] == "ok" and not any(matches(entry, record) for record in records):
            raise HarnessError(f"no server has recorded the response {entry}\n{recipe}")
    return Run(recipe, result.returncode, result.stderr, records, operations_of(history))


def without_earlier_ends(records: list[Json]) -> list[Json]:
    """A server with sockets records its state after each change."""
    last_ends = {record["server"]: record for record in records if record["kind"] == "end"}
    return [record for record in records if record["kind"] != "end"] + list(last_ends.values())


def read_json_lines(path: Path) -> list[Json]:
    return [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]


def matches(entry: Json, record: Json) -> bool:
    """Whether a server's record is that of a response which the history calls a success."""
    if record["kind"] != "response":
        return False
    # A server with sockets does not know who sends a request.
    if record["client"].startswith("c") and record["client"] != entry["client"]:
        return False
    request = record["request"]
    response = record["response"]
    if request["type"] != REQUEST_TYPES[entry["f"]] or request["key"] != entry["key"]:
        return False
    if response.get("stamp") != entry.get("stamp"):
        return False
    if entry["f"] == "get":
        return response.get("code") in (None, NO_VALUE) and response.get("value") == entry["value"]
    written = request["value"] if entry["f"] == "put" else [request["from"], request["to"]]
    return bool(response["type"] != "error" and written == entry["value"])


def operations_of(history: list[Json]) -> list[Operation]:
    operations = []
    by_process: dict[int, Operation] = {}
    for entry in history:
        if entry["type"] == "invoke":
            operations.append(invoked(entry))
            by_process[entry["process"]] = operations[-1]
        elif entry["type"] != "late":  # The script has stopped waiting for a late response.
            complete(by_process[entry["process"]], entry)
    return operations


def invoked(entry: Json) -> Operation:
    operation = Operation(entry["client"], entry["f"], entry["key"], entry.get("value"), start=entry["event"])
    if operation.kind == "cas":
        operation.expected, operation.value = entry["value"]
    return operation


def complete(operation: Operation, entry: Json) -> None:
    operation.end = entry["event"]
    operation.stamp = entry.get("stamp")
    operation.error = entry.get("error", {}).get("code")
    if entry["type"] == "ok":
        operation.outcome = "ok"
        if operation.kind == "get":
            operation.value = entry["value"]
    elif entry["type"] == "fail" and operation.error in (NO_VALUE, PRECONDITION_FAILED):
        operation.outcome = "refused"
