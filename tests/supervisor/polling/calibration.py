"""Multiplies some work by a factor, and prints whether it comes to take 2 ms of CPU time."""

import time


def takes_time(factor):
    rounds = 1_000
    for _ in range(10):
        start = time.process_time()
        bytes(rounds).count(1)
        if time.process_time() - start >= 0.002:
            return True
        rounds *= factor
    return False


for factor in [1, 2]:
    print(f"factor {factor}: {takes_time(factor)}", flush=True)
