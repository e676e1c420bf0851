"""Polls for just long enough to be observed, and then waits without a syscall."""

import os
import threading
import time

done = []
threading.Timer(2, done.append, [True]).start()
end = time.time() + 0.5
while time.time() < end:
    os.access("missing", os.F_OK)
while not done:
    pass
print("done")
