"""An adapter that types requests into splitbrain's own `client`. Usage: adapter.py SERVER_ID CLIENT_OPTION..."""

import json
import subprocess
import sys

UNKNOWN = 13
ERRORS = {"KEY_DOES_NOT_EXIST": 20, "PRECONDITION_FAILED": 22}
LINES = {"read": "get {key}", "write": "put {key} {value}", "cas": "cas {key} {from} {to}"}


def reply_to(kind: str, answer: str) -> dict[str, object]:
    if answer == "success":
        return {"type": f"{kind}_ok"}
    if answer.isdigit():
        return {"type": "read_ok", "value": int(answer)}
    return {"type": "error", "code": ERRORS.get(answer, UNKNOWN), "text": answer}


def main(server: str, *options: str) -> None:
    name = json.loads(sys.stdin.readline())["src"]
    command = ["client", name.removeprefix("c"), *options]
    client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert client.stdin and client.stdout
    print(f"reconnect {server}", file=client.stdin)
    for line in sys.stdin:
        request = json.loads(line)["body"]
        print(LINES[request["type"]].format_map(request), file=client.stdin, flush=True)
        answer = client.stdout.readline().strip()
        if not answer:
            sys.exit("the client has exited")
        print(json.dumps({"body": {"in_reply_to": request["msg_id"], **reply_to(request["type"], answer)}}), flush=True)


main(*sys.argv[1:])
