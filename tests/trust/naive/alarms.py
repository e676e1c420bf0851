"""Finds the false alarms in a run of correct servers.

Such a run must pass without a warning, except where the run itself shows the reason:

- The line is a fault, and no message has met it.
- The line has an operation that failed while a fault was in force. `--strict` then makes the run undecided. With
  sockets, an earlier fault is enough: the client does not repeat a write that a deposed leader has left open.
- The line is `verify all`, and the script or the servers have given it nothing to examine.

A warning is identified by its line, so its wording may change. A refused `cas` is a result, and justifies nothing.
"""

from __future__ import annotations

import re

from faults import Fault
from node import NO_VALUE, PRECONDITION_FAILED
from runs import Json, Operation, Run

from scripts import KEYS, Line, Script

LOCATION = re.compile(r"warning: script\.txt:(?P<line>\d+):")
EFFECTS = {"duplicated": "duplicate", "reordered": "reorder", "delayed": "delay", "waits": "pause"}
CLEARING_COMMANDS = ("heal", "network", "partition", "resume", "verify")


class Alarms:
    def __init__(self, script: Script, run: Run) -> None:
        self.script = script
        self.run = run
        self.trace = run.trace()
        self.lines = dict(enumerate(script.lines(), run.first_line))
        self.operations = [operation for operation in run.operations if operation.key in KEYS]

    def false_alarms(self) -> list[str]:
        alarms = [f"failure: {event['text']}" for event in self.events_of("finding")]
        if not self.has_tested_nothing():
            alarms += [f"undecided: {event['text']}" for event in self.events_of("warning") if event.get("undecided")]
        # Not every warning is in the trace.
        warnings = [text for text in self.run.stderr.splitlines() if text.startswith("warning:")]
        alarms += [warning for warning in warnings if not self.is_justified(warning)]
        if alarms:
            return alarms
        if self.run.exit_code == 1 and not warnings:
            return ["exit code 1 without a failure or a warning"]
        if self.run.exit_code == 5 and not self.explains_no_verdict():
            return ["exit code 5, although the script has tested something"]
        return []

    def events_of(self, kind: str) -> list[Json]:
        return [event for event in self.trace if event["kind"] == kind]

    def explains_no_verdict(self) -> bool:
        return self.has_tested_nothing() or any(map(self.failed_under_fault, self.operations))

    def is_justified(self, warning: str) -> bool:
        location = LOCATION.match(warning)
        if location is None:
            return False
        number = int(location["line"])
        line = self.lines.get(number, Line("run"))
        if line.text == "verify all":
            return self.has_tested_nothing()
        if line.fault is not None:
            return bool(line.fault.effect) and not self.has_struck(line.fault, number)
        return any(self.failed_under_fault(each) for each in self.operations if each.client in line.clients)

    def has_tested_nothing(self) -> bool:
        setup = self.script.setup
        if not setup.is_consensus and not setup.shows & {"digest", "inspect"}:
            return True  # Nobody can tell when such servers have converged.
        return not any(operation.kind != "get" and operation.outcome == "ok" for operation in self.operations)

    def failed_under_fault(self, operation: Operation) -> bool:
        if operation.outcome != "unknown" or operation.error in (NO_VALUE, PRECONDITION_FAILED):
            return False
        if self.script.setup.has_sockets and operation.kind != "get":
            earlier = [event for event in self.events_of("command") if event["event"] < operation.end]
            return any(self.line_of(event).under_fault for event in earlier)
        return any(line.under_fault for line in self.lines_during(operation))

    def line_of(self, command: Json) -> Line:
        return self.lines.get(command["script_line"], Line("run"))

    def lines_during(self, operation: Operation) -> list[Line]:
        commands = self.events_of("command")
        before = [event for event in commands if event["event"] < operation.start]
        during = [event for event in commands if operation.start < event["event"] < operation.end]
        return [self.line_of(event) for event in before[-1:] + during]

    def has_struck(self, fault: Fault, number: int) -> bool:
        """Whether a message has met the fault on this line, before any line that may have cleared or replaced it."""
        current = 0
        for event in self.trace:
            if event["kind"] == "command":
                current = event["script_line"]
                if current > number and may_end(self.lines[current], fault):
                    return False
            elif current >= number and effect_of(event) == fault.effect and link_of(event) in fault.links:
                return True
        return False


def may_end(line: Line, fault: Fault) -> bool:
    replaces_it = line.fault is not None and line.fault.effect == fault.effect
    return replaces_it or line.text.startswith(CLEARING_COMMANDS)


def effect_of(event: Json) -> str | None:
    return event["reason"] if event["kind"] == "lost" else EFFECTS.get(event["kind"])


def link_of(event: Json) -> tuple[str, str]:
    return (event.get("from", ""), event.get("to", ""))
