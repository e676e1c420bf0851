"""Waits 100 times for 20 ms without sleeping, and prints how many milliseconds that took."""

import time

start = time.monotonic()
for tick in range(100):
    end = time.monotonic() + 0.02
    while time.monotonic() < end:
        pass
    print(tick, flush=True)
print(round((time.monotonic() - start) * 1000))
