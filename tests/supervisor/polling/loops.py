"""The loops of loops.c, in Python."""

import os
import sys
import time


def reopen():
    with open("content") as file:
        return file.read()


def main(kind, mode, amount, content):
    start = time.time()
    poll = {
        "clock": lambda: time.time() >= start + amount,
        "print": lambda: print(".", flush=True) or time.time() >= start + amount,
        "exists": lambda: os.path.exists("stop"),
        "tail": content.readline,
        "reopen": reopen,
    }[kind]
    rounds = 0
    if mode == "wait":
        while not poll():
            rounds += 1
    else:
        rounds = len({key: poll() for key in range(amount)})
    print(round((time.time() - start) * 1000), rounds)


with open("content") as followed:
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), followed)
