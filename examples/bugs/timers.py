"""Starts one timer after another, and fails if one is late."""

import sys
import threading
import time

while True:
    timer = threading.Timer(0.5, print, ["fired"], {"flush": True})
    timer.daemon = True
    timer.start()
    # A pause of the process lengthens only one of these sleeps, so the timer gets its turn.
    for _ in range(10):
        time.sleep(0.1)
    if timer.is_alive():
        sys.exit("a timer for 0.5 s has not fired after 1 s")
