"""The manual's examples of messages, keys and hooks. pytest runs them beside the package's own tests."""

import queue
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.request import Request

import flask
import nemcon
import pytest
import sqlalchemy
import stacks
from asgiref.sync import sync_to_async
from django import db, http, urls
from fastapi import Depends, FastAPI
from nemcon.sqlalchemy import enlist
from sqlalchemy import event
from sqlalchemy.orm import Session
from test_django import Sale as Payment
from test_send import Sale
from topics import Topic


@pytest.fixture
def engine(monkeypatch):
    monkeypatch.setenv("NEMCON_PARTICIPANT", "stock")
    engine = sqlalchemy.create_engine(stacks.url_for("psycopg"))
    yield engine
    engine.dispose()


def test_a_message_reaches_its_consumer(engine):
    service = enlist(engine)
    stopping = threading.Event()

    def Invoice(id):
        stopping.set()
        return Sale(id=f"{id} billed")

    # PAGE: def sell
    # PAGE: def bill
    assert stacks.sold() == ["lamp", "lamp billed"]


def test_more_requests_of_fastapi_than_connections():
    engine = sqlalchemy.create_engine(stacks.url_for("psycopg"), pool_size=2, max_overflow=0)
    service = enlist(engine, participant="stock")
    app = FastAPI()
    app.add_middleware(service.asgi)

    def get_db():
        with Session(engine) as db:
            db.get(Sale, "of the user")
            yield db
            db.commit()

    # PAGE: def create_sale
    url = stacks.serve_asgi(app)
    topic = Topic()
    topic.name = "sold"
    topic.news()
    with ThreadPoolExecutor(6) as threads:
        list(threads.map(lambda item: stacks.urlopen(Request(f"{url}/sales/{item}", b"")).read(), "abcdef"))
    assert stacks.sold() == sorted(body["item"] for body in topic.news()) == [*"abcdef"]
    engine.dispose()


def test_a_key_in_an_async_view_under_atomic_requests(monkeypatch):
    from nemcon.django import service

    def handle(event):
        # PAGE: def charge
        return result

    @db.transaction.non_atomic_requests
    async def view(request):
        return http.HttpResponse(await sync_to_async(handle)({"id": "e1"}))

    monkeypatch.setitem(db.connections.settings["default"], "ATOMIC_REQUESTS", True)
    stacks.urlpatterns.append(urls.path("charge", view))
    site = stacks.Django("asgi")
    site.configure()
    assert ([site.call("/charge") for _ in range(2)], stacks.sold()) == ([(200, "charged")] * 2, ["e1"])


def test_the_header(engine):
    # PAGE: nemcon.Idempotency
    app = flask.Flask(__name__)
    app.post("/")(nemcon.transaction_id)
    app.wsgi_app = service.wsgi(app.wsgi_app)
    ids = [app.test_client().post(headers={"Idempotency-Key": "1", "Authorization": user}).text for user in "aab"]
    assert ids[0] == ids[1] != ids[2]


SITE = """
import django, nemcon
from django import conf, http, test, urls
# PAGE: def user_of
conf.settings.configure(
    MIDDLEWARE=MIDDLEWARE, NEMCON=NEMCON, DATABASES={"default": ALIAS}, SECRET_KEY="test", ROOT_URLCONF="__main__",
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"], ALLOWED_HOSTS=["testserver"],
    SESSION_ENGINE="django.contrib.sessions.backends.signed_cookies",
)
django.setup()
from django.contrib.auth.models import User
from django.core.management import call_command
from nemcon.django import service
call_command("migrate", verbosity=0)
urlpatterns = [
    urls.path("buy", lambda _: http.HttpResponse(nemcon.transaction_id())),
    urls.path("webhooks/paid", lambda _: http.HttpResponse(service.transact(lambda _: "paid", key="e2"))),
]
client = test.Client(headers={"Idempotency-Key": "1"})
assert (client.post("/buy").status_code, client.post("/webhooks/paid").text) == (401, "paid")
client.force_login(User.objects.create(username="ann"))
assert ["Idempotent-Replayed" in client.post("/buy") for _ in range(2)] == [False, True]
"""


def test_the_header_with_the_users_of_django(monkeypatch):
    monkeypatch.setenv("NEMCON_PARTICIPANT", "stock")
    subprocess.run([sys.executable, "-B", "-c", f"ALIAS = {stacks.alias!r}{SITE}"], check=True)


def test_work_after_the_decision(engine):
    service = enlist(engine)
    cache = {}
    announced = queue.Queue()
    announce = announced.put
    # PAGE: def change_price

    def work():
        change_price()
        with Session(engine, info={"changed": ["desk"]}) as session, session.begin():
            # PAGE: def announce_changes
            pass
        nemcon.on_abort(lambda: announce("aborted"))

    with pytest.raises(ZeroDivisionError):
        service.atomic(lambda: [work(), 1 / 0])
    assert (announced.get(), cache) == ("aborted", {})
    service.atomic(work)
    assert (announced.get(), announced.get(), cache) == ("lamp", ["desk"], {"lamp": 35})
