"""An echo server that waits in kqueue, and kills a child in another session."""

import asyncio
import json
import os
import selectors
import subprocess
import sys

assert selectors.DefaultSelector is selectors.KqueueSelector
os.setpgrp()  # Launchers do this, and the leader of a session may not.


def kill_a_child():
    child = subprocess.Popen(["sleep", "99"], stdin=subprocess.DEVNULL, start_new_session=True)
    child.kill()
    assert child.wait() == -9


async def serve():
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async for line in lines:
        request = json.loads(line)
        body = request["body"]
        if body["type"] == "init":
            kill_a_child()
        else:
            await asyncio.sleep(0.1)
        body |= {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}))


asyncio.run(serve())
