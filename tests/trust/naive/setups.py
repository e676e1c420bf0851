"""Chooses the servers of a pair: the store, how many, what they show, and the bug of the broken ones.

The bugs take turns, so that even a short range of pairs has each of them.
"""

from __future__ import annotations

import random
from dataclasses import dataclass

import bugs

NODE_PROTOCOL = "node-protocol"
KINDS = [NODE_PROTOCOL, "adapter", "server-console"]

TURNS = [(store, bug) for store, names in bugs.BY_STORE.items() for bug in names]
# Servers with sockets show no digests and no stamps.
SOCKET_TURNS = [(store, bug) for store, bug in TURNS if bug not in {"constant-digest", *bugs.NEED_STAMPS}]
EVIDENCE_TURNS = [(store, bug) for bug in bugs.OF_EVIDENCE for store in bugs.BY_STORE]
# One pair in so many has a bug of the evidence.
EVIDENCE_INTERVAL = 7
VIEWS = [{"digest", "inspect"}, {"digest", "inspect"}, {"digest"}, {"inspect"}, set()]


@dataclass(frozen=True)
class Setup:
    """All that the author of a script knows about the servers."""

    kind: str
    store: str
    servers: list[str]
    clients: list[str]
    shows: frozenset[str]

    @property
    def is_consensus(self) -> bool:
        return self.store == "consensus"

    @property
    def has_sockets(self) -> bool:
        return self.kind != NODE_PROTOCOL


def choose(pair: int, kind: str) -> tuple[Setup, str]:
    """Returns the setup and the bug of a pair."""
    rng = random.Random(f"setup {pair}")
    turns = TURNS if kind == NODE_PROTOCOL else SOCKET_TURNS
    store, bug = turns[pair % len(turns)]
    if pair % EVIDENCE_INTERVAL == 5:
        # The endings of scripts take turns too, so a fixed order would give each bug only some of them.
        store, bug = random.Random(f"evidence {pair}").choice(EVIDENCE_TURNS)
    shows = set(rng.choice(VIEWS))
    if bug == "constant-digest":
        shows.add("digest")
    if bug in bugs.USELESS_DUMPS:
        shows.add("inspect")
    if store == "eventual" and (bug in bugs.NEED_STAMPS or rng.random() < 0.6):
        shows.add("stamps")
    if store == "consensus" and rng.random() < 0.5:
        shows.add("proof-of-work")
    if kind != NODE_PROTOCOL:
        shows = {"inspect"}
    server_count = rng.choices([1, 2, 3, 5], weights=[1, 2, 16, 1])[0]
    client_count = rng.choice([1, 2, 2, 3, 3])
    return Setup(kind, store, names("s", server_count), names("c", client_count), frozenset(shows)), bug


def names(prefix: str, count: int) -> list[str]:
    return [f"{prefix}{number}" for number in range(1, count + 1)]
