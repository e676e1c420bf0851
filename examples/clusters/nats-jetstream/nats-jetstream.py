"""A client of the stream. Usage: nats-jetstream.py init SERVER | put SERVER VALUE | list SERVER"""

import asyncio
import sys

import nats  # type: ignore[import-not-found]


async def main(verb: str, server: str, value: str = "") -> None:
    stream = (await nats.connect(f"nats://{server}:4222")).jetstream()
    if verb == "init":
        await stream.add_stream(name="t", subjects=["t"], num_replicas=3)
        print("ok")
    elif verb == "put":
        # The id lets the server discard a message that a retry sends again.
        await stream.publish("t", value.encode(), headers={"Nats-Msg-Id": value})
        print("ok")
    elif verb == "list":
        last = (await stream.stream_info("t")).state.last_seq
        print(*[(await stream.get_msg("t", number)).data.decode() for number in range(1, last + 1)])
    else:
        sys.exit(__doc__)


asyncio.run(main(*sys.argv[1:]))
