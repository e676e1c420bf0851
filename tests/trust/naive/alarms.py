"""Finds the false alarms in a run of correct servers.

Such a run has no failure and no warning. It is undecided only if the script has `verify all`, and none of its writes was
acknowledged, or a fault that the check may not end has left it nothing to examine.
"""

from __future__ import annotations

from runs import Run

from scripts import KEYS, Script


def false_alarms(script: Script, run: Run) -> list[str]:
    labels = ["failed:", "warning:"]
    if not has_tested_nothing(script, run):
        labels.append("undecided:")
    alarms = [line for line in run.stderr.splitlines() if line.startswith(tuple(labels))]
    if run.exit_code != 0 and not alarms and not has_tested_nothing(script, run):
        return [f"exit code {run.exit_code} without a reason"]
    return alarms


def has_tested_nothing(script: Script, run: Run) -> bool:
    if script.has_verify and not script.checks_recovery:
        return True
    own = [operation for operation in run.operations if operation.key in KEYS]
    return script.has_verify and not any(operation.kind != "get" and operation.outcome == "ok" for operation in own)
