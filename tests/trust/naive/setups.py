"""Chooses the servers of a pair: the store, how many, what they show, and the bug of the broken ones.

The bugs take turns, so that even a short range of pairs has each of them.
"""

from __future__ import annotations

import random
from dataclasses import dataclass

import bugs

TURNS = [(store, bug) for store, names in bugs.BY_STORE.items() for bug in names]
VIEWS = [{"digest", "inspect"}, {"digest", "inspect"}, {"digest"}, {"inspect"}, set()]


@dataclass(frozen=True)
class Setup:
    """All that the author of a script knows about the servers."""

    store: str
    servers: list[str]
    clients: list[str]
    shows: frozenset[str]

    @property
    def is_consensus(self) -> bool:
        return self.store == "consensus"


def choose(pair: int) -> tuple[Setup, str]:
    """Returns the setup and the bug of a pair."""
    rng = random.Random(f"setup {pair}")
    store, bug = TURNS[pair % len(TURNS)]
    shows = set(rng.choice(VIEWS))
    if bug == "constant-digest":
        shows.add("digest")
    if store == "eventual" and (bug in bugs.NEED_STAMPS or rng.random() < 0.6):
        shows.add("stamps")
    if store == "consensus" and rng.random() < 0.5:
        shows.add("proof-of-work")
    server_count = rng.choices([1, 2, 3, 5], weights=[1, 2, 16, 1])[0]
    client_count = rng.choice([1, 2, 2, 3, 3])
    return Setup(store, names("s", server_count), names("c", client_count), frozenset(shows)), bug


def names(prefix: str, count: int) -> list[str]:
    return [f"{prefix}{number}" for number in range(1, count + 1)]
