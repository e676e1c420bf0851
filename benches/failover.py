#!/usr/bin/env python3
"""Compares the wall time and the outcomes of one failover test through `drive` and on Docker containers, in turns.

It needs etcd, pytest for this Python, and a Docker engine on this Linux host. Both times include the start of the
servers. Docker's time excludes building the image, creating the network and removing the containers.
"""

import argparse
import contextlib
import importlib.util
import ipaddress
import json
import os
import re
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
import uuid
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
MEMBERS = ["s1", "s2", "s3"]
COMMAND_LIMIT_SECONDS = 180
STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP}
PYTEST = [sys.executable, "-B", "-m", "pytest", "-qs", "-p", "no:cacheprovider", "test_failover.py"]
ETCD = (
    "etcd --name {name} --data-dir {data} --initial-cluster {peers}"
    " --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380"
    " --listen-client-urls http://{address}:2379 --advertise-client-urls http://{address}:2379"
)
# The name of the image and of the network, and the start of the containers' names.
NAME = f"splitbrain-failover-{uuid.uuid4().hex[:8]}"


@dataclass
class Run:
    seconds: float
    verdict: str
    observed: str


def run_test(command: list[str], variables: dict[str, str], start: float) -> Run:
    result = subprocess.run(
        command,
        cwd=HERE / "failover",
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=COMMAND_LIMIT_SECONDS,
        check=False,
    )
    seconds = time.monotonic() - start
    if result.returncode != 0:
        print(result.stdout + result.stderr, file=sys.stderr)
    if result.returncode not in (0, 1):
        raise RuntimeError(f"exit code {result.returncode} of {shlex.join(command)}")
    observed = re.search(r"observed: (leader s\d.*)", result.stdout)
    return Run(seconds, "failed" if result.returncode else "passed", observed[1] if observed else "no failover")


def run_with_drive(master: str) -> Run:
    etcd = ETCD.replace("{peers}", "{servers:NAME=http://ADDRESS:2380}")
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as script:
        print(f'run "{etcd}" network=ip', file=script)
        print(f"cluster servers={len(MEMBERS)} clients=1", file=script)
        print(f'drive c1 "env FAULT_HELPER=drive_faults {shlex.join(PYTEST)}"', file=script, flush=True)
        return run_test([master, script.name], {}, time.monotonic())


def run_with_docker(image: str, addresses: dict[str, str]) -> Run:
    peers = ",".join(f"{member}=http://{address}:2380" for member, address in addresses.items())
    variables = {"FAULT_HELPER": "docker_faults", "FAILOVER_NETWORK": NAME, "FAILOVER_ADDRESSES": json.dumps(addresses)}

    def start_container(member: str) -> None:
        etcd = ETCD.format(name=member, data="/data/etcd", peers=peers, address=addresses[member])
        options = ["--name", f"{NAME}-{member}", "--network", NAME, "--ip", addresses[member]]
        # A volume keeps the storage driver out of etcd's writes.
        docker("run", "--detach", "--pull=never", "--entrypoint=", "--volume=/data", *options, image, *etcd.split())

    start = time.monotonic()
    with uninterrupted(), ThreadPoolExecutor() as pool:
        list(pool.map(start_container, MEMBERS))
    run = run_test(PYTEST, variables, start)
    remove_containers()
    return run


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Defers signals. The engine would finish an interrupted request, perhaps after the cleanup."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def docker(*arguments: str) -> str:
    with uninterrupted():
        command = ["docker", *arguments]
        return subprocess.check_output(command, text=True, timeout=COMMAND_LIMIT_SECONDS, start_new_session=True)


def import_image(etcd: str) -> str:
    """Returns the name of a new image with this host's etcd, so that both sides run the same program."""
    libraries = subprocess.run(["ldd", etcd], capture_output=True, text=True, check=False).stdout
    with tempfile.NamedTemporaryFile(suffix=".tar") as file:
        with tarfile.open(file.name, "w", dereference=True) as archive:
            archive.add(etcd, "usr/bin/etcd")
            for library in re.findall(r"/\S+", libraries):
                archive.add(library)
        docker("import", file.name, NAME)
    return NAME


def create_network() -> dict[str, str]:
    """Returns the members' addresses. Fixed addresses need an explicit subnet, so Docker first picks a free one."""
    docker("network", "create", "--internal", NAME)
    subnet = json.loads(docker("network", "inspect", NAME))[0]["IPAM"]["Config"][0]["Subnet"]
    docker("network", "rm", NAME)
    docker("network", "create", "--internal", "--subnet", subnet, NAME)
    return {member: str(ipaddress.ip_network(subnet)[index]) for index, member in enumerate(MEMBERS, start=2)}


def remove_containers() -> None:
    if containers := docker("ps", "--all", "--quiet", "--filter", f"name={NAME}").split():
        docker("rm", "--force", "--volumes", *containers)


def clean_up() -> None:
    with uninterrupted():
        remove_containers()
        if docker("network", "ls", "--quiet", "--filter", f"name={NAME}"):
            docker("network", "rm", NAME)
        if docker("images", "--quiet", NAME):
            docker("rmi", NAME)


def summarize(side: str, runs: list[Run]) -> float:
    """Prints the times and outcomes of one side, and returns its median time."""
    times = [run.seconds for run in runs]
    median = statistics.median(times)
    outcomes = Counter(f"{run.verdict}, {run.observed}" for run in runs)
    # The members are interchangeable, so their names alone would overstate how much the runs differ.
    anonymous = {re.sub("|".join(MEMBERS), "", outcome) for outcome in outcomes}
    print(f"\n{side}: median {median:.2f} s ({min(times):.2f} to {max(times):.2f})")
    print(f"  distinct verdicts: {len({run.verdict for run in runs})}")
    print(f"  distinct outcomes: {len(outcomes)} ({len(anonymous)} without the leaders' names)")
    for outcome, count in outcomes.most_common():
        print(f"  {count:4} x {outcome}")
    return median


def compare(master: str, image: str, rounds: int) -> bool:
    """Prints the comparison, and returns whether the test has always passed."""
    addresses = create_network()
    driven: list[Run] = []
    real: list[Run] = []
    for number in range(1, rounds + 1):
        driven.append(run_with_drive(master))
        real.append(run_with_docker(image, addresses))
        print(f"round {number}: drive {driven[-1].seconds:.2f} s, Docker {real[-1].seconds:.2f} s", flush=True)
    drive_median = summarize("drive", driven)
    docker_median = summarize("Docker", real)
    print(f"\nDocker / drive: {docker_median / drive_median:.2f}")
    return all(run.verdict == "passed" for run in driven + real)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("master", type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--image", help="a local image with etcd on its path (default: one made of this host's etcd)")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be positive")
    for program in [options.master, "docker", "etcd"]:
        if not shutil.which(program):
            parser.error(f"there is no {program}")
    if not importlib.util.find_spec("pytest"):
        parser.error(f"{sys.executable} has no pytest")
    for number in STOP_SIGNALS:
        signal.signal(number, lambda received, _frame: sys.exit(128 + received))
    try:
        image = options.image or import_image(str(shutil.which("etcd")))
        return int(not compare(options.master, image, options.rounds))
    finally:
        clean_up()


if __name__ == "__main__":
    sys.exit(main())
