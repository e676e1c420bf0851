#!/usr/bin/env python3
"""Measures three standalone servers on loopback: memory, restarts, catching up, puts, traffic and backups."""

import argparse
import contextlib
import json
import re
import secrets
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

PROTOCOLS = ["multi-paxos", "raft", "gossip"]
SERVERS = [1, 2, 3]
# Each client of `client bench` has 16 keys, so these have 1,024.
CLIENTS = 64
CATCH_UP_LIMIT_SECONDS = 600


class Cluster:
    """Three servers with empty directories, from the programs in the directory `programs`."""

    def __init__(self, programs: Path, protocol: str, work: Path, has_secret: bool) -> None:
        self.programs, self.work = programs, work
        self.servers: dict[int, subprocess.Popen[str]] = {}
        with contextlib.ExitStack() as stack:
            ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in SERVERS]
        self.ports = ports
        (work / "cluster").write_text("".join(f"server {n} 127.0.0.1:{ports[n - 1]}\n" for n in SERVERS))
        self.options = ["--cluster", str(work / "cluster"), "--protocol", protocol]
        if has_secret:
            (work / "secret").touch(0o600)
            (work / "secret").write_text(secrets.token_hex(32))
            self.options += ["--secret-file", str(work / "secret")]

    def start(self, number: int) -> None:
        command = [str(self.programs / "server"), str(number), "--data", str(self.work / str(number)), *self.options]
        with (self.work / f"{number}.log").open("a") as log:
            pipe = subprocess.PIPE
            self.servers[number] = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log, text=True)

    def kill(self, number: int) -> None:
        with self.servers.pop(number) as server:
            server.kill()

    def ask(self, number: int, command: str) -> str:
        """Types a command at a server's console, and returns the line of its response."""
        server = self.servers[number]
        assert server.stdin and server.stdout
        print(command, file=server.stdin, flush=True)
        if response := server.stdout.readline().strip():
            return response
        raise RuntimeError(f"server {number} has exited:\n{(self.work / f'{number}.log').read_text()}")

    def depth(self, number: int) -> int:
        return int(self.ask(number, "printDepth"))

    def peak_mib(self, number: int) -> float:
        status = Path(f"/proc/{self.servers[number].pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) / 1024

    def begin_load(self, *limit: str, clients: int = CLIENTS) -> "subprocess.Popen[str]":
        command = [str(self.programs / "client"), "bench", "--clients", str(clients), "--format", "json"]
        pipe = subprocess.PIPE
        return subprocess.Popen([*command, *limit, *self.options], stdout=pipe, stderr=subprocess.DEVNULL, text=True)

    def load(self, *limit: str, clients: int = CLIENTS) -> int:
        """Runs puts, and returns their number per second."""
        load = self.begin_load(*limit, clients=clients)
        figures = json.loads(load.communicate()[0])
        if load.returncode != 0:
            raise RuntimeError(f"the load has failed: {figures}")
        return int(figures["operations_per_second"])

    def put(self, lines: str) -> None:
        command = [str(self.programs / "client"), "1", *self.options]
        subprocess.run(command, input=lines, text=True, capture_output=True, check=True)

    def carried_mib(self) -> float:
        """Returns what the open connections of the servers have carried."""
        ends = " or ".join(f"sport = :{port} or dport = :{port}" for port in self.ports)
        sockets = subprocess.check_output(["ss", "-Htin", ends], text=True)
        return sum(map(int, re.findall(r"bytes_received:(\d+)", sockets))) / 2**20

    def restart_seconds(self, number: int) -> float:
        """Kills a server, and returns the time from its start until it responds with its recovered chain."""
        self.kill(number)
        began = time.monotonic()
        self.start(number)
        self.depth(number)
        return time.monotonic() - began


@contextlib.contextmanager
def cluster_of(programs: Path, protocol: str, data: Path, has_secret: bool = False) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=data) as work:
        cluster = Cluster(programs, protocol, Path(work), has_secret)
        try:
            for number in SERVERS:
                cluster.start(number)
            # This waits for the first leader.
            cluster.load("--operations", str(CLIENTS))
            yield cluster
        finally:
            for number in list(cluster.servers):
                cluster.kill(number)


def growth(protocol: str, options: argparse.Namespace) -> None:
    for name, programs, totals in [("old", options.old, options.puts[:1]), ("new", options.new, options.puts)]:
        with cluster_of(programs, protocol, options.data) as cluster:
            for before, total in zip([0, *totals], totals, strict=False):
                cluster.load("--operations", str(total - before))
                peak = max(map(cluster.peak_mib, SERVERS))
                restart = max(map(cluster.restart_seconds, SERVERS))
                after = max(map(cluster.peak_mib, SERVERS))
                log = (cluster.work / "1/log").stat().st_size / 2**20
                print(
                    f"{protocol} {name}, {total:,} puts: peak {peak:.0f} MiB, restart {restart:.3f} s, "
                    f"then {after:.0f} MiB, log {log:.0f} MiB"
                )


def catch_up(protocol: str, options: argparse.Namespace) -> None:
    if protocol == "gossip":
        print("gossip: skipped, because its servers exchange their stores and not their blocks")
        return
    with cluster_of(options.new, protocol, options.data) as cluster:
        follower = next(number for number in SERVERS if not cluster.ask(number, "printRole").startswith("leader"))
        others = [number for number in SERVERS if number != follower]
        cluster.kill(follower)
        before = cluster.load("--operations", str(options.puts[0]))
        # After a change of the leader, a follower of Multi-Paxos has to take over a whole log.
        for number in others:
            cluster.restart_seconds(number)
        cluster.load("--operations", str(CLIENTS))
        with cluster.begin_load("--duration", f"{CATCH_UP_LIMIT_SECONDS}s") as load:
            try:
                began, first = time.monotonic(), cluster.depth(others[0])
                cluster.start(follower)
                while (lead := cluster.depth(others[0])) > cluster.depth(follower) + 10 * CLIENTS:
                    time.sleep(0.1)
                seconds = time.monotonic() - began
                if load.poll() is not None:
                    raise RuntimeError("the follower has not caught up under load")
            finally:
                load.terminate()
        print(
            f"{protocol}: caught up on {first:,} blocks in {seconds:.1f} s, while the others served "
            f"{(lead - first) / seconds:,.0f} puts/s ({before:,} before); peak {cluster.peak_mib(follower):.0f} MiB at "
            f"the follower, {max(map(cluster.peak_mib, others)):.0f} MiB at the others"
        )


def puts(protocol: str, options: argparse.Namespace) -> None:
    def rate(programs: Path, has_secret: bool, clients: int) -> int:
        with cluster_of(programs, protocol, options.data, has_secret) as cluster:
            return cluster.load("--duration", f"{options.seconds}s", clients=clients)

    for clients in options.clients:
        variants = [(options.old, False), (options.new, False), (options.new, True)]
        rounds = [[rate(*variant, clients) for variant in variants] for _ in range(options.rounds)]
        old = statistics.median(rates[0] for rates in rounds)
        plain, secret = (statistics.median(rates[index] / rates[0] for rates in rounds) for index in (1, 2))
        print(f"{protocol}, {clients} clients: old {old:,.0f} puts/s, new {plain:.2f}, with a secret {secret:.2f}")


def traffic(protocol: str, options: argparse.Namespace) -> None:
    def store(megabytes: range) -> None:
        for megabyte in megabytes:
            cluster.put("".join(f"put k{megabyte}-{key} {'x' * 20_000}\n" for key in range(50)))
        time.sleep(3)

    with cluster_of(options.new, protocol, options.data) as cluster:
        store(range(10))
        before = cluster.carried_mib()
        for number in range(20):
            cluster.put(f"put small {number}\n")
            time.sleep(0.6)
        print(f"{protocol}: 20 small puts on 10 MB carried {cluster.carried_mib() - before:.3f} MiB")
        store(range(10, 150))
        cluster.kill(3)
        shutil.rmtree(cluster.work / "3")
        before, began = cluster.carried_mib(), time.monotonic()
        cluster.start(3)
        # The console has no depth to print before the server has joined.
        time.sleep(3)
        while cluster.depth(3) < 150 * 50:
            time.sleep(0.1)
        seconds = time.monotonic() - began
        time.sleep(3)
        if "lost the connection" in (cluster.work / "3.log").read_text():
            raise RuntimeError("a connection was lost, and its traffic with it")
        print(f"{protocol}: filling 150 MB carried {cluster.carried_mib() - before:.0f} MiB, within {seconds:.0f} s")


def restored_store(cluster: Cluster, protocol: str, logs: list[Path]) -> set[str]:
    """Restores logs into a cluster of one server, and returns the lines of its store."""
    server, file, out = cluster.programs / "server", cluster.work / "single", cluster.work / "restored"
    file.write_text(f"cluster restored\nserver 1 127.0.0.1:{cluster.ports[0]}\n")
    subprocess.run([server, "restore", *logs, "--cluster", file, "--out", out], capture_output=True, check=True)
    command = [str(server), "1", "--cluster", str(file), "--protocol", protocol, "--data", str(out / "server-1")]
    store = subprocess.run(command, input="printKVStore\n", text=True, capture_output=True, check=True).stdout
    shutil.rmtree(out)
    return set(store.splitlines())


def backups(protocol: str, options: argparse.Namespace) -> None:
    with cluster_of(options.new, protocol, options.data) as cluster:
        with cluster.begin_load("--duration", f"{CATCH_UP_LIMIT_SECONDS}s", clients=4) as load:
            try:
                for number in range(options.backups):
                    cluster.put(f"put mark{number} 1\n")
                    for server in SERVERS:
                        if protocol == "gossip" or server != SERVERS[number % len(SERVERS)]:
                            with (cluster.work / f"backup-{number}-{server}").open("wb") as copy:
                                subprocess.run(["cat", cluster.work / f"{server}/log"], stdout=copy, check=True)
                if load.poll() is not None:
                    raise RuntimeError("the load has ended early")
            finally:
                load.terminate()
        blocks = cluster.depth(1)
        for server in SERVERS:
            cluster.kill(server)
        for number in range(options.backups):
            store = restored_store(cluster, protocol, list(cluster.work.glob(f"backup-{number}-*")))
            if missing := {f"mark{earlier}:1" for earlier in range(number + 1)} - store:
                raise RuntimeError(f"backup {number} lacks {missing}")
        print(f"{protocol}: {options.backups} backups during {blocks:,} puts are complete")


def main() -> None:
    parts = {"growth": growth, "catch-up": catch_up, "puts": puts, "traffic": traffic, "backups": backups}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="directory with `server` and `client` of an earlier release")
    parser.add_argument("new", type=Path, help="directory with those to be measured")
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts))
    parser.add_argument("--protocols", nargs="+", choices=PROTOCOLS, default=PROTOCOLS)
    parser.add_argument("--puts", nargs="+", type=int, default=[1_000_000, 10_000_000], help="ascending totals")
    parser.add_argument("--clients", nargs="+", type=int, default=[1, CLIENTS], help="for the part `puts`")
    parser.add_argument("--backups", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--data", type=Path, default=Path("target"), help="directory on a disk, with 12 GB free")
    options = parser.parse_args()
    options.old, options.new = options.old.absolute(), options.new.absolute()
    if options.rounds < 1 or options.puts != sorted(set(options.puts)):
        parser.error("--rounds must be positive, and --puts must ascend")
    for part in options.only:
        for protocol in options.protocols:
            parts[part](protocol, options)
            sys.stdout.flush()


if __name__ == "__main__":
    main()
