"""python/run-tests starts the database and the cluster, and runs these tests."""

import functools
import json
import os
import shlex
from collections.abc import Iterator
from contextlib import suppress
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import pytest
from django.db.backends.postgresql.base import DatabaseWrapper
from stacks import Alchemy, Django, Stack, admin, sold, urlopen
from topics import Topic

from nemcon._core import warnings

# Requests without a ticket are the judge of many tests.
os.environ["NEMCON_PLAIN"] = "/"

IN_SOAK = os.environ.get("TIER") == "soak"
DRIVERS = ["psycopg", "psycopg2", "asyncpg", *(["psycopg_async"] if IN_SOAK else [])]
INTERFACES = ["wsgi", "asgi"]


def clear_leftovers() -> None:
    """The runs of python/mutate share their servers. What one mutant has left must not fail the tests of the next."""
    url = f"{os.environ['NEMCON_URL']}/v1/transactions"
    for each in json.load(urlopen(url))["transactions"]:
        if "endedAt" not in each:
            with suppress(HTTPError):
                urlopen(Request(f"{url}/{each['transaction']}/abort", b"{}", {"Content-Type": "application/json"}))
    admin.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
    admin.execute("DROP FUNCTION IF EXISTS act")
    sold()


admin.execute("""CREATE TABLE IF NOT EXISTS sale_line (
  sale text REFERENCES sale DEFERRABLE INITIALLY DEFERRED, place int UNIQUE DEFERRABLE INITIALLY IMMEDIATE)""")
admin.execute(
    "CREATE OR REPLACE FUNCTION sell(text) RETURNS text LANGUAGE sql AS 'INSERT INTO sale VALUES ($1) RETURNING id'"
)
if "MUTANT_UNDER_TEST" in os.environ:
    clear_leftovers()


@pytest.fixture(autouse=True)
def forget_warnings() -> None:
    warnings._minutes.clear()


@pytest.fixture(autouse=True)
def forget_djangos_pool() -> None:
    """A server's thread that closes its connection late makes the pool of an earlier test anew."""
    if pool := DatabaseWrapper._connection_pools.pop("default", None):
        pool.close()


@pytest.fixture
def topic() -> Topic:
    return Topic()


@functools.cache
def started(name: str) -> Stack:
    return Django(name) if name in INTERFACES else Alchemy(name)


def each(request: Any) -> Iterator[Stack]:
    stack = started(request.param)
    stack.configure()
    yield stack
    sold()


stack = pytest.fixture(each, name="stack", params=DRIVERS + INTERFACES if IN_SOAK else ["psycopg2", "asyncpg", "wsgi"])
# For rules whose code all stacks share.
any_stack = pytest.fixture(each, name="any_stack", params=DRIVERS + INTERFACES if IN_SOAK else ["psycopg"])
threaded = pytest.fixture(each, name="threaded", params=["psycopg", "psycopg2", *INTERFACES])
alchemy = pytest.fixture(each, name="alchemy", params=DRIVERS)
sync_api = pytest.fixture(each, name="sync_api", params=["psycopg"])
async_api = pytest.fixture(each, name="async_api", params=["asyncpg", "psycopg_async"])
site = pytest.fixture(each, name="site", params=INTERFACES)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Prints a failure when it happens. pytest keeps it until the end of the run."""
    if report.failed:
        command = f"bash python/run-tests {shlex.quote(report.nodeid)}"
        print(f"\nFAILED {report.nodeid}\n{report.longreprtext}\nTo repeat it: {command}", flush=True)
