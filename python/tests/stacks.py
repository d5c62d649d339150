"""Real web servers with each framework and driver. A request runs the function that the test has chosen."""

import asyncio
import dataclasses
import json
import os
import socket
import threading
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from importlib import import_module
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import ProxyHandler, Request, build_opener

import django
import fastapi
import flask
import psycopg
import sqlalchemy
import uvicorn
from django import db, http, urls
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.utils.deprecation import MiddlewareMixin
from sqlalchemy.ext.asyncio import create_async_engine
from werkzeug.serving import make_server

import nemcon
import nemcon.django
from nemcon.sqlalchemy import enlist

DATABASE = os.environ["DATABASE_URL"]
NEVER_S = 200.0

Run = Callable[[str], list[Any]]
Handler = Callable[[], Any]

admin = psycopg.connect(DATABASE, autocommit=True)
urlopen = build_opener(ProxyHandler({})).open


class Regret(Exception):
    """Rolls back whatever it leaves."""


class RejectedForm(Exception):
    """Each framework renders it with the status 200."""


def url_for(driver: str) -> str:
    return f"postgresql+{driver}:{DATABASE.split(':', 1)[1]}"


def file_of(participant: str) -> str:
    return os.path.join(os.environ["SQLITE_FOLDER"], f"{participant}.db")


def sell(id: object) -> str:
    return f"INSERT INTO sale (id) VALUES ('{id}')"


def sold() -> list[str]:
    """Takes the sales out, once every part has ended."""
    with admin.transaction():
        admin.execute("LOCK sale, sale_line")
        admin.execute("DELETE FROM sale_line")
        return sorted(id for (id,) in admin.execute("DELETE FROM sale RETURNING id"))


def serve_asgi(app: Any) -> str:
    listener = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(app, log_config=None))
    threading.Thread(target=server.run, args=([listener],), daemon=True).start()
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


def serve_wsgi(app: Any) -> str:
    server = make_server("127.0.0.1", 0, app, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.port}"


handlers: dict[int, Handler] = {}


def respond(number: int, plain: Callable[[str, int], Any], streamed: Callable[[Any], Any]) -> Any:
    """A handler returns a status, the chunks of a stream, or a JSON value."""
    value = handlers[number]()
    if isinstance(value, Iterator):
        return streamed(value)
    return plain(json.dumps(value), value if isinstance(value, int) else 200)


def forbid_sharing(stack: Stack, monkeypatch: Any) -> None:
    """The service no longer knows its participant, as one without a sidecar."""
    monkeypatch.delenv("NEMCON_PARTICIPANT", raising=False)
    stack.source.options = dataclasses.replace(stack.source.options, participant=None)


class Stack:
    url: str
    source: Any
    service: Any
    is_async = False
    participant = "stock"
    # The option of the transactions that `order` begins.
    shared: tuple[str, ...] = ()

    def transaction(self) -> Any:
        """A context manager for a local transaction, which gives a `Run`."""
        raise NotImplementedError

    def auto(self, sql: str) -> list[Any]:
        """Runs a statement with autocommit, and returns its first column."""
        raise NotImplementedError

    def start(self, job: Handler) -> Callable[[], Any]:
        """Runs a job in a thread or a task. The returned function waits for its end, and returns its value or error."""
        ended, results = threading.Event(), []

        def run() -> None:
            try:
                results.append(job())
            except Exception as error:
                results.append(error)
            ended.set()

        def result() -> Any:
            self.wait(ended)
            return results[0]

        if self.is_async:
            self.task = asyncio.create_task(sqlalchemy.util.greenlet_spawn(run))
        else:
            threading.Thread(target=run, daemon=True).start()
        return result

    def atomic(self, work: Handler, attempts: int = 1000) -> Any:
        if self.is_async:
            running = self.service.atomic_async(lambda: sqlalchemy.util.greenlet_spawn(work), attempts=attempts)
            return sqlalchemy.util.await_only(running)
        return self.service.atomic(work, attempts=attempts)

    def wait(self, event: threading.Event) -> None:
        if self.is_async and threading.current_thread() is not threading.main_thread():
            while not event.is_set():
                sqlalchemy.util.await_only(asyncio.sleep(0.001))
        assert event.wait(NEVER_S)

    def configure(self, **options: Any) -> None:
        self.source.options = dataclasses.replace(
            type(self.source.options)(wait_s=NEVER_S, participant=self.participant), **options
        )

    def request(self, handler: Handler | str) -> Request:
        if isinstance(handler, str):
            return Request(self.url + handler, method="POST")
        handlers[id(handler)] = handler
        return Request(f"{self.url}/run/{id(handler)}", method="POST")

    def call(self, handler: Handler | str, ticket: str | None = None) -> tuple[int, str]:
        """Returns the status, and the header Nemcon-Failure or else the body."""
        request = self.request(handler)
        if ticket is not None:
            request.add_header("Nemcon-Ticket", ticket)
        try:
            response = urlopen(request)
        except HTTPError as error:
            response = error
        with response:
            return response.status, response.headers["Nemcon-Failure"] or response.read().decode()

    def order(self, *calls: Handler | str, commits: bool = True, then: Handler = lambda: None) -> tuple[int, str]:
        """A careless caller, who ends the transaction as planned whatever the service answers."""
        answers: list[tuple[int, str]] = []

        def work(tx: nemcon.Transaction) -> None:
            left = iter(calls)
            answers.extend(tx.on(self.participant).invite(lambda ticket: self.call(next(left), ticket)) for _ in calls)
            then()
            if not commits:
                raise Regret

        with suppress(Regret, nemcon.TransactionAborted):
            nemcon.transact(work, timeout_s=NEVER_S, shared=self.shared)
        return answers[-1]

    def sold(self) -> list[str]:
        return sold()

    def keeps_meaning(self, handler: Handler | str, rows: list[str], status: int = 200) -> None:
        plain = self.call(handler)
        assert (plain[0], self.sold()) == (status, rows), "without a ticket"
        assert (self.order(handler), self.sold()) == (plain, rows), "committed"
        assert (self.order(handler, commits=False), self.sold()) == (plain, []), "aborted"

    def aborts(self, handler: Handler, cause: str) -> None:
        """The request fails although it catches the error, and its earlier write is undone."""

        def careless() -> Any:
            self.auto(sell("earlier"))
            with suppress(Exception):
                return handler()

        status, failure = self.order(careless)
        assert (status, self.sold()) == (500, [])
        assert cause in failure


def drop_proofs() -> None:
    """nemcon keeps the proofs of each process apart."""
    import_module("nemcon._core.run").PROCESS = uuid.uuid4().hex  # type: ignore[attr-defined]


def run_on(connection: sqlalchemy.Connection, sql: str) -> list[Any]:
    result = connection.exec_driver_sql(sql)
    return list(result.scalars()) if result.returns_rows else []


class Alchemy(Stack):
    def __init__(self, driver: str, **options: Any) -> None:
        self.is_async = "async" in driver
        create: Any = create_async_engine if self.is_async else sqlalchemy.create_engine
        self.given = create(self._url_for(driver), **options)
        self.engine: sqlalchemy.Engine = getattr(self.given, "sync_engine", self.given)
        self.service = enlist(self.given)
        self.source = self.service._source
        self.configure()
        self.url = self._serve_flask() if driver in ("psycopg2", "flask") else self._serve_fastapi()

    def _url_for(self, driver: str) -> str:
        return url_for(driver)

    def _serve_flask(self) -> str:
        app = flask.Flask(__name__)
        route = app.route("/run/<int:number>", methods=["GET", "POST"])
        route(lambda number: respond(number, flask.Response, flask.Response))
        app.register_error_handler(RejectedForm, lambda _: "rejected")
        return serve_wsgi(self.service.wsgi(app))

    def _serve_fastapi(self) -> str:
        def run(number: int) -> Any:
            return respond(number, fastapi.Response, fastapi.responses.StreamingResponse)

        async def run_async(number: int) -> Any:
            return await sqlalchemy.util.greenlet_spawn(run, number)

        def render(*_: Any) -> Any:
            return fastapi.Response("rejected")

        async def render_async(*_: Any) -> Any:
            return render()

        self.app = fastapi.FastAPI()
        self.app.add_exception_handler(RejectedForm, render_async if self.is_async else render)
        self.app.add_middleware(self.service.asgi)
        self.app.api_route("/run/{number}", methods=["GET", "POST"])(run_async if self.is_async else run)
        return serve_asgi(self.app)

    @contextmanager
    def transaction(self) -> Iterator[Run]:
        with self.engine.begin() as connection:
            yield lambda sql: run_on(connection, sql)

    def auto(self, sql: str) -> list[Any]:
        with self.engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
            return run_on(connection, sql)


def view(_: Any, number: int) -> Any:
    return respond(number, lambda body, status: http.HttpResponse(body, status=status), http.StreamingHttpResponse)


class RenderRejections(MiddlewareMixin):  # type: ignore[misc]
    def process_exception(self, _: Any, error: Exception) -> Any:
        return http.HttpResponse("rejected") if isinstance(error, RejectedForm) else None


address = urlsplit(DATABASE)
alias = {
    "ENGINE": "django.db.backends.postgresql",
    "NAME": address.path[1:],
    "USER": address.username,
    "HOST": address.hostname,
    "PORT": address.port,
}
on_sqlite = {
    "ENGINE": "django.db.backends.sqlite3",
    "NAME": file_of("shop"),
    "OPTIONS": {"transaction_mode": "IMMEDIATE", "timeout": NEVER_S},
}
# It is empty if MySQL is not installed.
MYSQL = os.environ.get("MYSQL_URL", "")
on_mysql = {
    "ENGINE": "django.db.backends.mysql",
    "NAME": "market",
    "USER": "root",
    "HOST": "127.0.0.1",
    "PORT": urlsplit(MYSQL).port,
}
settings.configure(
    DATABASES={
        "default": alias,
        "other": {**alias},
        "shop": on_sqlite,
        "shop_again": {**on_sqlite},
        "market": on_mysql,
        "market_again": {**on_mysql},
    },
    MIDDLEWARE=["nemcon.django.Middleware", f"{__name__}.RenderRejections"],
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["127.0.0.1"],
    SECRET_KEY="test",
)
django.setup()
urlpatterns = [urls.path("run/<int:number>", view)]


class Django(Stack):
    def __init__(self, interface: str) -> None:
        self.url = serve_asgi(get_asgi_application()) if interface == "asgi" else serve_wsgi(get_wsgi_application())
        self.source = nemcon.django._enlisted()
        self.service = nemcon.django.service

    @contextmanager
    def transaction(self) -> Iterator[Run]:
        with db.transaction.atomic(self.source.alias):
            yield self.auto

    def auto(self, sql: str) -> list[Any]:
        with db.connections[self.source.alias].cursor() as cursor:
            cursor.execute(sql)
            return [row[0] for row in cursor] if cursor.description else []

    def start(self, job: Handler) -> Callable[[], Any]:
        def closing() -> Any:
            try:
                return job()
            finally:
                db.connections[self.source.alias].close()

        return super().start(closing)
