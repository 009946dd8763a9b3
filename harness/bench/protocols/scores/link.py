"""A cache's session with the database: calls, renewals, invalidations and reconnection."""

import asyncio
import itertools

from copies import Copies, lease_clock
from wire import LEASE_S, MAX_LINE_BYTES, Json, RequestError, receive, send

# A goal may have to wait a whole lease for another cache.
CALL_TIMEOUT_S = 2 * LEASE_S
RENEW_EVERY_S = LEASE_S / 4
CONNECT_TIMEOUT_S = 1.0
RECONNECT_AFTER_S = 0.2


def unanswered(operation: str, reason: str) -> RequestError:
    if operation == "goal":
        return RequestError(504, reason, definite=False)
    return RequestError(503, reason)


class Link:
    def __init__(self, host: str, port: int) -> None:
        self.address = (host, port)
        self.copies = Copies()
        self.writer: asyncio.StreamWriter | None = None
        self.call_ids = itertools.count()
        self.calls: dict[int, asyncio.Future[Json | None]] = {}

    async def call(self, operation: str, **arguments: object) -> Json:
        if self.writer is None:
            raise RequestError(503, "no connection to the database")
        call_id = next(self.call_ids)
        self.calls[call_id] = asyncio.get_running_loop().create_future()
        send(self.writer, {"op": operation, "id": call_id, **arguments})
        try:
            async with asyncio.timeout(CALL_TIMEOUT_S):
                reply = await self.calls[call_id]
        except TimeoutError:
            raise unanswered(operation, "the database did not answer in time") from None
        finally:
            del self.calls[call_id]
        if reply is None:
            raise unanswered(operation, "the connection to the database broke")
        if "error" in reply:
            raise RequestError(reply["status"], reply["error"])
        return reply

    async def maintain(self) -> None:
        while True:
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_S):
                    reader, writer = await asyncio.open_connection(*self.address, limit=MAX_LINE_BYTES)
                # In Python 3.11, a task group that has failed leaves its task cancelled, which breaks later timeouts.
                await asyncio.create_task(self.run_session(reader, writer))
            except* (OSError, ValueError, RequestError) as errors:
                print(f"no session: {errors.exceptions[0]!r}", flush=True)
            await asyncio.sleep(RECONNECT_AFTER_S)

    async def run_session(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.copies = Copies()
        self.writer = writer
        print("session opened", flush=True)
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self.listen(reader, writer))
                tasks.create_task(self.keep_lease())
        finally:
            self.writer = None
            writer.transport.abort()
            for call_id in self.calls:
                self.finish(call_id, None)

    async def keep_lease(self) -> None:
        while True:
            asked_at = lease_clock()
            await self.call("renew")
            self.copies.renew(asked_at)
            await asyncio.sleep(RENEW_EVERY_S)

    async def listen(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            message = await receive(reader)
            if message["op"] == "invalidate":
                self.copies.invalidate(message["match"], message["sequence"])
                send(writer, {"op": "invalidated", "id": message["id"]})
            else:
                self.finish(message["id"], message)

    def finish(self, call_id: int, reply: Json | None) -> None:
        call = self.calls.get(call_id)
        if call is not None and not call.done():
            call.set_result(reply)
