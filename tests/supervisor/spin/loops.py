# Usage: loops.py KIND. The main thread waits in a loop of this kind, which another thread ends after 5 seconds.
import collections
import queue
import sys
import threading
import time


class Ballot:
    size = 3
    votes = 0

    def __hash__(self):
        return 1


done, ballot, items, mailbox = False, Ballot(), collections.deque(), queue.Queue()
accepted, acks = {ballot: 0}, [True, True, False]


def flag():
    while not done:
        pass


def length():
    while len(items) < 1:
        pass


def majority():
    while ballot.votes <= Ballot.size / 2:
        continue


def dictionary():
    while accepted[ballot] < 2:
        pass


def all_acks():
    while sum(1 for ack in acks if ack) < 3:
        pass


def empty():
    while True:
        if mailbox.empty():
            continue
        return


def phase():
    """Prints in which part of its cycle the thread was."""
    global state
    state = 0
    while not done:
        state = (state + 1) % 5
    print("phase", state)


def drain():
    """Works in the same loop in which it waits, without a syscall."""
    work, total = [], 0
    for second in range(1, 5):
        threading.Timer(second, work.extend, [range(30)]).start()
    threading.Timer(4.02, lambda: print("left", len(work))).start()
    while not done:
        if work:
            total += work.pop()
    print("total", total)


def deadline():
    end = time.time() + 5
    while time.time() < end:
        pass


def several():
    threads = [threading.Thread(target=loop) for loop in (flag, length, empty)]
    for thread in threads:
        thread.start()
    majority()
    for thread in threads:
        thread.join()


def in_turn():
    """Waits in two loops in turn."""
    for _ in range(4):
        first, second = [], []
        threading.Timer(0.5, first.append, [1]).start()
        while not first:
            pass
        threading.Timer(0.5, second.append, [1]).start()
        while len(second) < 1:
            pass
    flag()


def short_waits():
    """Its own short timeouts keep their length after a loop."""
    flag()
    for _ in range(20):
        threading.Event().wait(0.005)


def compute():
    for _ in range(10_000_000):
        pass


def finish():
    global done
    for _ in range(5):
        time.sleep(1)
    done, ballot.votes, accepted[ballot], acks[2] = True, 2, 2, True
    items.append(1)
    mailbox.put(1)


start = time.monotonic()
threading.Thread(target=finish, daemon=True).start()
globals()[sys.argv[1]]()
print(f"{sys.argv[1]}: {time.monotonic() - start:.3f}")
