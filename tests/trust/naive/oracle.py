"""Decides whether the servers of a run have broken a promise. It shares no code with the checks of `master`.

A promise counts as broken only if a client, or an inspection that the servers support, could see that:

1. During the run: a response that is not linearizable, two leaders in a term, or a broken session guarantee.
2. After recovery: a lost or unreadable write, forked chains, or replicas that differ. Only `verify all` looks for these.

The second kind must not depend on `verify all` to recover. So it comes from a reference run, which has the same lines
up to `verify all`, and then clears the faults, waits and reads. From there on the two runs differ in their timing, and
a bug may show in only one of them. So the reference run is not asked if the run itself has ended in good health.

The oracle does not judge availability, or what is on the disks of servers that never crashed.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations

from eventual import rank
from linearizability import is_linearizable
from runs import Json, Operation, Run

from scripts import KEYS, Script


def violation_after_recovery(script: Script, run: Run, run_reference: Callable[[], Run]) -> str | None:
    """`run` has ended in the state that `verify all` has left."""
    if ends_in_good_health(script, run):
        return None
    return violation_in_reference(script, run_reference())


def violation_in_reference(script: Script, reference: Run) -> str | None:
    return violation_during(script, reference) or violation_at_end(script, reference)


def ends_in_good_health(script: Script, run: Run) -> bool:
    all_are_alive = len(run.records_of("end")) == len(script.setup.servers)
    return all_are_alive and bool(visible_ends(script, run)) and violation_at_end(script, run) is None


def violation_during(script: Script, run: Run) -> str | None:
    if script.setup.is_consensus:
        return two_leaders(run) or nonlinearizable_response(run)
    if "stamps" in script.setup.shows:
        return wrong_stamp(run) or broken_session(run)
    return None


def violation_at_end(script: Script, run: Run) -> str | None:
    missing_write = lost_write(script, run) or unreadable_write(run)
    return missing_write or forked_chains(script, run) or different_replicas(script, run)


def two_leaders(run: Run) -> str | None:
    for one, other in combinations(run.records_of("leader"), 2):
        if one["term"] == other["term"] and one["server"] != other["server"]:
            return f"two leaders: {one['server']} and {other['server']} in term {one['term']}"
    return None


def nonlinearizable_response(run: Run) -> str | None:
    for key in sorted({operation.key for operation in run.operations}):
        if not is_linearizable(operations_on(run, key)):
            return f"not linearizable: the operations on {key}"
    return None


def operations_on(run: Run, key: str) -> list[Operation]:
    return [operation for operation in run.operations if operation.key == key]


def wrong_stamp(run: Run) -> str | None:
    stamped = [operation for operation in run.operations if operation.stamp is not None]
    writes = {(write.key, write.value): write for write in stamped if write.kind == "put" and write.key in KEYS}
    for operation in stamped:
        write = writes.get((operation.key, operation.value), operation)
        if write.stamp != operation.stamp:
            return f"broken session: {operation.client} read {operation.value} with another stamp than its write got"
    return None


def broken_session(run: Run) -> str | None:
    newest: dict[tuple[str, str], tuple[int, ...]] = {}
    for operation in run.operations:
        if operation.outcome != "ok":
            continue
        session = (operation.client, operation.key)
        if stamp_rank(operation) < newest.get(session, ()):
            return f"broken session: a {operation.kind} of {operation.key} by {operation.client} went back in time"
        newest[session] = stamp_rank(operation)
    return None


def stamp_rank(operation: Operation) -> tuple[int, ...]:
    """The read of a key without a value is older than every write."""
    return () if operation.stamp is None else rank(operation.stamp)


def visible_ends(script: Script, run: Run) -> list[Json]:
    """The last records of the servers whose values an inspection or a client's read would return."""
    ends = run.records_of("end")
    if "inspect" in script.setup.shows:
        return ends
    if not script.setup.is_consensus:
        return [end for end in ends if end["server"] in script.homes.values()]
    return [end for end in ends if end["role"] == "leader" and all(end["term"] >= other["term"] for other in ends)]


def values_at(end: Json) -> dict[str, str]:
    """Leaves out the keys that `verify` writes, which may still be on their way when the run ends."""
    return {key: value for key, value in end["store"].items() if key in KEYS}


def lost_write(script: Script, run: Run) -> str | None:
    for end in visible_ends(script, run):
        for key in KEYS:
            value = values_at(end).get(key)
            if not may_remain(script, operations_on(run, key), value):
                return f"lost write: {end['server']} ends with {key} = {value}"
    return None


def unreadable_write(run: Run) -> str | None:
    ends = run.records_of("end")
    has_write = any(write.kind == "put" and write.outcome == "ok" and write.key in KEYS for write in run.operations)
    if has_write and ends and all(end["read_error"] is not None for end in ends):
        return "unreadable write: no server returns a value"
    return None


def may_remain(script: Script, operations: list[Operation], value: str | None) -> bool:
    """Whether a key may have this value after these operations on it."""
    if script.setup.is_consensus:
        last_read = Operation("oracle", "get", "", value, outcome="ok")
        return is_linearizable([*operations, last_read])
    acknowledged = [write for write in operations if write.kind == "put" and write.outcome == "ok"]
    if value is None:
        return not acknowledged
    # Without stamps all ranks are equal, so any write may win. So may one whose stamp no client has learned.
    ranks = [stamp_rank(write) for write in acknowledged if write.value == value]
    return not ranks or max(ranks) == max(map(stamp_rank, acknowledged))


def forked_chains(script: Script, run: Run) -> str | None:
    if not script.setup.is_consensus or "inspect" not in script.setup.shows:
        return None
    for one, other in combinations(run.records_of("end"), 2):
        length = min(len(one["chain"]), len(other["chain"]))
        if one["chain"][:length] != other["chain"][:length]:
            return f"forked chains: {one['server']} and {other['server']}"
    return None


def different_replicas(script: Script, run: Run) -> str | None:
    ends = visible_ends(script, run)
    if "digest" in script.setup.shows and len({end["digest"] for end in run.records_of("end")}) > 1:
        ends = run.records_of("end")
    for one, other in combinations(ends, 2):
        if values_at(one) != values_at(other):
            return f"different replicas: {one['server']} and {other['server']}"
    return None
