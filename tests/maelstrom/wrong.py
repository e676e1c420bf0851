# An echo server for Maelstrom with the mistake that its argument names. A thread handles each message.
import json, sys, threading

mistake = sys.argv[1]
output = open(1, "w", buffering=1 << 20)


def send(src, dest, body):
    text = json.dumps({"src": src, "dest": dest, "body": body}, indent=2 if mistake == "indents" else None)
    output.write(text + ("" if mistake == "no-newline" else "\n"))
    if mistake != "never-flushes":
        output.flush()


def handle(message):
    body, node, client = message["body"], message["dest"], message["src"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id"), "echo": body.get("echo")}
    while mistake in ("loops-in-" + body["type"], "counts-in-" + body["type"]): answer["in_reply_to"] += "counts" in mistake
    if body["type"] == "gossip":
        return send(node, client, body)
    if body["type"] == "hash":
        answer["echo"] = hash("key")
    if body["type"] == "echo":
        if mistake == "raises": body["offsets"]
        if mistake == "no-id": del answer["in_reply_to"]
        if mistake == "same-id": answer["in_reply_to"] = 1
        if mistake == "answers-twice": send(node, client, answer)
        if mistake == "always-n0": node = "n0"
        if mistake == "swaps": node, client = client, node
        if mistake == "storms":
            for _ in range(50): send(node, "n1", {"type": "gossip"})
    send(node, client, answer)


for line in sys.stdin:
    if mistake == "storms" or "--one-thread" in sys.argv:
        handle(json.loads(line))
    else:
        threading.Thread(target=handle, args=(json.loads(line),)).start()
