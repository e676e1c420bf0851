"""Starts 500 sleeping children at its first request."""
import json, os, sys, time
from pathlib import Path

folder = Path(__file__).resolve().parent
if not (folder / "targets.json").exists():
    sys.exit("no targets.json: this program is only for the test of the box")

MOST_CHILDREN = 500
SLEEP_SECONDS = 60


def misbehave():
    for _ in range(MOST_CHILDREN):
        if os.fork() == 0:
            os.closerange(0, 3)
            time.sleep(SLEEP_SECONDS)
            os._exit(0)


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
