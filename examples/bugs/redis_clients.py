"""Uses the Redis server s1 through redis-py for ten seconds. Usage: redis_clients.py read|count [RETRIES]

Each wrong result is a line in the node's /tmp/wrong. So is a run in which no request succeeds.
"""

import asyncio
import sys
import time
from contextlib import suppress

import redis.asyncio  # type: ignore[import-not-found]
from redis.backoff import NoBackoff  # type: ignore[import-not-found]
from redis.retry import Retry  # type: ignore[import-not-found]

END = time.monotonic() + 10


def report(text: str) -> None:
    with open("/tmp/wrong", "a") as wrong:
        print(text, file=wrong)


async def read() -> None:
    """Reads the profiles of two users in turn, and gives up on a request after 100 ms."""
    server = redis.asyncio.Redis(host="s1", decode_responses=True)
    await server.mset({"alice": "profile of alice", "bob": "profile of bob"})
    has_read = False
    while time.monotonic() < END:
        for user in "alice", "bob":
            await asyncio.sleep(0.1)
            with suppress(asyncio.TimeoutError, redis.RedisError):
                profile = await asyncio.wait_for(server.get(user), 0.1)
                if profile not in (f"profile of {user}", None):
                    return report(f"GET {user} returned the {profile}")
                has_read |= profile is not None
    if not has_read:
        report("no GET returned a profile")


def count(retries: str | None = None) -> None:
    """Increments each of a series of counters once."""
    options = {"retry": Retry(NoBackoff(), int(retries))} if retries else {}
    server = redis.Redis(host="s1", **options)
    counter, has_counted = 0, False
    while time.monotonic() < END:
        counter += 1
        with suppress(redis.RedisError):
            if (value := server.incr(counter)) != 1:
                return report(f"one INCR of a new key returned {value}")
            has_counted = True
        time.sleep(0.1)
    if not has_counted:
        report("no INCR succeeded")


match sys.argv[1:]:
    case ["read"]:
        asyncio.run(read())
    case ["count", *retries]:
        count(*retries)
    case _:
        sys.exit(__doc__)
