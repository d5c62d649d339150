"""FastAPI with an async engine of SQLAlchemy. Its greenlets let the other programs' code await."""

import asyncio
import socket
from typing import ClassVar

import fastapi
import httpx
import uvicorn
from drawn import HTTPX, by_aiohttp, by_async_httpx, by_requests, in_task_group, respond
from models import OnEngine, url_for
from nemcon.sqlalchemy import enlist
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.util import await_only, greenlet_spawn
from steps import PARTICIPANT, PORT


class Stack(OnEngine):
    CALLS: ClassVar = {
        "requests": lambda *call: await_only(asyncio.to_thread(by_requests, *call)),
        "httpx": lambda *call: await_only(by_async_httpx(*call)),
        "aiohttp": lambda *call: await_only(by_aiohttp(*call)),
    }
    TASKS: ClassVar = {
        "none": lambda jobs: [job() for job in jobs],
        "gather": lambda jobs: await_only(asyncio.gather(*map(greenlet_spawn, jobs))),
        "a task group": lambda jobs: await_only(in_task_group(map(greenlet_spawn, jobs))),
    }

    def transact(self, work, **options):
        return await_only(self.service.transact_async(lambda tx: greenlet_spawn(work, tx), **options))

    def atomic(self, work):
        return await_only(self.service.atomic_async(lambda: greenlet_spawn(work)))

    def blocking(self, work):
        return await_only(asyncio.to_thread(work))

    def execute(self, sql):
        try:
            loop = asyncio.get_running_loop()
        except RuntimeError:
            # The function of nemcon.transact runs in a thread.
            return asyncio.run_coroutine_threadsafe(greenlet_spawn(self.execute, sql), self.loop).result()
        assert loop is self.loop
        return super().execute(sql)

    def call(self, method, url, body):
        async def send():
            async with httpx.AsyncClient(**HTTPX) as client:
                await client.request(method, url, content=body)

        await_only(send())

    def response(self, status):
        return fastapi.Response(status_code=status)


engine, second = (create_async_engine(url_for("asyncpg", "asyncmy")) for _ in range(2))
stack = Stack(enlist(engine, participant=PARTICIPANT), engine.sync_engine, second.sync_engine)
app = fastapi.FastAPI()
app.add_middleware(stack.service.asgi)


@app.api_route("/{path:path}", methods=["GET", "POST"])
async def view(path: str, request: fastapi.Request):
    stack.loop = asyncio.get_running_loop()
    return fastapi.Response(*await greenlet_spawn(respond, stack, path, await request.body()))


listener = socket.create_server(("127.0.0.1", PORT))
print(PORT, flush=True)
uvicorn.Server(uvicorn.Config(app, log_config=None)).run([listener])
