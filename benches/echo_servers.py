"""Echo servers in two common styles: `threads` starts a thread for each request, and `asyncio` a task."""

import asyncio
import json
import sys
import threading


def answer(line: str | bytes) -> None:
    request = json.loads(line)
    body = request["body"] | {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    sys.stdout.write(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}) + "\n")
    sys.stdout.flush()


async def answer_in_task(line: bytes) -> None:
    answer(line)


async def serve_with_tasks() -> None:
    reader = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async with asyncio.TaskGroup() as tasks:
        async for line in reader:
            tasks.create_task(answer_in_task(line))


if sys.argv[1] == "asyncio":
    asyncio.run(serve_with_tasks())
else:
    for request_line in sys.stdin:
        threading.Thread(target=answer, args=(request_line,)).start()
