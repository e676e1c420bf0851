"""Uses a lock that nobody else wants, and writes a broken promise to /tmp/wrong. An error of redis breaks none.

Usage: locks.py redis-py|python-redis-lock [RETRIES]
"""

import sys
import time
from pathlib import Path

import redis  # type: ignore[import-not-found]
import redis_lock  # type: ignore[import-not-found]

LIFETIME_SECONDS = 300
# python-redis-lock renews after two thirds of the lifetime, so a longer outage may cost the lock.
MAX_OUTAGE_SECONDS = LIFETIME_SECONDS / 3
POLL_SECONDS = 15


def use_redis_py(server: redis.Redis) -> str:
    lock = server.lock("lock", timeout=LIFETIME_SECONDS)
    if not lock.acquire(blocking=False, token="mine"):
        return "acquire took the lock, but returned False" if server.get("lock") == b"mine" else ""
    lock.extend(LIFETIME_SECONDS, replace_ttl=True)
    lock.release()
    return "the lock is held after its release" if lock.locked() else ""


def use_python_redis_lock(server: redis.Redis) -> str:
    lock = redis_lock.Lock(server, "lock", expire=LIFETIME_SECONDS, auto_renewal=True)
    start = last_contact = time.monotonic()
    if not lock.acquire(blocking=False):
        return "acquire took the lock, but returned False" if lock.get_owner_id() == lock.id else ""
    while last_contact < start + LIFETIME_SECONDS + POLL_SECONDS:
        time.sleep(POLL_SECONDS)
        try:
            held = lock.get_owner_id() == lock.id
        except redis.RedisError:
            held = None
        if time.monotonic() - last_contact > MAX_OUTAGE_SECONDS:
            return ""
        if held is False:
            return "the lock was not renewed, although redis was reachable"
        if held:
            last_contact = time.monotonic()
    lock.release()
    return ""


def main(library: str, retries: str | None = None) -> None:
    options = {"retry": redis.retry.Retry(redis.backoff.NoBackoff(), int(retries))} if retries else {}
    use = {"redis-py": use_redis_py, "python-redis-lock": use_python_redis_lock}[library]
    Path("/tmp/wrong").write_text(use(redis.Redis(host="db1", **options)))


main(*sys.argv[1:])
