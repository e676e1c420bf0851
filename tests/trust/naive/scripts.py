"""Generates naive scripts: some operations, some faults of any length, and perhaps a heal.

Three in five then have `verify all`, perhaps with a line that prints. One has more faults and operations after it. One
has no `verify`: it only recovers and reads.

A script depends only on its seed and its setup. It knows nothing of the bugs, and has no `expect`.
Every write has a value of its own, so that a value identifies its write.
"""

from __future__ import annotations

import random
from dataclasses import dataclass

from faults import Faults
from setups import Setup

KEYS = ["a", "b", "c", "d"]
ENDINGS = ["verify", "verify", "no verify", "verify", "later lines"]
WAITS = ["1ms", "20ms", "200ms", "700ms", "1500ms"]


@dataclass(frozen=True)
class Script:
    """The lines after `run`.

    `checks` are empty, or begin with `verify all`, and change nothing after that. `later` may do anything.
    `is_under_fault` describes the end of `body`. `homes` are the servers to which it has last connected the clients.
    """

    setup: Setup
    body: list[str]
    checks: list[str]
    later: list[str]
    recovery: list[str]
    is_under_fault: bool
    homes: dict[str, str]

    @property
    def has_verify(self) -> bool:
        return bool(self.checks)

    @property
    def checks_recovery(self) -> bool:
        """Without consensus, `verify all` ends the faults only if it is the last line."""
        is_last = len(self.checks) == 1 and not self.later
        return self.has_verify and (self.setup.is_consensus or is_last or not self.is_under_fault)

    def lines(self) -> list[str]:
        return self.body + self.checks + self.later

    def lines_until_checks(self) -> list[str]:
        """The same run, which ends in the state that `verify all` has left. That is not its last line here either."""
        return [*self.body, *self.checks, "printNetwork"]

    def reference_lines(self) -> list[str]:
        """The same run, which recovers and reads by commands of its own instead of `verify all`."""
        return self.body + self.recovery


class Generator:
    def __init__(self, setup: Setup, seed: int) -> None:
        self.setup = setup
        self.ending = ENDINGS[seed % len(ENDINGS)]
        self.rng = random.Random(f"script {seed}")
        self.faults = Faults(setup, self.rng)
        self.keys = KEYS[: self.rng.choice([1, 2, 2, 3, 4])]
        self.busyness = self.rng.choice([1, 2, 3])
        self.lines: list[str] = []
        self.values: dict[str, list[str]] = {key: [] for key in self.keys}
        self.write_count = 0
        self.pending: list[str] = []
        self.homes = {client: setup.servers[index % len(setup.servers)] for index, client in enumerate(setup.clients)}
        self.disconnected: set[str] = set()

    def generate(self) -> Script:
        self.add(f"cluster servers={len(self.setup.servers)} clients={len(self.setup.clients)}")
        self.add_work(self.rng.randint(1, 3))
        episodes = self.rng.choices([0, 1, 2, 3], weights=[1, 8, 8, 5])[0]
        for episode in range(1, episodes + 1):
            self.add_episode(is_last=episode == episodes)
        self.await_pending()
        is_under_fault = self.faults.any_in_force()
        checks = self.checks()
        later = self.later_lines() if self.ending == "later lines" else []
        recovery = self.recovery()
        if self.ending == "no verify":
            checks = []
            later = recovery
        return Script(self.setup, self.lines, checks, later, recovery, is_under_fault, self.homes)

    def add(self, line: str) -> None:
        self.lines.append(line)

    def add_episode(self, is_last: bool) -> None:
        for _ in range(self.rng.choice([1, 1, 1, 2])):
            self.add(self.faults.inject())
            self.note_lost_connections()
        # Few people send requests to a cluster that they have just stopped.
        if len(self.faults.running()) * 2 > len(self.setup.servers) or self.rng.random() < 0.15:
            self.add_work(self.rng.choice([0, 1, 2, 3, 3, 4]))
        if self.rng.random() < (0.5 if is_last else 0.85):
            self.lines += self.faults.clear()
            self.reconnect_clients()
            self.add_work(self.rng.choice([0, 0, 1, 2]))

    def note_lost_connections(self) -> None:
        """Without consensus, a client whose server dies has none until the script connects it again."""
        if not self.setup.is_consensus:
            self.disconnected.update(client for client, home in self.homes.items() if home in self.faults.dead)

    def reconnect_clients(self) -> None:
        for client in sorted(self.disconnected):
            if self.rng.random() < 0.9:
                self.connect(client, self.homes[client])

    def connect(self, client: str, server: str) -> None:
        self.homes[client] = server
        self.disconnected.discard(client)
        self.add(f"joinClient {client} {server}")

    def add_work(self, count: int) -> None:
        for _ in range(count * self.busyness):
            client = self.rng.choice(self.setup.clients)
            others = [server for server in self.faults.alive() if server != self.homes[client]]
            if others and not self.pending and self.rng.random() < 0.25:
                self.connect(client, self.rng.choice(others))
            form = self.rng.choices(["plain", "async", "par", "wait"], weights=[12, 2, 2, 3])[0]
            if form == "plain":
                self.add(self.operation(client))
            elif form == "async":
                self.add_async(client)
            elif form == "par":
                self.add_par()
            else:
                self.await_pending()
                self.add(f"wait {self.rng.choice(WAITS)}")

    def add_async(self, client: str) -> None:
        name = f"job{len(self.lines)}"
        self.pending.append(name)
        self.add(f"async {name} = {self.operation(client)}")

    def await_pending(self) -> None:
        for name in self.pending:
            self.add(f"await {name}")
        self.pending.clear()

    def add_par(self) -> None:
        self.add("par")
        for client in self.setup.clients:
            self.add(self.operation(client))
        self.add("end")

    def operation(self, client: str) -> str:
        key = self.rng.choice(self.keys)
        earlier = self.values[key][-2:]
        if self.rng.random() < (0.4 if earlier else 0.1):
            return f"get {client} {key}"
        self.write_count += 1
        value = f"v{self.write_count}"
        self.values[key].append(value)
        if earlier and self.setup.is_consensus and self.rng.random() < 0.35:
            return f"cas {client} {key} {self.rng.choice(earlier)} {value}"
        return f"put {client} {key} {value}"

    def checks(self) -> list[str]:
        texts = ["verify all"]
        if self.rng.random() < 0.25:
            texts.append(self.rng.choice(self.printing_lines()))
        return texts

    def later_lines(self) -> list[str]:
        """Faults and operations that must not excuse what `verify all` could see."""
        server = self.rng.choice(self.setup.servers)
        client = self.rng.choice(self.setup.clients)
        choices = [f"kill {server}", "crash all", f"isolate {server}", self.operation(client), self.operation(client)]
        return self.rng.sample(choices, self.rng.randint(1, 3))

    def printing_lines(self) -> list[str]:
        running = self.faults.running()
        if "inspect" not in self.setup.shows or not running:
            return ["printNetwork"]
        texts = ["snapshot last parts=store", f"printStore {self.rng.choice(running)}"]
        if "proof-of-work" in self.setup.shows:
            texts.append("snapshot last")
        return texts

    def recovery(self) -> list[str]:
        texts = self.faults.clear()
        if self.setup.is_consensus:
            texts.append("wait 2s")
            texts += [f"get c1 {key}" for key in self.keys]
            texts.append("wait 500ms")
        else:
            texts += [f"joinClient {client} {home}" for client, home in self.homes.items()]
            texts.append("wait 1s")
            if "digest" in self.setup.shows:
                texts.append("stabilize")
            texts += [f"get {client} {key}" for client in self.setup.clients for key in self.keys]
        return texts
