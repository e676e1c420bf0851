"""Publishes MESSAGE to a quorum queue, or prints the queue's messages. Usage: rabbitmq.py SERVER [MESSAGE]"""

import sys

import pika  # type: ignore[import-not-found]

channel = pika.BlockingConnection(pika.ConnectionParameters(sys.argv[1])).channel()
channel.queue_declare("q", durable=True, arguments={"x-queue-type": "quorum"})
if len(sys.argv) > 2:
    channel.confirm_delivery()
    channel.basic_publish("", "q", sys.argv[2])
else:
    print(*[body.decode() for body in iter(lambda: channel.basic_get("q")[2], None)])
