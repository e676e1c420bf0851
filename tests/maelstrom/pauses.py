# Answers any request with whether this process has once stood still for most of a second.
import json, sys, threading, time

longest = 0.0
last = 0.0


def watch():
    global longest, last
    while True:
        time.sleep(0.01)
        now = time.monotonic()
        longest, last = max(longest, now - last), now


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        last = time.monotonic()
        threading.Thread(target=watch, daemon=True).start()
        answer = {"type": "init_ok"}
    else:
        # The other thread may not have run since the pause.
        answer = {"type": "stood_still", "value": max(time.monotonic() - last, longest) > 0.8}
    answer["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
