"""Stores the payload of each `echo` in the service that it names, and echoes what it reads back. It parses no number."""

import json
import re
import sys


def send(dest, body):
    print(f'{{"src":"n0","dest":"{dest}","body":{body}}}', flush=True)


def payload(line):
    return re.search(r'\["<",(.*),">"\]', line)[0]


def ask(service, fields):
    send(service, f'{{{fields},"key":1.50,"msg_id":1}}')
    return sys.stdin.readline()


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = f'"type":"{body["type"]}_ok","in_reply_to":{body["msg_id"]}'
    if body["type"] == "echo":
        value = payload(line)
        if service := body.get("service"):
            ask(service, f'"type":"write","value":{value}')
            assert "cas_ok" in ask(service, f'"type":"cas","from":{value},"to":{value}')
            value = payload(ask(service, '"type":"read"'))
        reply += f',"echo":{value}'
    send(message["src"], f"{{{reply}}}")
