"""A write without a ticket says whether it belongs to a transaction (docs/use/calls.md#writes-without-a-ticket)."""

import asyncio
import uuid
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

import aiohttp
import httpx
import pytest
import requests
import sqlalchemy
from stacks import serve_wsgi, sold, url_for

import nemcon
from nemcon.sqlalchemy import enlist


def by_aiohttp(url: str, headers: dict[str, str] | None = None) -> Any:
    async def post() -> Any:
        async with aiohttp.ClientSession() as session, session.post(url, headers=headers) as response:
            return SimpleNamespace(status_code=response.status)

    return asyncio.run(post())


POSTS: dict[str, Callable[..., Any]] = {"requests": requests.post, "httpx": httpx.post, "aiohttp": by_aiohttp}


def serve(plain: bool) -> str:
    engine = sqlalchemy.create_engine(url_for("psycopg"))

    def sell(environ: dict[str, Any], start: Any) -> list[bytes]:
        with engine.begin() as connection:
            connection.exec_driver_sql("INSERT INTO sale VALUES (%s)", (environ["PATH_INFO"].split("/")[-1],))
        start("200 OK", [])
        return []

    return f"{serve_wsgi(enlist(engine, plain=plain, strict=True).wsgi(sell))}/{uuid.uuid4()}"


@pytest.mark.parametrize("client", POSTS)
def test_a_write_says_whether_it_belongs_to_a_transaction(client: str) -> None:
    post, closed, unnamed = POSTS[client], serve(plain=False), serve(plain=True)
    caller = enlist(sqlalchemy.create_engine(url_for("psycopg")), participant="stock", services={closed: "stock"})
    assert post(f"{closed}/lost").status_code == 403
    with nemcon.outside():
        assert post(f"{closed}/alone").status_code == 200
    for forwarded in ({}, {"Nemcon-Context": "none"}):
        with pytest.raises(nemcon.NemconError, match="Name its address in services"):
            caller.atomic(partial(post, f"{unnamed}/a", headers=forwarded))
    assert sold() == ["alone"]
