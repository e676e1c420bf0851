#!/usr/bin/env python3
"""Compares the CPU time that two `master` programs take for the same runs of real servers, in turns."""

import argparse
import contextlib
import ctypes
import os
import re
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
PR_SET_CHILD_SUBREAPER = 36
SEARCH = ["explore", "--jobs", "1", "--seeds", "1..3", "--script"]


@dataclass
class Case:
    arguments: list[str]
    # The program that must be installed, and the start of the name of the server's processes.
    needs: str
    server: str


CASES = {
    "etcd": Case([str(HERE.parent / "examples/etcd.yaml")], "etcd", "etcd"),
    "c": Case([str(HERE / "schedules/c.txt")], "cc", "raft"),
    "c-search": Case([*SEARCH, str(HERE / "schedules/c-search.txt")], "cc", "raft"),
    "redis": Case([str(HERE / "schedules/redis.txt")], "redis-server", "redis"),
    "idle-redis": Case([str(HERE / "schedules/idle-redis.txt")], "redis-server", "redis"),
    "python": Case([str(HERE / "schedules/python.txt")], "python3", "python"),
}


def prepare(work: Path) -> None:
    if shutil.which("cc"):
        sources = [str(HERE / f"search/programs/{name}.c") for name in ["raft", "node", "disk", "table"]]
        subprocess.run(["cc", "-O1", "-static", "-o", "raft", *sources], cwd=work, check=True)
    shutil.copy(HERE.parent / "tests/maelstrom/raft.py", work)
    # The `python3` on the path may be a slow wrapper.
    (work / "python3").symlink_to(Path(sys.executable).resolve())


def run(command: list[str], work: Path) -> str:
    """Returns the output of a command, after reaping all processes that it has left, so that their time counts."""
    result = subprocess.run(command, cwd=work, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    if result.returncode != 0:
        raise RuntimeError(f"exit code {result.returncode} of {command}:\n{result.stdout}{result.stderr}")
    return result.stdout + result.stderr


def cpu_seconds(command: list[str], work: Path) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    run(command, work)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def run_hash(master: str, case: Case, work: Path) -> str:
    """Returns the trace hash of a script, or the digest of a search. Hashing takes time, so this is a separate run."""
    is_search = case.arguments[0] == "explore"
    arguments = [*case.arguments, "--format", "json"] if is_search else ["--trace-hash", *case.arguments]
    return str(re.findall(r"\b[0-9a-f]{32}\b", run([master, *arguments], work))[-1])


def own_share(master: str, case: Case, work: Path) -> str:
    """Returns the share of the samples that are in the server's user-space code, if `perf` can tell."""
    with tempfile.TemporaryDirectory() as directory:
        data = f"{directory}/perf.data"
        try:
            run(["perf", "record", "-N", "-e", "cpu-clock:uk", "-o", data, master, *case.arguments], work)
            samples = run(["perf", "script", "-i", data, "-F", "comm,ip,dso"], work).splitlines()
        except (FileNotFoundError, RuntimeError):
            return "-"
    own = sum(sample.lstrip().startswith(case.server) and "[kernel" not in sample for sample in samples)
    return f"{own / len(samples):.0%}"


def compare(name: str, work: Path, options: argparse.Namespace) -> bool:
    """Prints the row of a case, and returns whether both programs have made the same run."""
    case, masters = CASES[name], [options.old, options.new]
    is_equal = len({run_hash(master, case, work) for master in masters}) == 1
    rounds = [[cpu_seconds([master, *case.arguments], work) for master in masters] for _ in range(options.rounds)]
    ratio = statistics.median(new / old for old, new in rounds)
    old, new = (statistics.median(times) for times in zip(*rounds, strict=True))
    shares = "-" if options.no_perf else " -> ".join(own_share(master, case, work) for master in masters)
    print(f"{name:10} {old:6.2f} {new:6.2f} {ratio:6.2f}  {'equal' if is_equal else 'DIFFER':7} {shares}", flush=True)
    return is_equal


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=os.path.abspath)
    parser.add_argument("new", type=os.path.abspath)
    parser.add_argument("--only", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--no-perf", action="store_true", help="do not measure the servers' own share")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be positive")
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        parser.error("cannot adopt orphaned processes, so their time would be missing")
    are_equal = True
    with tempfile.TemporaryDirectory() as directory:
        prepare(Path(directory))
        print(f"{'':10} {'old s':>6} {'new s':>6} {'ratio':>6}  {'hashes':7} server's own code", flush=True)
        for name in options.only:
            if shutil.which(CASES[name].needs):
                are_equal &= compare(name, Path(directory), options)
            else:
                print(f"{name:10} skipped: there is no {CASES[name].needs}")
    return int(not are_equal)


if __name__ == "__main__":
    sys.exit(main())
