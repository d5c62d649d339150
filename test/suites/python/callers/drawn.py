"""The programs of test/contract/drawn-programs.ts, and the routes of all stacks."""

import asyncio
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import date

import aiohttp
import httpx
import nemcon
import requests
from steps import PORT, Steps, noting
from werkzeug.serving import make_server

# Its workers serve one request after another.
executor = ThreadPoolExecutor(2)
# Loading the certificates would take longer than a call.
HTTPX = {"verify": False, "trust_env": False, "timeout": None, "follow_redirects": True}


def check(status, text):
    if status != 200:
        raise ValueError(text)


def by_requests(url, body):
    response = requests.post(url, data=body)
    check(response.status_code, response.text)


def by_httpx(url, body):
    with httpx.Client(**HTTPX) as client:
        response = client.post(url, content=body)
    check(response.status_code, response.text)


async def by_async_httpx(url, body):
    async with httpx.AsyncClient(**HTTPX) as client:
        response = await client.post(url, content=body)
    check(response.status_code, response.text)


async def by_aiohttp(url, body):
    async with aiohttp.request("POST", url, data=body) as response:
        check(response.status, await response.text())


def in_threads(jobs):
    errors = []

    def run(job):
        try:
            job()
        except Exception as error:
            errors.append(error)

    threads = [threading.Thread(target=run, args=[job]) for job in jobs]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


async def in_task_group(coroutines):
    async with asyncio.TaskGroup() as group:
        for coroutine in coroutines:
            group.create_task(coroutine)


CALLS = {"requests": by_requests, "httpx": by_httpx, "aiohttp": lambda *call: asyncio.run(by_aiohttp(*call))}
TASKS = {
    "none": lambda jobs: [job() for job in jobs],
    "threads": in_threads,
    "an executor": lambda jobs: list(executor.map(lambda job: job(), jobs)),
    "asyncio's threads": lambda jobs: asyncio.run(in_task_group(map(asyncio.to_thread, jobs))),
}
RESULTS = {
    "a dictionary": {"id": 2**53 + 1, "total": 9.0, "items": ["lamp", None]},
    "a tuple": (7, "placed"),
    "a date": date(2020, 1, 1),
}


def drawn(stack, body):
    asked, answer = json.loads(body), {"runs": 0, "ended": "returned", "detail": ""}

    def work(_=None):
        answer["runs"] += 1
        stack.CONNECTIONS["a model"](asked["first"])
        write, post = stack.CONNECTIONS[asked["connection"]], getattr(stack, "CALLS", CALLS)[asked["call"]]
        jobs = [lambda: write(asked["second"]), lambda: post(asked["url"], asked["body"])]
        getattr(stack, "TASKS", TASKS)[asked["task"]](jobs)
        if asked["ending"] == "throw":
            raise ValueError("the order has failed")
        if asked["ending"] == "rollback-only":
            nemcon.set_rollback_only()
        return stack.response(402) if asked["ending"] == "a response" else RESULTS[asked["result"]]

    with noting(answer):
        answer["value"] = repr(stack.transact(work, key=asked["key"], timeout_s=200) if asked["key"] else work())
    return answer, 200


def respond(stack, path, body):
    """Returns a JSON text and its status."""
    routes = {"drawn": drawn, "transact": lambda *given: Steps(*given).transact()}
    answer, status = routes.get(path, lambda *given: Steps(*given).serve())(stack, body)
    return "" if answer is None else json.dumps(answer), status


def serve_wsgi(app):
    server = make_server("127.0.0.1", PORT, app, threaded=True)
    print(PORT, flush=True)
    server.serve_forever()
