"""Ships queued orders. It exits after any error, and relies on its restart policy.

Usage: worker.py early|late. The argument says when an order is removed from redis. `early` is the bug.
"""

import sys

import redis  # type: ignore[import-not-found]

POLL_SECONDS = 10

db = redis.Redis("db", socket_timeout=POLL_SECONDS + 5)


def ship(order: bytes) -> None:
    # A retry can queue an order twice, so shipping is idempotent.
    db.sadd("shipped", order)


def remove_then_ship() -> None:
    if popped := db.blpop("queued", POLL_SECONDS):
        _, order = popped
        ship(order)


def ship_then_remove() -> None:
    # An earlier process may have left an order unfinished.
    if order := db.lindex("active", 0) or db.blmove("queued", "active", POLL_SECONDS):
        ship(order)
        db.lrem("active", 1, order)


handle_order = {"early": remove_then_ship, "late": ship_then_remove}[sys.argv[1]]
while True:
    handle_order()
