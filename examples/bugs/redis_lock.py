"""Keeps asking s1 for a lock, and fails if it is granted while it is held. Usage: redis_lock.py SECONDS"""

import sys
import time
from contextlib import suppress

import redis  # type: ignore[import-not-found]

LIFETIME_SECONDS = 2


def main(seconds: int) -> None:
    server = redis.Redis(host="s1", socket_timeout=1)
    end, held_until = time.monotonic() + seconds, 0.0
    while (sent := time.monotonic()) < end:
        with suppress(redis.RedisError):
            if server.set("lock", "held", nx=True, ex=LIFETIME_SECONDS):
                if (left := held_until - time.monotonic()) > 0:
                    sys.exit(f"the lock was granted again with {left:.1f} s left")
                held_until = sent + LIFETIME_SECONDS
        time.sleep(0.2)
    if not held_until:
        sys.exit("the lock was never granted")


main(int(sys.argv[1]))
