"""The examples of python/README.md and examples/recipes/locks.md. pytest runs them beside the package's own tests."""

import os
import threading

import fastapi
import flask
import nemcon
import pytest
import requests
import sentry_sdk
import sqlalchemy
import stacks
from django.conf import settings

lamp = threading.Lock()


def selling(url, item):
    engine = sqlalchemy.create_engine(url.replace("postgres:", "postgresql+psycopg:"))

    def save():
        with engine.begin() as connection:
            return connection.exec_driver_sql(stacks.sell(item)).rowcount

    return engine, save


def enlisted(url):
    engine, save = selling(url, "a")
    # PAGE: enlist(engine)
    return service, save


@pytest.fixture
def stock_url():
    service, reserve = enlisted(stacks.DATABASE)
    app = fastapi.FastAPI()
    app.post("/reserve")(reserve)
    # PAGE: add_middleware
    return stacks.serve_asgi(app)


def test_an_enlisted_caller_and_a_fastapi_service(stock_url):
    from nemcon.sqlalchemy import enlist

    for rows in (["a"], []):
        engine, save_order = selling(os.environ["ORDERS_URL"], "b")
        # PAGE: service.transact(place_order
        assert (order_id, stacks.sold()) == (1, rows)

    def fail(tx):
        requests.post(f"{stock_url}/reserve").raise_for_status()
        raise ValueError("the card was refused")

    with pytest.raises(ValueError, match="refused"):
        service.transact(fail)
    assert stacks.sold() == []


def test_a_caller_with_explicit_tickets(stock_url):
    service, save_order = enlisted(os.environ["ORDERS_URL"])
    for rows in (["a"], []):
        # PAGE: nemcon.transact(place_order
        assert (order_id, stacks.sold()) == (1, rows)


def test_flask():
    service, reserve = enlisted(stacks.DATABASE)
    app = flask.Flask(__name__)
    app.post("/reserve")(lambda: [reserve()])
    # PAGE: service.wsgi
    stack = stacks.Stack()
    stack.url = stacks.serve_wsgi(app)
    stack.keeps_meaning("/reserve", ["a"])


def test_django_is_tested_with_the_settings_of_the_page():
    MIDDLEWARE = ["stacks.RenderRejections"]
    # PAGE: MIDDLEWARE.insert
    assert MIDDLEWARE == settings.MIDDLEWARE


def test_a_join_through_the_sidecar():
    def callee(ticket):
        # PAGE: nemcon.join(ticket)
        pass

    nemcon.transact(lambda tx: tx.on("stock").invite(callee))
    assert stacks.sold() == ["lamp"]


def test_a_lock_outside_the_database_lasts_until_the_decision():
    lock_for = {"lamp": lamp}.get
    # PAGE: class Hold

    def buy():
        for _ in range(2):
            with locked("lamp"):
                (count,) = stack.auto("SELECT count(*) FROM sale")
                stack.auto(stacks.sell(count))

    def start_plain_buyer():
        assert lamp.locked()
        buyers.append(stacks.Stack().start(lambda: stack.call(buy)))

    buyers = []
    for stack in (stacks.Alchemy("psycopg"), stacks.Django("wsgi")):
        for commits, rows in ((True, "0123"), (False, "01")):
            assert stack.order(buy, commits=commits, then=start_plain_buyer)[0] == 200
            assert (buyers.pop()()[0], stacks.sold(), lamp.locked()) == (200, [*rows], False)

    with lamp, pytest.raises(TimeoutError), locked("lamp", timeout_s=0.001):
        pass

    def count_once():
        with locked("lamp"):
            stack.auto("SELECT count(*) FROM sale")

    stack = stacks.Alchemy("psycopg", isolation_level="REPEATABLE READ")
    stack.aborts(count_once, 'isolation="read committed"')
    stack.configure(isolation="read committed")
    stack.keeps_meaning(buy, ["0", "1"])


def test_sentry_exports_no_ticket():
    events = []
    options = {
        "dsn": "",
        "spotlight": False,
        "attach_stacktrace": True,
        "before_send": lambda event, hint: events.append(event),
    }
    # PAGE: sentry_sdk.init
    stack = stacks.Django("wsgi")

    def call(ticket):
        stack.call(lambda: sentry_sdk.capture_message("sold out"), ticket)
        return ticket

    ticket = nemcon.transact(lambda tx: tx.on("stock").invite(call))
    assert "Nemcon-Ticket" in str(events)
    assert ticket not in str(events)
