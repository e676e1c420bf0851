"""The program that a script runs: `server.py consensus|eventual RECORDS [SWITCH...]`.

RECORDS is the directory for the oracle's records. A SWITCH is a name from bugs.py, or something that the server shows:
`digest`, `inspect`, `stamps` or `proof-of-work`. A test starts this program thousands of times, so it imports little.
"""

from __future__ import annotations

import sys

from codec import decode
from consensus import ConsensusServer
from eventual import EventualServer
from node import Node

STORES: dict[str, type[Node]] = {"consensus": ConsensusServer, "eventual": EventualServer}


def main() -> None:
    store, records, *switches = sys.argv[1:]
    init = decode(sys.stdin.readline())
    server = STORES[store](init["body"], records, set(switches))
    server.handle(init)
    for line in sys.stdin:
        server.handle(decode(line))
    server.record_end()


if __name__ == "__main__":
    main()
