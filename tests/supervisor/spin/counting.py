"""Usage: counting.py KIND. The main thread is in a loop that changes memory. A vote arrives after a second."""

import hashlib
import sys
import threading
import time


class Ballot:
    size = 1
    votes = 0
    rounds = 0


ballot, acks, total = Ballot(), [], 0


def local():
    rounds = 0
    while not acks:
        rounds += 1
    return rounds


def shared():
    global total
    while len(acks) < 1:
        total += 1
    return total


def majority():
    while ballot.votes <= Ballot.size / 2:
        ballot.rounds += 1
    return ballot.rounds


def fraction():
    waited = 0.0
    while not acks:
        waited += 0.001
    return waited


def several():
    threads = [threading.Thread(target=loop) for loop in (shared, majority)]
    for thread in threads:
        thread.start()
    rounds = local()
    for thread in threads:
        thread.join()
    return rounds + total + ballot.rounds


def work_around_wait():
    """The interpreter runs the sums with the same instructions as the wait."""
    return sum(n * n for n in range(5_000)) + local() + sum(n * n for n in range(1_000_000))


def bound():
    rounds = 0
    while not acks and rounds < 30_000_000:
        rounds += 1
    return rounds


def masked():
    rounds = 0
    while not rounds & 1 << 24:
        rounds += 1
    return rounds


def counted():
    for _ in range(60_000_000):
        pass


def mining():
    nonce = 0
    while not acks and not hashlib.sha256(b"block %d" % nonce).hexdigest().startswith("00000"):
        nonce += 1
    return nonce


def endless_search():
    """The loop is one line, because the warning names the line at which real time has stopped it."""
    state = 1
    while not acks and state != 0: state = state * 48_271 % 2_147_483_647  # fmt: skip


def vote():
    time.sleep(1)
    ballot.votes = 1
    acks.append(1)


start = time.monotonic()
threading.Thread(target=vote, daemon=True).start()
result = globals()[sys.argv[1]]()
print(f"{sys.argv[1]}: {time.monotonic() - start:.3f}, {result}")
