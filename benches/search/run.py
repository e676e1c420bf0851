#!/usr/bin/env python3
"""Measures which bugs `master explore` finds within a budget of CPU time. Arguments after `--` go to the search."""

import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from suites import NO_BUG, Applications, Operations, Stores, Suite, Variant

POLL_SECONDS = 0.05
EXIT_SECONDS = 3
UNDECIDED = 5
OPEN_SETS = ("tuning", "operations")


@dataclass
class Row:
    outcome: str
    seed: str = "-"
    cpu_seconds: float = 0
    headline: str = ""


def variants(suite: Suite, group: str) -> list[Variant]:
    if group == "correct":
        return [Variant(program, program) for program in suite.programs]
    if group == "proofs":
        return [each for name in suite.sets for each in variants(suite, name)]
    result = []
    bugs = tomllib.loads((suite.directory / f"{group}.toml").read_text())
    for number, (switch, bug) in enumerate(bugs.items(), 1):
        name = switch if group in OPEN_SETS else f"{group}-{number}"
        result.append(Variant(name, bug["program"], switch, bug["proof"]))
    return result


def process_tree(root: int) -> dict[int, float]:
    """Returns the CPU seconds of a process and each descendant, with those of the children that they have reaped."""
    tree = {}
    pending = [root]
    while pending:
        pid = pending.pop()
        # A parent is read before its children, so a child that is reaped meanwhile never counts twice.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            tree[pid] = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
            for thread in Path(f"/proc/{pid}/task").iterdir():
                pending += map(int, (thread / "children").read_text().split())
    return tree


def has_exited(pid: int) -> bool:
    """Leaves the process unreaped, so that its CPU time stays readable."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


def end(process: subprocess.Popen[bytes]) -> None:
    process.send_signal(signal.SIGINT)
    try:
        process.wait(EXIT_SECONDS)
    except subprocess.TimeoutExpired:
        for pid in process_tree(process.pid):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        process.wait()


def watch(process: subprocess.Popen[bytes], errors: Path, budget_seconds: float) -> Row:
    cpu_seconds = 0.0
    while True:
        time.sleep(POLL_SECONDS)
        exited = has_exited(process.pid)
        text = errors.read_text(errors="replace")
        cpu_seconds = max(cpu_seconds, sum(process_tree(process.pid).values()))
        if found := re.search(r"^found: seed (\d+): (.*)\n", text, re.MULTILINE):
            return Row("found", found[1], cpu_seconds, found[2].removesuffix("; shrinking"))
        if exited and process.wait() != 0:
            return Row("error", "-", cpu_seconds, f"exit code {process.returncode}: {' '.join(text.split())[-300:]}")
        if exited or cpu_seconds > budget_seconds:
            return Row("not found", "-", cpu_seconds, "search complete" if exited else "budget used")


def search(suite: Suite, variant: Variant, work: Path, options: argparse.Namespace) -> Row:
    command = [options.master, "explore", *suite.search_arguments(variant, work), "--jobs", "1"]
    if not any(argument.partition("=")[0] == "--calls" for argument in options.extra):
        command += ["--seeds", options.seeds]
    command += ["--out", f"{variant.name}.found", *options.extra]
    errors = work / f"{variant.name}.stderr"
    with (work / f"{variant.name}.stdout").open("w") as stdout, errors.open("w") as stderr:
        process = subprocess.Popen(command, cwd=work, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)
    try:
        row = watch(process, errors, options.cpu_seconds or suite.cpu_seconds)
        if options.keep and row.outcome == "found":
            process.wait()
        return row
    finally:
        end(process)


def prove(suite: Suite, variant: Variant, work: Path, options: argparse.Namespace) -> Row:
    codes = []
    cpu_seconds = 0.0
    runs = {"bug": variant, "correct": replace(variant, switch=NO_BUG), "no-faults": replace(variant, proof="")}
    for label, run in runs.items():
        script = work / f"{variant.name}.{label}.txt"
        script.write_text(suite.script(run))
        with script.with_suffix(".stdout").open("w") as output:
            process = subprocess.Popen([options.master, script.name], cwd=work, stdout=output, stderr=output)
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        cpu_seconds += sum(process_tree(process.pid).values())
        codes.append(process.wait())
    # A fault may aim at a call that only the bug makes. The correct program is then undecided.
    lacks_call = "no such call" in (work / f"{variant.name}.correct.stdout").read_text()
    outcome = "proved" if codes == [1, UNDECIDED if lacks_call else 0, 0] else "error"
    headline = f"exit code {codes[0]} with the bug, {codes[1]} without it, {codes[2]} without the faults"
    return Row(outcome, "-", cpu_seconds, headline)


def parse_options() -> tuple[argparse.Namespace, Suite, list[Variant]]:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--master", required=True, type=os.path.abspath, metavar="PATH")
    parser.add_argument("--suite", choices=["stores", "operations", "applications"], default="stores")
    parser.add_argument("--old-syntax", action="store_true", help="write scripts that release 71b86b39 accepts")
    parser.add_argument("--set", choices=[*Stores.sets, *Operations.sets, "correct", "proofs"])
    parser.add_argument("--only", metavar="NAME,...", help="bugs or programs")
    parser.add_argument("--cpu-seconds", type=float, help="the budget of each search (40, 60 or 120, by suite)")
    parser.add_argument("--seeds", default="1..100000", metavar="A..B", help="not used with --calls")
    parser.add_argument("--jobs", type=int, default=1, help="searches at a time")
    parser.add_argument("--keep", metavar="DIR", help="shrink failures, and keep programs, scripts and output")
    parser.add_argument("extra", nargs="*")
    options = parser.parse_args()
    if options.set == "proofs" and options.extra:
        parser.error("proofs take no arguments of a search")
    if not Path("/proc/thread-self/children").exists():
        parser.error("measuring CPU time needs a kernel with CONFIG_PROC_CHILDREN")
    suites: dict[str, Suite] = {
        "stores": Stores(),
        "operations": Operations(),
        "applications": Applications(options.master, options.old_syntax),
    }
    suite = suites[options.suite]
    options.set = options.set or suite.sets[0]
    if options.set not in (*suite.sets, "correct", "proofs"):
        parser.error(f"the suite {options.suite} has no set {options.set}")
    chosen = variants(suite, options.set)
    if options.only:
        names = set(options.only.split(","))
        if unknown := names - {variant.name for variant in chosen} - set(suite.programs):
            parser.error(f"not in this set: {', '.join(sorted(unknown))}")
        chosen = [variant for variant in chosen if names & {variant.name, variant.program}]
    return options, suite, chosen


def main() -> int:
    options, suite, chosen = parse_options()
    measure, goal = (prove, "proved") if options.set == "proofs" else (search, "found")
    rows = []
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        work = Path(options.keep or temporary).resolve()
        work.mkdir(parents=True, exist_ok=True)
        suite.prepare({variant.program for variant in chosen}, work)
        print(f"{'name':32} {'outcome':9} {'seed':>5} {'CPU s':>6}  headline", flush=True)
        results = pool.map(lambda each: measure(suite, each, work, options), chosen)
        for variant, row in zip(chosen, results, strict=True):
            print(f"{variant.name:32} {row.outcome:9} {row.seed:>5} {row.cpu_seconds:6.1f}  {row.headline}", flush=True)
            rows.append(row)
    reached = sum(row.outcome == goal for row in rows)
    errors = sum(row.outcome == "error" for row in rows)
    cpu_seconds = sum(row.cpu_seconds for row in rows)
    print(f"{goal}: {reached} of {len(rows)}, errors: {errors}, CPU seconds: {cpu_seconds:.0f}")
    return int(errors > 0 or (options.set == "correct" and reached > 0))


if __name__ == "__main__":
    sys.exit(main())
