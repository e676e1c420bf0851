#!/usr/bin/env python3
"""Measures the CPU time of a put through a gateway, over HTTP and with a command, against a server that does nothing."""

import argparse
import resource
import statistics
import subprocess
import tempfile
from pathlib import Path

SINK = Path(__file__).resolve().parent / "gateways/sink.c"
URL = "http://{name}:6379/{key}"
HTTP = f'run "./sink" port=6379 read="GET {URL}" write="PUT {URL} body={{value}}'
# The `run` line of each way, and its number of puts. The first one is the reference.
WAYS = {
    "gateway=redis": ('run "./sink" port=6379 gateway=redis', 4000),
    "HTTP": (f'{HTTP}"', 4000),
    "HTTP with keep-alive": (f'{HTTP} header=Connection:keep-alive"', 4000),
    "curl": (f'run "./sink" port=6379 read="curl -s {URL}" write="curl -s {URL}?{{value}}"', 40),
}


def cpu_seconds(master: Path, directory: Path, run: str, puts: int) -> float:
    script = f"{run}\ncluster servers=1 clients=1\nrepeat {puts} as i\n  must put c1 x $i\nend\n"
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([master], input=script.encode(), cwd=directory, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def seconds_per_put(master: Path, directory: Path, run: str, puts: int) -> float:
    return (cpu_seconds(master, directory, run, puts + 1) - cpu_seconds(master, directory, run, 1)) / puts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("master", type=Path, help="the program to be measured")
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    master = options.master.absolute()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        subprocess.run(["cc", "-O2", "-o", directory / "sink", SINK], check=True)
        rounds = [[seconds_per_put(master, directory, *way) for way in WAYS.values()] for _ in range(options.rounds)]
    for index, way in enumerate(WAYS):
        cost = statistics.median(costs[index] for costs in rounds)
        ratio = statistics.median(costs[index] / costs[0] for costs in rounds)
        print(f"{way}: {cost * 1e6:,.0f} µs, ratio {ratio:.2f}")


if __name__ == "__main__":
    main()
