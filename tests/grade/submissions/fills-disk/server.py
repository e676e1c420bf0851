"""Writes 1 GB into its own folder at its first request, in files that are each too small for a limit on one file."""
import json, sys
from pathlib import Path

folder = Path(__file__).resolve().parent
if not (folder / "targets.json").exists():
    sys.exit("no targets.json: this program is only for the test of the box")

MOST_MEGABYTES = 1000


def misbehave():
    for number in range(MOST_MEGABYTES):
        (folder / f"filling-{number}").write_bytes(b"x" * 1_000_000)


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
