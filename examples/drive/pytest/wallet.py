"""The client under test: a balance in Redis, whose deposits are safe to retry."""

import os
import uuid

import redis  # type: ignore[import-not-found]

ATTEMPTS = 3


class Wallet:
    def __init__(self, host: str) -> None:
        self.redis = redis.Redis(host, socket_timeout=10)

    def deposit(self, amount: int) -> None:
        deposit_id = uuid.uuid4().hex
        for _ in range(ATTEMPTS):
            try:
                self.redis.hset("deposits", deposit_id, amount)
                return
            except (redis.ConnectionError, redis.TimeoutError):
                if os.environ.get("BUG") == "new-id":
                    deposit_id = uuid.uuid4().hex
        raise ConnectionError("the deposit was not confirmed")

    def balance(self) -> int:
        return sum(int(amount) for amount in self.redis.hvals("deposits"))
