"""The examples of docs/use/python-messaging.md. pytest runs them beside the package's own tests."""
import queue
import threading
import flask, pytest, sqlalchemy
import nemcon
import stacks
from asgiref.sync import sync_to_async
from django import db, http, urls
from nemcon.sqlalchemy import enlist
from sqlalchemy import event
from sqlalchemy.orm import Session
from test_django import Sale as Payment
from test_send import Sale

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
        nemcon.on_abort(lambda: announce("aborted"))

    with pytest.raises(ZeroDivisionError):
        service.atomic(lambda: [work(), 1 / 0])
    assert (announced.get(), cache) == ("aborted", {})
    service.atomic(work)
    assert (announced.get(), announced.get(), cache) == ("lamp", ["desk"], {"lamp": 35})
