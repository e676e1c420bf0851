"""Chooses the faults of a script, and remembers which of them are in force.

Every line applies to the servers as they are: it never kills a dead server, or resumes a running one. Whether a fault
meets a message is left to chance. No fault damages a disk, and no delay is long enough to excuse a violation.
"""

from __future__ import annotations

import random

from setups import Setup


class Faults:
    def __init__(self, setup: Setup, rng: random.Random) -> None:
        self.setup = setup
        self.rng = rng
        self.nodes = setup.servers + setup.clients
        self.theme = rng.choice(["stops", "partitions", "anything", "anything"])
        self.count = 0
        self.dead: set[str] = set()
        self.paused: set[str] = set()
        self.link_faults: set[str] = set()

    def any_in_force(self) -> bool:
        return bool(self.dead or self.paused or self.link_faults)

    def alive(self) -> list[str]:
        return [server for server in self.setup.servers if server not in self.dead]

    def running(self) -> list[str]:
        return [server for server in self.alive() if server not in self.paused]

    def inject(self) -> str:
        """Many bugs need several faults of one kind, so half of the scripts keep to a theme."""
        self.count += 1
        can_partition = len(self.setup.servers) > 1
        if self.theme == "stops" and self.alive():
            return self.stop()
        if self.theme == "partitions" and can_partition:
            return self.partition()
        choices = [self.isolate, self.cut, self.disturb, self.disturb, self.disturb]
        if can_partition:
            choices.append(self.partition)
        if self.alive():
            choices += [self.stop, self.stop]
        if self.running():
            choices.append(self.pause)
        return self.rng.choice(choices)()

    def clear(self) -> list[str]:
        """Clears every fault."""
        lines = []
        if self.link_faults:
            lines.append("network reset" if "delay" in self.link_faults else "heal")
        if self.paused:
            lines.append("resume " + ",".join(sorted(self.paused)))
        if self.dead:
            lines.append("restart " + ",".join(sorted(self.dead)))
        self.link_faults = set()
        self.paused = set()
        self.dead = set()
        return lines

    def stop(self) -> str:
        alive = self.alive()
        count = self.rng.choice([1, len(alive), len(alive), self.rng.randint(1, len(alive))])
        victims = sorted(self.rng.sample(alive, count))
        self.dead.update(victims)
        self.paused.difference_update(victims)
        command = self.rng.choice(["crash", "crash", "kill"])
        return f"{command} {','.join(victims)}"

    def pause(self) -> str:
        server = self.rng.choice(self.running())
        self.paused.add(server)
        return f"pause {server}"

    def partition(self) -> str:
        servers = self.setup.servers
        left = sorted(self.rng.sample(servers, self.rng.randint(1, len(servers) // 2)))
        right = [server for server in servers if server not in left]
        # A role waits only for the first election, so after a fault it may stand for nobody.
        by_role = self.setup.is_consensus and self.count == 1 and self.rng.random() < 0.7
        if by_role:
            left = ["leader"]
            right = ["followers"]
        if self.rng.random() < 0.7:
            for client in self.setup.clients:
                self.rng.choice([left, right]).append(client)
        return self.on_links(f"partition {' '.join(left)} | {' '.join(right)}", "cut")

    def isolate(self) -> str:
        server = self.rng.choice(self.setup.servers)
        return self.on_links(f"isolate {server}", "cut")

    def cut(self) -> str:
        return self.on_links(f"cut {self.choose_link()}", "cut")

    def disturb(self) -> str:
        text = self.choose_link()
        if self.rng.random() < 0.7:
            text = "* *"
        amounts = {
            "loss": ["10%", "20%", "40%"],
            "duplicate": ["30%", "100%", "50% after 5ms", "100% after 20ms"],
            "reorder": ["20%", "50%"],
            "delay": ["5ms", "40ms", "20ms jitter 15ms order any"],
        }
        command = self.rng.choice(list(amounts))
        return self.on_links(f"{command} {text} {self.rng.choice(amounts[command])}", command)

    def choose_link(self) -> str:
        server = self.rng.choice(self.setup.servers)
        other = self.rng.choice([node for node in self.nodes if node != server])
        if self.rng.random() < 0.3:
            return f"{server} -> {other}"
        return f"{server} {other}"

    def on_links(self, text: str, kind: str) -> str:
        self.link_faults.add(kind)
        return text
