"""Charges the orders of the stream, and takes over those that a worker has abandoned. Usage: shop_worker.py NAME

Two workers may process one order at the same time, so each step is idempotent.
"""

import os
import sys
from functools import partial
from typing import Any

from stores import BUG, TRANSIENT, Pool, open_redis, retry
from web_client import request

NAME = sys.argv[1]
STREAM = "orders"
GROUP = "workers"
BATCH_SIZE = 10
BLOCK_SECONDS = 20
ABANDONED_AFTER_MS = 30_000

database = Pool()
queue = open_redis(BLOCK_SECONDS)


def work() -> None:
    for message, fields in claim_abandoned() or receive():
        if BUG == "acknowledges-on-receipt":
            queue.xack(STREAM, GROUP, message)
            retry(partial(process, fields["key"]))
        else:
            process(fields["key"])
            queue.xack(STREAM, GROUP, message)


def claim_abandoned() -> list[Any]:
    messages = []
    for pending in queue.xpending_range(STREAM, GROUP, min="-", max="+", count=BATCH_SIZE, idle=ABANDONED_AFTER_MS):
        messages += queue.xclaim(STREAM, GROUP, NAME, ABANDONED_AFTER_MS, [pending["message_id"]])
        if BUG == "deletes-consumer-with-messages" and pending["consumer"] != NAME:
            queue.xgroup_delconsumer(STREAM, GROUP, pending["consumer"])
    return messages


def receive() -> list[Any]:
    streams = queue.xreadgroup(GROUP, NAME, {STREAM: ">"}, count=BATCH_SIZE, block=BLOCK_SECONDS * 1000)
    return [message for _, messages in streams for message in messages]


def process(key: str) -> None:
    with database.transaction() as session:
        orders = session.query("select amount from orders where key = %s and state = 'new'", key)
    if not orders:
        return
    state = "paid" if charge(key, orders[0][0]) else "cancelled"
    with database.transaction() as session:
        changed = session.query("update orders set state = %s where key = %s and state = 'new' returning 1", state, key)
        if state == "paid" and (changed or BUG == "trusts-earlier-state"):
            session.query("update stock set sold = sold + 1")


def charge(order: str, amount: int) -> bool:
    key = os.urandom(8).hex() if BUG == "renews-idempotency-key" else order
    try:
        return bool(request("payments", "/charges", {"key": key, "order": order, "amount": amount}))
    except OSError:
        if BUG == "cancels-on-unknown-outcome":
            return False
        raise


def create_group() -> None:
    try:
        queue.xgroup_create(STREAM, GROUP, id="0", mkstream=True)
    except TRANSIENT as error:
        if not str(error).startswith("BUSYGROUP"):
            raise


retry(create_group)
while True:
    retry(work)
