"""What the benchmark searches: replicated stores in C, and applications on PostgreSQL and redis."""

import re
import shutil
import subprocess
from dataclasses import dataclass, replace
from pathlib import Path

HERE = Path(__file__).resolve().parent
NO_BUG = "none"


@dataclass
class Variant:
    name: str
    program: str
    switch: str = NO_BUG
    proof: str = ""


class Stores:
    directory = HERE
    programs = ("raft", "backup", "lock")
    sets = ("tuning", "held-out", "unseen")
    cpu_seconds = 40

    def prepare(self, programs: set[str], work: Path) -> None:
        sources = [str(HERE / "programs" / f"{name}.c") for name in ["node", "disk", "table", *programs]]
        subprocess.run(["cc", "-O1", "-Wall", "-c", *sources], cwd=work, check=True)
        for name in programs:
            objects = [f"{name}.o", "node.o", "disk.o", "table.o"]
            subprocess.run(["cc", "-static", "-s", "-o", name, *objects], cwd=work, check=True)

    def search_arguments(self, variant: Variant, _work: Path) -> list[str]:
        return ["--run", self.command(variant), "--gateway", "redis", "--servers", "3"]

    def script(self, variant: Variant) -> str:
        return f'run "{self.command(variant)}" gateway=redis\ncluster servers=3\n{variant.proof}'

    def command(self, variant: Variant) -> str:
        return f"./{variant.program} {{id}} {{data}} {variant.switch}"


class Operations:
    """The Raft store with changing members, its operator's commands and its driver."""

    directory = HERE
    programs = ("dynamic",)
    sets = ("operations", "operations-held-out")
    cpu_seconds = 60

    def prepare(self, _programs: set[str], work: Path) -> None:
        server = [str(HERE / "programs" / f"{name}.c") for name in ["raft", "node", "disk", "table", "names"]]
        # Programs that look up names need the shared C library.
        builds = {
            "dynamic": ["-DDYNAMIC=1", "-pthread", *server],
            "driver": [str(HERE / "programs" / "driver.c")],
            "adapter": ["-static", str(HERE / "adapter.c")],
            "admin": ["-static", str(HERE / "admin.c")],
        }
        for name, arguments in builds.items():
            subprocess.run(["cc", "-O1", "-Wall", "-s", "-o", name, *arguments], cwd=work, check=True)

    def search_arguments(self, variant: Variant, work: Path) -> list[str]:
        script = work / f"{variant.name}.search.txt"
        script.write_text(self.script(replace(variant, proof="workload register\n")))
        return ["--script", script.name]

    def script(self, variant: Variant) -> str:
        return f"{self.system(variant.switch)}cluster servers=3 clients=1\n{variant.proof}"

    def system(self, switch: str) -> str:
        return (HERE / "dynamic.txt").read_text().replace("BUG", switch)


class Applications:
    directory = HERE / "applications"
    programs = ("shop", "ledger")
    sets = ("tuning", "held-out")
    cpu_seconds = 120

    def __init__(self, master: str, old_syntax: bool) -> None:
        self.master = master
        self.old_syntax = old_syntax

    def prepare(self, _programs: set[str], work: Path) -> None:
        shutil.copytree(self.directory, work, ignore=shutil.ignore_patterns("*.toml"), dirs_exist_ok=True)
        if not (work / "database").exists():
            subprocess.run([self.master, "prepare.txt"], cwd=work, stdout=subprocess.DEVNULL, check=True)

    def search_arguments(self, variant: Variant, work: Path) -> list[str]:
        script = work / f"{variant.name}.search.txt"
        script.write_text(self.script(replace(variant, proof="")))
        return ["--script", script.name]

    def script(self, variant: Variant) -> str:
        text = (self.directory / f"{variant.program}.txt").read_text()
        text = text.replace(f"param bug = {NO_BUG}", f"param bug = {variant.switch}")
        text = re.sub(r"(?m)^async load .*\n", lambda line: line[0] + variant.proof, text)
        return to_old_syntax(text) if self.old_syntax else text


def to_old_syntax(script: str) -> str:
    """Rewrites a script for release 71b86b39, which has no dependencies, health checks or restart policies."""
    script = script.replace(" dependency=yes", "").replace("\nhealthcheck ", "\nexec ")
    return re.sub(r'run "(.*?)"(.*) restart=on-failure', r'''run "sh -c 'until \1; do sleep 1; done'"\2''', script)


Suite = Stores | Operations | Applications
