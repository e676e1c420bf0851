"""How services reach PostgreSQL and redis. Every wait has a time limit, and nothing connects before its first use."""

import os
import select
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

import psycopg2  # type: ignore[import-untyped]
import redis  # type: ignore[import-not-found]

BUG = os.environ["BUG"]
TRANSIENT = (OSError, psycopg2.Error, redis.RedisError)
TIMEOUT_SECONDS = 5
MAX_BACKOFF_SECONDS = 30
POOL_SIZE = 4
# A client that has vanished must not keep its locks, or its position in the queue for one.
SESSION_OPTIONS = "-c idle_in_transaction_session_timeout=30s -c lock_timeout=4s"

Result = TypeVar("Result")


def retry(action: Callable[[], Result]) -> Result:
    delay_seconds = 1
    while True:
        try:
            return action()
        except TRANSIENT as error:
            print(f"retrying in {delay_seconds} s: {error!r}", flush=True)
        time.sleep(delay_seconds)
        delay_seconds *= 2
        if BUG != "backs-off-without-limit":
            delay_seconds = min(delay_seconds, MAX_BACKOFF_SECONDS)


def open_redis(block_seconds: int = 0) -> Any:
    timeout = None if BUG == "reads-without-timeout" else block_seconds + TIMEOUT_SECONDS
    return redis.Redis("redis", socket_timeout=timeout, socket_connect_timeout=TIMEOUT_SECONDS, decode_responses=True)


def wait_for_postgres(connection: Any) -> None:
    """Limits the wait for a reply, for which libpq has no option. After the error, psycopg2 closes the connection."""
    while (state := connection.poll()) != psycopg2.extensions.POLL_OK:
        poller = select.poll()
        poller.register(connection, select.POLLIN if state == psycopg2.extensions.POLL_READ else select.POLLOUT)
        if not poller.poll(TIMEOUT_SECONDS * 1000):
            raise psycopg2.OperationalError("the database does not respond")


psycopg2.extensions.set_wait_callback(wait_for_postgres)


class Session:
    """A connection to PostgreSQL. Outside `transaction`, each statement commits at once."""

    def __init__(self) -> None:
        self.connect()

    def connect(self) -> None:
        self.connection = psycopg2.connect(host="db", dbname="postgres", options=SESSION_OPTIONS)
        self.connection.autocommit = True

    def query(self, statement: str, *values: object) -> list[Any]:
        cursor = self.connection.cursor()
        try:
            cursor.execute(statement, values)
        except psycopg2.Error:
            if BUG != "reconnects-inside-transaction" or not self.connection.closed:
                raise
            self.connect()
            cursor = self.connection.cursor()
            cursor.execute(statement, values)
        return list(cursor) if cursor.description else []


class Pool:
    """Lends sessions to threads. A session that has seen an error is closed, which aborts its transaction."""

    def __init__(self) -> None:
        self.slots = threading.Semaphore(POOL_SIZE)
        self.idle: list[Session] = []

    def query(self, statement: str, *values: object) -> list[Any]:
        with self.session() as session:
            return session.query(statement, *values)

    @contextmanager
    def transaction(self) -> Iterator[Session]:
        with self.session() as session:
            session.query("begin")
            yield session
            session.query("commit")

    @contextmanager
    def session(self) -> Iterator[Session]:
        session = self.acquire()
        try:
            yield session
        except TRANSIENT:
            session.connection.close()
            raise
        finally:
            if not session.connection.closed or BUG == "keeps-closed-connection":
                self.idle.append(session)
            self.slots.release()

    def acquire(self) -> Session:
        if not self.slots.acquire(timeout=TIMEOUT_SECONDS):
            raise TimeoutError("no free connection")
        try:
            return self.idle.pop()
        except IndexError:
            pass
        try:
            return Session()
        except TRANSIENT:
            if BUG != "leaks-pool-slot":
                self.slots.release()
            raise
