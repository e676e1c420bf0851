"""Takes orders. Each commits with a row in an outbox, which a thread relays to a stream at least once."""

import threading

from stores import BUG, TRANSIENT, Pool, open_redis, retry
from web_server import serve

POLL_SECONDS = 30

database = Pool()
queue = open_redis()
outbox_changed = threading.Event()


def create_order(key: str, amount: int) -> None:
    with database.transaction() as session:
        if not session.query("insert into orders values (%s, %s) on conflict do nothing returning key", key, amount):
            return
        if BUG == "enqueues-before-commit":
            enqueue(key)
        elif BUG != "enqueues-after-commit":
            session.query("insert into outbox values (%s)", key)
    if BUG == "enqueues-after-commit":
        enqueue(key)
    outbox_changed.set()


def list_orders() -> dict[str, str]:
    return dict(database.query("select key, state from orders"))


def count_sold() -> int:
    return int(database.query("select sold from stock")[0][0])


def enqueue(key: str) -> None:
    queue.xadd("orders", {"key": key})


def drain_outbox() -> None:
    for (key,) in database.query("select key from outbox"):
        enqueue(key)
        database.query("delete from outbox where key = %s", key)


def relay() -> None:
    while True:
        outbox_changed.clear()
        retry(drain_outbox)
        outbox_changed.wait(POLL_SECONDS)


threading.Thread(target=relay, daemon=True).start()
serve({"POST /orders": create_order, "GET /orders": list_orders, "GET /sold": count_sold}, TRANSIENT)
