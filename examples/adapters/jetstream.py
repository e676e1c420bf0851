"""An adapter for `workload g-set` on a NATS JetStream stream. Usage: jetstream.py HOST [init]"""

import asyncio
import json
import sys
from typing import Any

import nats  # type: ignore[import-not-found]

UNKNOWN = 13


async def perform(stream: Any, request: dict[str, Any]) -> dict[str, Any]:
    if request["type"] == "add":
        await stream.publish("set", json.dumps(request["element"]).encode(), timeout=2)
        return {"type": "add_ok"}
    last = (await stream.stream_info("set")).state.last_seq
    messages = await asyncio.gather(*(stream.get_msg("set", number) for number in range(1, last + 1)))
    return {"type": "read_ok", "value": [json.loads(message.data) for message in messages]}


async def main(host: str, verb: str = "serve") -> None:
    stream = (await nats.connect(f"nats://{host}:4222")).jetstream(timeout=2)
    if verb == "init":
        await stream.add_stream(name="set", subjects=["set"], num_replicas=3)
        print("ok")
        return
    # A blocking read would keep the driver from answering the server's pings.
    while line := await asyncio.to_thread(sys.stdin.readline):
        message = json.loads(line)
        request = message["body"]
        if request["type"] == "init":
            continue
        try:
            reply = await perform(stream, request)
        except (TimeoutError, nats.errors.Error) as error:
            reply = {"type": "error", "code": UNKNOWN, "text": type(error).__name__}
        reply["in_reply_to"] = request["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)


asyncio.run(main(*sys.argv[1:]))
