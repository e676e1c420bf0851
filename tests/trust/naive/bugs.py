"""The bugs that the servers can be told to have, each with what it does.

They are ordinary mistakes. None of them knows about a script or a check, and many show only under some faults.
"""

from __future__ import annotations

OF_BOTH = {
    "no-persistence": "never writes its log",
    "no-sync": "writes its log, but never syncs it",
    "drops-last-entry": "forgets the last entry of its log when it recovers",
    "stores-nothing": "acknowledges writes without storing them",
    "applies-retries-twice": "does not recognize a repeated request",
    "no-catch-up": "never sends a server the writes that it has missed",
}

OF_CONSENSUS = {
    "acknowledges-early": "acknowledges a write before it is replicated",
    "forgets-vote": "keeps its vote only in memory",
    "votes-twice": "votes for every candidate of a term",
    "votes-for-any-log": "votes for a candidate whose log is outdated",
    "elected-by-minority": "rounds the majority down in elections",
    "commits-on-minority": "rounds the majority down in replication",
    "follower-reads": "serves reads from its own store, whatever its role",
    "leader-reads": "serves reads from its own store while it believes that it leads",
    "no-truncation": "keeps entries that conflict with the leader's",
    "no-log-matching": "appends entries without comparing the entry before them",
    "followers-keep-no-log": "writes only those entries to disk that it appends as the leader",
    "followers-skip-cas": "applies a compare-and-set only as the leader",
    "cas-always-succeeds": "does not compare in a compare-and-set",
}

OF_EVENTUAL = {
    "merge-overwrites": "lets any value from another server replace its own",
    "merge-only-adds": "takes only those keys from another server that it lacks",
    "ties-unbroken": "orders writes by their clocks alone",
    "ignores-after": "serves a read although it lacks a write that the client has seen",
    "ignores-client-clock": "stamps a write without regard to the client's clock",
    "constant-digest": "always reports the same digest",
}

BY_STORE = {
    "consensus": {**OF_BOTH, **OF_CONSENSUS},
    "eventual": {**OF_BOTH, **OF_EVENTUAL},
}

# Bugs in what the checks rely on. A useless dump comes with a bug that a good one would show.
OF_EVIDENCE = {
    "empty-dump": "shows an empty store and chain, and never lets a server catch up",
    "error-as-dump": "shows an error message as its store, and never lets a server catch up",
    "refuses-reads": "serves no read after a restart, although its dump is right",
    "forgets-index": "finds no key after a restart, although its dump is right",
    "drops-other-keys": "acknowledges a write of any key but the script's, such as that of a probe, and never finds it",
}
USELESS_DUMPS = {"empty-dump", "error-as-dump"}

# These bugs break a promise that only a server with stamps makes.
NEED_STAMPS = {"ignores-after", "ignores-client-clock"}


def switches_of(bug: str | None) -> list[str]:
    if bug in USELESS_DUMPS:
        return [bug, "constant-digest", "no-catch-up"]
    return [bug] if bug else []
