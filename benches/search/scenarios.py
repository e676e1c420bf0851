#!/usr/bin/env python3
"""Measures which bugs the scenarios of `master init --suite` find.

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
from dataclasses import dataclass
from pathlib import Path

from run import variants

from suites import HERE, NO_BUG, Stores

ROOT = HERE.parents[1]
NAIVE = ROOT / "tests" / "trust" / "naive"
FAILURES = {"failed", "node-fault"}
# This store replaces a server after 20 s.
FAILOVER = {"backup": "30s"}


@dataclass
class Store:
    """`systems` has the system file for each bug, and for `NO_BUG`."""

    name: str
    promise: str
    systems: dict[str, str]


def stores_in_c(group: str, work: Path) -> list[Store]:
    suite = Stores()
    suite.prepare(set(suite.programs), work)
    subprocess.run(["cc", "-O1", "-Wall", "-static", "-o", "adapter", HERE / "adapter.c"], cwd=work, check=True)
    options = 'agreement consensus port=6379 adapter="./adapter {address}"'
    stores = []
    for program in suite.programs:
        switches = {bug.name: bug.switch for bug in variants(suite, group) if bug.program == program}
        switches[NO_BUG] = NO_BUG
        systems = {name: f'run "./{program} {{id}} {{data}} {switch}" {options}\n' for name, switch in switches.items()}
        stores.append(Store(program, "consensus", systems))
    return stores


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


def install_suite(work: Path, store: Store) -> None:
    scripts = work / "scripts"
    shutil.rmtree(scripts, ignore_errors=True)
    shutil.copytree(ROOT / "suites" / store.promise, scripts)
    if store.name in FAILOVER:
        settings = scripts / "settings.txt"
        settings.write_text(re.sub("failover = .*", f"failover = {FAILOVER[store.name]}", settings.read_text()))


def run_suite(master: str, work: Path, store: Store, bug: str, arguments: list[str]) -> dict[str, str]:
    """Returns the status of each script that has run."""
    (work / "system.txt").write_text(store.systems[bug])
    command = [master, "test", "--system", "system.txt", "--format", "json", *arguments]
    output = subprocess.run(command, cwd=work, stdout=subprocess.PIPE, check=False).stdout
    lines = [json.loads(line) for line in output.splitlines()]
    return {line["script"]: line["status"] for line in lines if line["type"] == "script"}


def count_found(master: str, work: Path, store: Store) -> int:
    install_suite(work, store)
    statuses = run_suite(master, work, store, NO_BUG, [])
    passing = [script for script, status in statuses.items() if status == "passed"]
    if not passing:
        sys.exit(f"{store.name} passes no scenario without a bug")
    print(f"{store.name} passes {len(passing)} of {len(statuses)} scenarios without a bug", flush=True)
    found = 0
    for bug in store.systems:
        if bug == NO_BUG:
            continue
        statuses = run_suite(master, work, store, bug, ["--fail-fast", *passing])
        failed = [Path(script).stem for script, status in statuses.items() if status in FAILURES]
        print(f"  {bug:32} {failed[0] if failed else 'not found'}", flush=True)
        found += bool(failed)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--master", required=True, type=os.path.abspath, metavar="PATH")
    parser.add_argument("--set", choices=["tuning", "held-out", "naive"], default="tuning")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        work = Path(temporary)
        stores = naive_stores(work) if options.set == "naive" else stores_in_c(options.set, work)
        found = sum(count_found(options.master, work, store) for store in stores)
    print(f"found: {found} of {sum(len(store.systems) - 1 for store in stores)}")


if __name__ == "__main__":
    main()
