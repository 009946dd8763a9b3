#!/usr/bin/python3
"""A client of one node of RabbitMQ: client.py IP quorum|mirrored VALUE_BYTES"""
import gc
import json
import signal
import sys

import pika
from pika.exceptions import AMQPError, UnroutableError

from padding import padded, unpadded

IP, KIND, LARGEST = sys.argv[1], sys.argv[2], int(sys.argv[3])
TIMEOUT_S = 1
PREFETCH_MAX = 65535
ARGUMENTS = {"x-queue-type": "quorum"} if KIND == "quorum" else {}
DURABLE = pika.BasicProperties(delivery_mode=2)

connection, channel, declared = None, None, set()


def connect():
    global connection, channel
    if connection is None or not channel.is_open:
        declared.clear()
        where = pika.ConnectionParameters(IP, socket_timeout=TIMEOUT_S, stack_timeout=TIMEOUT_S, heartbeat=0)
        connection = pika.BlockingConnection(where)
        channel = connection.channel()
        channel.confirm_delivery()


def take(queue, at_most):
    """Messages of the queue, and the delivery tag that acknowledges them all."""
    values, last = [], None
    if at_most > 1 and (waiting := channel.queue_declare(queue, passive=True).method.message_count):
        # In bulk, because a round trip for each message takes too long.
        channel.basic_qos(prefetch_count=min(waiting, PREFETCH_MAX))
        for method, _, body in channel.consume(queue, inactivity_timeout=TIMEOUT_S / 4):
            if method is None:
                break
            values.append(unpadded(body, LARGEST))
            last = method.delivery_tag
            if len(values) == waiting:
                break
        channel.cancel()
    while len(values) < at_most:
        method, _, body = channel.basic_get(queue)
        if method is None:
            break
        values.append(unpadded(body, LARGEST))
        last = method.delivery_tag
    return values, last


def answer(op):
    global connection
    f, queue = op["f"], f"{KIND}-{op['key']}"
    asked = False
    # The timer repeats, because pika suppresses some errors.
    signal.setitimer(signal.ITIMER_REAL, TIMEOUT_S, 0.2)
    try:
        connect()
        if queue not in declared:
            channel.queue_declare(queue, durable=True, arguments=ARGUMENTS)
            declared.add(queue)
        if f == "drain":
            # It takes several round trips, so connecting does not count.
            signal.setitimer(signal.ITIMER_REAL, TIMEOUT_S, 0.2)
        if f == "enqueue":
            asked = True
            channel.basic_publish("", queue, padded(op["value"], LARGEST), DURABLE, mandatory=True)
            return {"type": "ok"}
        # Unacknowledged messages return to the queue when the connection ends.
        values, last = take(queue, 1 if f == "dequeue" else sys.maxsize)
        if last is not None:
            asked = True
            channel.basic_ack(last, multiple=True)
        return {"type": "ok", "value": values if f == "drain" else values[0] if values else None}
    except UnroutableError:
        declared.discard(queue)
        return {"type": "fail", "error": "there is no such queue"}
    except (AMQPError, OSError) as error:
        connection = None
        return {"type": "info" if asked else "fail", "error": repr(error)}
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def expire(*_):
    raise TimeoutError(f"no answer within {TIMEOUT_S} s")


signal.signal(signal.SIGALRM, expire)
for line in sys.stdin:
    answered = answer(json.loads(line))
    if connection is None:
        # Closes the old connection, so that its unacknowledged messages return to their queue.
        channel = None
        gc.collect()
    print(json.dumps(answered), flush=True)
