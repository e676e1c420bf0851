"""A test double of a payment provider, which charges once for each idempotency key. Usage: shop_payments.py DATA"""

import sqlite3
import sys
from contextlib import closing
from typing import Any

from web_server import serve

CREDIT_LIMIT = 100


def query(statement: str, *values: object) -> list[Any]:
    with closing(sqlite3.connect(f"{sys.argv[1]}/charges.db", isolation_level=None)) as connection:
        connection.execute("pragma synchronous = extra")
        return connection.execute(statement, values).fetchall()


def charge(key: str, order: str, amount: int) -> bool:
    if amount > CREDIT_LIMIT:
        return False
    query("insert or ignore into charges values (?, ?)", key, order)
    return True


def count_charges() -> dict[str, int]:
    return dict(query("select order_key, count(*) from charges group by order_key"))


query("create table if not exists charges (key text primary key, order_key text)")
serve({"POST /charges": charge, "GET /charges": count_charges}, (sqlite3.Error,))
