"""Writes the system files for the stores, one for each kind of system: `systems.py KIND` prints that of consensus."""

from __future__ import annotations

import shlex
import sys
from pathlib import Path

from setups import NODE_PROTOCOL

HERE = Path(__file__).resolve().parent

OPERATION_LINES = [
    ("put", "put {key} {value}", "write {key} {value}", {"ok": "done"}),
    ("get", "get {key}", "read {key}", {"ok": "value (.*)", "missing": "no such key"}),
    ("cas", "cas {key} {from} {to}", "cas {key} {from} {to}", {"ok": "done", "mismatch": "other", "missing": "no such"}),
]
ERROR_PATTERNS = {"refused": "not the leader", "unknown": "gave up"}


def python(file: str) -> str:
    return shlex.join([sys.executable, "-BS", str(HERE / file)])


def system_file(kind: str, store: str, switches: list[str]) -> str:
    """The servers write their records to the directory `records`."""
    arguments = " ".join([store, "records", *switches])
    if kind == NODE_PROTOCOL:
        return f'run "{python("server.py")} {arguments}" agreement {store} share=records\n'
    server = f"{python('socket_server.py')} {{name}} {{servers:NAME}} {{data}} {arguments}"
    options, lines = describe(kind, store == "consensus")
    run = f'run "{server}" agreement {store} share=records port=7000 {" ".join(options)}'
    return "".join(f"{line}\n" for line in [run, *lines])


def describe(kind: str, is_consensus: bool) -> tuple[list[str], list[str]]:
    """Returns the options of `run`, and the lines after it. Only the consensus store has a chain and a leader."""
    client = python("socket_client.py")
    if kind == "adapter":
        options = [f'adapter="{client} {{address}} adapter"', 'store="adapter"']
        return ([*options, 'chain="adapter"'], ['role "adapter"']) if is_consensus else (options, [])
    if kind == "commands":
        command = f"{client} {{address}}"
        options = [f'read="{command} get {{key}}"', f'write="{command} put {{key}} {{value}}"']
        options += ['refused="not the leader"', f'store="{command} store"']
        return ([*options, f'chain="{command} chain"'], [f'role "{command} role"']) if is_consensus else (options, [])
    if kind == "server-console":
        return ["console=terminal"], console_lines(is_consensus)
    if kind == "client-console":
        return [f'client="{client} {{servers:NAME}} console"'], console_lines(is_consensus)
    raise ValueError(kind)


def console_lines(is_consensus: bool) -> list[str]:
    lines = []
    for part, typed, echo, patterns in OPERATION_LINES:
        options = [f'{key}="^{echo}: {pattern}"' for key, pattern in {**patterns, **ERROR_PATTERNS}.items()]
        lines.append(f'console {part} "{typed}" {" ".join(options)}')
    lines.append('console store "store" entry="^entry (.*) = (.*)" ok="^end"')
    if is_consensus:
        lines.append('console chain "chain" entry="^block (.*)" ok="^end"')
        lines.append('console leader "role" ok="^role leader"')
    return lines


if __name__ == "__main__":
    print(system_file(sys.argv[1], "consensus", ["digest", "inspect", "proof-of-work", *sys.argv[2:]]), end="")
