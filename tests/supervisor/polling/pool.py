"""Uses a pool and a queue of `multiprocessing`. Usage: pool.py START_METHOD|default"""

import multiprocessing
import sys

if __name__ == "__main__":
    context = multiprocessing.get_context(None if sys.argv[1] == "default" else sys.argv[1])
    with context.Pool(2) as pool:
        print(sum(pool.map(abs, range(-99, 1))))
        print(list(pool.imap(abs, [0, -1, -2])))
