#!/usr/bin/env python3
"""Measures what a node's own files cost, as ratios of CPU time.

The first rows compare a project of 50,000 files with an empty one. With `--before`, the others compare two builds.
"""

import argparse
import os
import resource
import shutil
import statistics
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parent.parent
# The files are spread like those of a source tree with its dependencies.
DIRECTORIES = 50
SUBDIRECTORIES = 20
FILES = 50

IDLE = 'run "sleep infinity" network=ip {}\ncluster servers=3\n'
PROJECT_SCRIPTS = {
    "servers that only read": IDLE.format(""),
    "servers that write a file": IDLE.format("") + "".join(f'exec s{n} "touch new"\n' for n in (1, 2, 3)),
    "folder={copy}": IDLE.format("folder={copy}"),
}
JAVA_SERVER = """public class Server { public static void main(String[] arguments) throws Exception {
    new java.net.ServerSocket(8000).accept();
} }"""
SERVER_SCRIPTS = {
    "python3": 'run "python3 -m http.server 8000" port=8000\ncluster servers=3\n',
    "java": 'run "java Server" port=8000\ncluster servers=3\n',
}


@dataclass
class Run:
    """A command of `master`."""

    master: Path
    directory: Path
    script: str = ""
    arguments: tuple[str, ...] = ()

    def cpu_seconds(self) -> float:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        command = [str(self.master), *self.arguments]
        subprocess.run(command, input=self.script.encode(), cwd=self.directory, capture_output=True, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def compare(name: str, base: Run, other: Run, rounds: int) -> None:
    """Runs both in turns, and prints the medians."""
    pairs = [(base.cpu_seconds(), other.cpu_seconds()) for _ in range(rounds)]
    first, second = (statistics.median(times) for times in zip(*pairs))
    ratio = statistics.median(second / first for first, second in pairs)
    print(f"{name:50} {first:8.3f} s {second:8.3f} s {ratio:6.2f}", flush=True)


def fill(project: Path) -> None:
    for outer in range(DIRECTORIES):
        for inner in range(SUBDIRECTORIES):
            directory = project / f"d{outer}" / f"d{inner}"
            directory.mkdir(parents=True)
            for number in range(FILES):
                (directory / f"f{number}").write_text("text\n")


def compare_builds(before: Path, master: Path, project: Path, rounds: int) -> None:
    if shutil.which("javac"):
        (project / "Server.java").write_text(JAVA_SERVER)
        subprocess.run(["javac", "Server.java"], cwd=project, check=True)
    for program, script in SERVER_SCRIPTS.items():
        if shutil.which(program):
            compare(f"start of {program}", Run(before, project, script), Run(master, project, script), rounds)
    if shutil.which("etcd"):
        Run(master, project, "", ("init", "--suite", "consensus")).cpu_seconds()
        # etcd does not make all of these promises.
        shutil.rmtree(project / "scripts/consensus/stronger")
        suite = ("test", "--system", str(CHECKOUT / "examples/systems/etcd.txt"))
        compare("the suite on etcd", Run(before, project, "", suite), Run(master, project, "", suite), 3)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("master", type=Path)
    parser.add_argument("--before", type=Path, help="another build of master")
    parser.add_argument("--rounds", type=int, default=21)
    arguments = parser.parse_args()
    master = arguments.master.resolve()
    with tempfile.TemporaryDirectory() as work:
        empty, large = Path(work, "empty"), Path(work, "large")
        empty.mkdir()
        fill(large)
        os.sync()
        for name, script in PROJECT_SCRIPTS.items():
            compare(f"50,000 files, {name}", Run(master, empty, script), Run(master, large, script), arguments.rounds)
        if arguments.before:
            compare_builds(arguments.before.resolve(), master, empty, arguments.rounds)


if __name__ == "__main__":
    main()
