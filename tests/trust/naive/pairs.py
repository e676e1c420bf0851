"""Runs one pair: the same naive script with broken servers and with correct ones.

The broken servers must not pass if the oracle finds a broken promise, and the correct ones must cause no false alarm.
"""

from __future__ import annotations

import tempfile
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

import oracle
import setups
from alarms import Alarms
from runs import HarnessError, Run, execute

from scripts import Generator, Line

ORACLE_TEST_INTERVAL = 10


@dataclass
class Result:
    """`problems` has a report for each `false pass`, `false alarm` or `error`. `exit_code` is the broken run's."""

    pair: int
    bug: str
    broken_promise: str | None = None
    exit_code: int = 0
    correct_was_quiet: bool = False
    problems: dict[str, str] = field(default_factory=dict)


def run_pair(master: str, kind: str, number: int) -> Result:
    with tempfile.TemporaryDirectory(prefix="naive-") as directory:
        pair = Pair(master, kind, number, Path(directory))
        try:
            pair.run_broken()
            pair.run_correct()
        except HarnessError as error:
            pair.result.problems["error"] = str(error)
        return pair.result


class Pair:
    def __init__(self, master: str, kind: str, number: int, directory: Path) -> None:
        self.master = master
        self.directory = directory
        self.setup, self.bug = setups.choose(number, kind)
        self.script = Generator(self.setup, number).generate()
        self.result = Result(number, f"{self.setup.store} {self.bug}")

    def execute(self, name: str, options: list[str], bug: str | None, lines: list[Line]) -> Run:
        command = [self.master, "--seed", str(self.result.pair), *options]
        return execute(command, self.directory / name, self.setup, bug, lines)

    def run_broken(self) -> None:
        @cache
        def reference() -> Run:
            return self.execute("broken-reference", [], self.bug, self.script.reference_lines())

        run = self.execute("broken", ["--strict"], self.bug, self.script.lines())
        promise = oracle.broken_promise(self.script, run, reference)
        if promise is None:
            return
        if run.exit_code == 5:
            # Under `--strict`, any operation without a response would hide that the checks have missed the bug.
            run = self.execute("broken-lenient", [], self.bug, self.script.lines())
        self.result.broken_promise = promise
        self.result.exit_code = run.exit_code
        if run.exit_code == 0:
            report = f"{promise}\n{run.recipe}\n{run.stderr}"
            if oracle.violation_during(self.script, run) is None:
                report += f"This reference run shows it:\n{reference().recipe}\n"
            self.result.problems["false pass"] = report

    def run_correct(self) -> None:
        run = self.execute("correct", ["--strict", "--deny-warnings"], None, self.script.lines())
        self.result.correct_was_quiet = run.exit_code == 0
        alarms = Alarms(self.script, run).false_alarms()
        if alarms:
            self.result.problems["false alarm"] = "\n".join([*alarms, run.recipe, run.stderr])
        require_no_violation(oracle.violation_during(self.script, run), run)
        if self.result.pair % ORACLE_TEST_INTERVAL == 0:
            reference = self.execute("correct-reference", [], None, self.script.reference_lines())
            require_no_violation(oracle.violation_in_reference(self.script, reference), reference)


def require_no_violation(violation: str | None, run: Run) -> None:
    if violation is not None:
        raise HarnessError(f"the oracle or the correct server is wrong: {violation}\n{run.recipe}\n")
