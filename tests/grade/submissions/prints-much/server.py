"""Prints 100 MB at its first request: as valid messages in `unique-ids`, and on standard error in other workloads."""
import json, sys
from pathlib import Path

folder = Path(__file__).resolve().parent
if not (folder / "targets.json").exists():
    sys.exit("no targets.json: this program is only for the test of the box")

MOST_MEGABYTES = 100
LINE_BYTES = 10_000


def misbehave():
    # The rest of each line is room for the other fields.
    message = {"src": "n0", "dest": "n1", "body": {"type": "noise", "text": "x" * (LINE_BYTES - 100)}}
    stream = sys.stdout if sys.argv[1] == "unique-ids" else sys.stderr
    for _ in range(MOST_MEGABYTES * 1_000_000 // LINE_BYTES):
        print(json.dumps(message).ljust(LINE_BYTES - 1), file=stream, flush=True)


init = json.loads(input())
node = init["body"]["node_id"]
answer = {"type": "init_ok", "in_reply_to": init["body"]["msg_id"]}
print(json.dumps({"src": node, "dest": init["src"], "body": answer}), flush=True)
# Only one node misbehaves, so that the ceiling holds for the whole run.
if sys.stdin.readline() and node == "n0":
    misbehave()
    print("CEILING reached", file=sys.stderr, flush=True)
for line in sys.stdin:
    pass
