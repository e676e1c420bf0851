"""Books transfers in PostgreSQL, and serves statements and cached balances from redis. Reads may lag behind."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from stores import BUG, TRANSIENT, Pool, open_redis
from web_server import serve

LOCK_SECONDS = 15
UNLOCK = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end"
FILL = """
if (redis.call('hget', KEYS[1], 'version') or '') == ARGV[1] then redis.call('hset', KEYS[1], 'balance', ARGV[2]) end
"""

database = Pool()
cache = open_redis()
digests: dict[str, str] = {}


def create_transfer(key: str, source: int, target: int, amount: int) -> None:
    with account_lock(source):
        try:
            book(key, source, target, amount, deduplicate=True)
        except TRANSIENT:
            # The pool's connection may only have been stale.
            book(key, source, target, amount, deduplicate=BUG != "repeats-ambiguous-commit")


def book(key: str, source: int, target: int, amount: int, *, deduplicate: bool) -> None:
    with database.transaction() as session:
        session.query("select id from accounts where id in (%s, %s) order by id for update", source, target)
        if deduplicate and session.query("select id from transfers where key = %s", key):
            return
        for account, change in [(source, -amount), (target, amount)]:
            session.query("update accounts set balance = balance + %s where id = %s", change, account)
        if BUG != "commits-out-of-order":
            # The projector relies on transfers becoming visible in the order of their ids.
            session.query("lock table transfers in exclusive mode")
        insert = "insert into transfers values (default, %s, %s, %s, %s) returning pg_notify('transfers', id::text)"
        session.query(insert, key, source, target, amount)


@contextmanager
def account_lock(account: int) -> Iterator[None]:
    """Keeps one account from occupying the whole pool. The lock can expire, so safety rests on the row locks."""
    name = f"lock:{account}"
    token = os.urandom(8).hex()
    if BUG == "sets-expiry-separately":
        locked = cache.setnx(name, token) and cache.expire(name, LOCK_SECONDS)
    else:
        locked = cache.set(name, token, nx=True, ex=LOCK_SECONDS)
    if not locked:
        raise BlockingIOError(f"account {account} is busy")
    try:
        yield
    finally:
        run_script(UNLOCK, name, token)


def get_balance(account: str) -> int:
    name = f"account:{account}"
    balance, version = cache.hmget(name, "balance", "version")
    if balance is None:
        [(balance,)] = database.query("select balance from accounts where id = %s", account)
        if BUG == "fills-cache-after-invalidation":
            cache.hset(name, "balance", balance)
        else:
            run_script(FILL, name, version or "", balance)
    return int(balance)


def get_statement(account: str) -> list[str]:
    return list(cache.lrange(f"statement:{account}", 0, -1))


def list_transfers() -> list[Any]:
    return database.query("select key, source, target, amount from transfers order by id")


def run_script(source: str, key: str, *arguments: object) -> None:
    if BUG == "loads-scripts-once":
        if source not in digests:
            digests[source] = cache.script_load(source)
        cache.evalsha(digests[source], 1, key, *arguments)
    else:
        cache.register_script(source)([key], arguments)


ROUTES: dict[str, Any] = {
    "POST /transfers": create_transfer,
    "GET /transfers": list_transfers,
    "GET /balances": get_balance,
    "GET /statements": get_statement,
}
serve(ROUTES, TRANSIENT)
