#!/usr/bin/env python3
"""Measures which bugs `master test` finds with the suites of `master init --suite`, within a budget of CPU time.

A bug counts as found if a scenario fails with it, and passes without it.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field, replace
from pathlib import Path

from run import POLL_SECONDS, end, has_exited, process_tree, variants

from suites import HERE, NO_BUG, Operations, Stores

ROOT = HERE.parents[1]
NAIVE = ROOT / "tests" / "trust" / "naive"
FAILURES = {"failed", "node-fault"}


@dataclass
class Store:
    """`systems` has the system file for each bug, and for `NO_BUG`. Results of `hidden` bugs are only counted."""

    name: str
    promise: str
    systems: dict[str, str]
    test_arguments: list[str] = field(default_factory=list)
    hidden: set[str] = field(default_factory=set)


def stores_in_c(groups: list[str], work: Path) -> list[Store]:
    suite = Stores()
    suite.prepare(set(suite.programs), work)
    subprocess.run(["cc", "-O1", "-Wall", "-static", "-o", "adapter", HERE / "adapter.c"], cwd=work, check=True)
    options = 'agreement consensus servers=3 port=6379 adapter="./adapter {address}"'
    stores = []
    for program in suite.programs:
        bugs = [bug for group in groups for bug in variants(suite, group)]
        switches = {bug.name: bug.switch for bug in bugs if bug.program == program}
        switches[NO_BUG] = NO_BUG
        systems = {name: f'run "./{program} {{id}} {{data}} {switch}" {options}\n' for name, switch in switches.items()}
        stores.append(Store(program, "consensus", systems))
    return stores


def operated_store(groups: list[str], work: Path) -> Store:
    suite = Operations()
    suite.prepare(set(suite.programs), work)
    systems = {bug.name: suite.system(bug.switch) for group in groups for bug in variants(suite, group)}
    systems[NO_BUG] = suite.system(NO_BUG)
    hidden = {bug.name for bug in variants(suite, "operations-held-out")}
    return Store("dynamic", "consensus", systems, ["--require", "damaged-files"], hidden)


def naive_stores(work: Path) -> list[Store]:
    (work / "records").mkdir()
    program = "import json, bugs; print(json.dumps(bugs.BY_STORE))"
    bugs_by_promise = json.loads(subprocess.check_output([sys.executable, "-B", "-c", program], cwd=NAIVE))
    stores = []
    for promise, bugs in bugs_by_promise.items():
        server = f"{sys.executable} -BS {NAIVE / 'server.py'} {promise} records digest inspect stamps"
        systems = {bug: f'run "{server} {bug}" agreement {promise}\n' for bug in bugs}
        systems[NO_BUG] = f'run "{server}" agreement {promise}\n'
        stores.append(Store(promise, promise, systems))
    return stores


@dataclass
class SuiteRun:
    """`statuses` has the status of each script that has finished."""

    statuses: dict[str, str]
    cpu_seconds: float

    def having(self, statuses: set[str]) -> list[str]:
        return [script for script, status in self.statuses.items() if status in statuses]


def install_suite(work: Path, store: Store, options: argparse.Namespace) -> None:
    scripts = work / "scripts"
    shutil.rmtree(scripts, ignore_errors=True)
    shutil.copytree(options.suites / store.promise, scripts)
    with (scripts / "settings.txt").open("a") as settings:
        settings.write(f"seed {options.seed}\n")
    for search in scripts.glob("search.txt"):
        search.write_text(re.sub(r"--shrink-limit \d+", "--shrink-limit 0", search.read_text()))
        if options.named:
            search.unlink()


def run_suite(master: str, work: Path, system: str, arguments: list[str], budget_seconds: float) -> SuiteRun:
    (work / "system.txt").write_text(system)
    command = [master, "test", "--system", "system.txt", "--format", "json", "--jobs", "1", *arguments]
    report = work / "report.jsonl"
    with report.open("w") as output:
        process = subprocess.Popen(command, cwd=work, stdout=output)
    cpu_seconds = 0.0
    is_over = False
    while not is_over and cpu_seconds <= budget_seconds:
        time.sleep(POLL_SECONDS)
        is_over = has_exited(process.pid)
        cpu_seconds = max(cpu_seconds, sum(process_tree(process.pid).values()))
    lines = [json.loads(line) for line in report.read_text().splitlines(keepends=True) if line.endswith("\n")]
    end(process)
    return SuiteRun({line["script"]: line["status"] for line in lines if line["type"] == "script"}, cpu_seconds)


def count_found(work: Path, store: Store, options: argparse.Namespace) -> int:
    install_suite(work, store, options)
    correct = run_suite(options.master, work, store.systems[NO_BUG], store.test_arguments, float("inf"))
    passing = correct.having({"passed"})
    if not passing:
        sys.exit(f"{store.name} passes no scenario without a bug")
    failing = " ".join(Path(script).stem for script in correct.having(FAILURES | {"undecided"})) or "none"
    print(
        f"{store.name} passes {len(passing)} of {len(correct.statuses)} scenarios without a bug, "
        f"in {correct.cpu_seconds:.1f} CPU s; failed or undecided: {failing}",
        flush=True,
    )
    # `--require` must match a scenario that is selected.
    arguments = store.test_arguments if any("damaged-files" in script for script in passing) else []
    found = 0
    for bug, system in store.systems.items():
        if bug == NO_BUG:
            continue
        run = run_suite(options.master, work, system, ["--fail-fast", *arguments, *passing], options.cpu_seconds)
        failed = [Path(script).stem for script in run.having(FAILURES)]
        if bug not in store.hidden:
            print(f"  {bug:32} {run.cpu_seconds:5.1f}  {failed[0] if failed else 'not found'}", flush=True)
        found += bool(failed)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--master", required=True, type=os.path.abspath, metavar="PATH")
    parser.add_argument("--set", nargs="+", choices=[*Stores.sets, *Operations.sets, "naive"], default=["tuning"])
    parser.add_argument("--correct", action="store_true", help="run only the stores without a bug")
    parser.add_argument("--only", metavar="STORE")
    parser.add_argument("--seed", type=int, default=1, help="the seed of all scenarios")
    parser.add_argument("--named", action="store_true", help="leave out the search")
    parser.add_argument("--cpu-seconds", type=float, default=60, help="the budget for each bug")
    parser.add_argument("--suites", type=Path, default=ROOT / "suites", metavar="DIR", help="of another release")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        work = Path(temporary)
        groups = [group for group in options.set if group in Stores.sets]
        stores = stores_in_c(groups, work) if groups else []
        if groups := [group for group in options.set if group in Operations.sets]:
            stores.append(operated_store(groups, work))
        stores += naive_stores(work) if "naive" in options.set else []
        stores = [store for store in stores if options.only in (None, store.name)]
        if options.correct:
            stores = [replace(store, systems={NO_BUG: store.systems[NO_BUG]}) for store in stores]
        found = sum(count_found(work, store, options) for store in stores)
    if not options.correct:
        print(f"found: {found} of {sum(len(store.systems) - 1 for store in stores)}")


if __name__ == "__main__":
    main()
