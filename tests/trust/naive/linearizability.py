"""Decides whether the operations on one key are linearizable, by trying their orders (Wing and Gong 1993).

A write without a response may take effect at any time after its start, or never. The search suits only short histories.
"""

from __future__ import annotations

from functools import cache

from node import NO_VALUE
from runs import Operation


def is_linearizable(operations: list[Operation]) -> bool:
    relevant = [operation for operation in operations if operation.kind != "get" or operation.outcome == "ok"]

    @cache
    def can_finish(remaining: frozenset[int], value: str | None) -> bool:
        ends = [relevant[index].end for index in remaining if relevant[index].outcome != "unknown"]
        if not ends:
            return True
        for index in remaining:
            operation = relevant[index]
            if operation.start > min(ends) or not is_possible(operation, value):
                continue
            if can_finish(remaining - {index}, value_after(operation, value)):
                return True
        return False

    return can_finish(frozenset(range(len(relevant))), None)


def is_possible(operation: Operation, value: str | None) -> bool:
    if operation.kind == "get":
        return operation.value == value
    if operation.kind == "put":
        return True
    if operation.outcome != "refused":
        return operation.expected == value
    if operation.error == NO_VALUE:
        return value is None
    return value not in (None, operation.expected)


def value_after(operation: Operation, value: str | None) -> str | None:
    return value if operation.outcome == "refused" else operation.value
