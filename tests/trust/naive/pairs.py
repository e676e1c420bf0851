"""Runs one pair: the same naive script with broken servers and with correct ones.

The broken servers must not pass if the oracle finds a broken promise, and the correct ones must cause no false alarm.
A violation among the responses must fail the run. All runs have the default options.
"""

from __future__ import annotations

import tempfile
from dataclasses import dataclass, field
from pathlib import Path

import oracle
import setups
from alarms import false_alarms
from runs import HarnessError, Run, execute

from scripts import Generator

ORACLE_TEST_INTERVAL = 10


@dataclass
class Result:
    """`problems` has a report for each kind of problem. `exit_code` is the broken run's."""

    pair: int
    bug: str
    broken_promise: str | None = None
    exit_code: int = 0
    correct_exit_code: int = 0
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

    def execute(self, name: str, bug: str | None, lines: list[str]) -> Run:
        return execute([self.master, "--seed", str(self.result.pair)], self.directory / name, self.setup, bug, lines)

    def run_broken(self) -> None:
        run = self.execute("broken", self.bug, self.script.lines())
        self.result.exit_code = run.exit_code
        proven = oracle.violation_during(self.script, run)
        self.result.broken_promise = proven or self.violation_after_recovery(run)
        report = f"{self.result.broken_promise}\n{run.recipe}\n{run.stderr}"
        if self.result.broken_promise is not None and run.exit_code == 0:
            self.result.problems["false pass"] = report
        elif proven is not None and run.exit_code == 5:
            self.result.problems["undecided violation"] = report

    def violation_after_recovery(self, run: Run) -> str | None:
        if not self.script.checks_recovery:
            return None
        if self.script.later:
            run = self.execute("broken-until-checks", self.bug, self.script.lines_until_checks())
        return oracle.violation_after_recovery(
            self.script, run, lambda: self.execute("broken-reference", self.bug, self.script.reference_lines())
        )

    def run_correct(self) -> None:
        run = self.execute("correct", None, self.script.lines())
        self.result.correct_exit_code = run.exit_code
        alarms = false_alarms(self.script, run)
        if alarms:
            self.result.problems["false alarm"] = "\n".join([*alarms, run.recipe, run.stderr])
        require_no_violation(oracle.violation_during(self.script, run), run)
        if self.result.pair % ORACLE_TEST_INTERVAL == 0:
            reference = self.execute("correct-reference", None, self.script.reference_lines())
            require_no_violation(oracle.violation_in_reference(self.script, reference), reference)


def require_no_violation(violation: str | None, run: Run) -> None:
    if violation is not None:
        raise HarnessError(f"the oracle or the correct server is wrong: {violation}\n{run.recipe}\n")
