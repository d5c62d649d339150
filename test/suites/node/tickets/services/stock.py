"""B: reserves with SQLAlchemy, and calls C with a further ticket, which it gets over HTTP."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import ProxyHandler, Request, build_opener

from sqlalchemy import create_engine, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entry"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)


engine = create_engine(os.environ["DATABASE"].replace("postgres:", "postgresql+psycopg:"))
opener = build_opener(ProxyHandler({}))


def post(url, ticket, body):
    headers = {"Nemcon-Ticket": ticket, "Content-Type": "application/json"}
    with opener.open(Request(url, json.dumps(body).encode(), headers), timeout=10) as response:
        return json.loads(response.read() or "{}")


def reserve(order, ticket):
    nemcon = f"http://{os.environ['COORDINATOR']}/v1/transactions"
    transaction = post(f"{nemcon}/join", ticket, {})["transaction"]
    with Session(engine) as db, db.begin():
        last = db.scalar(text("SELECT nemcon.join(:ticket)"), {"ticket": ticket})
        db.add(Entry(id=order))
        db.execute(text("UPDATE item SET sold = sold + 1 WHERE id = :id"), {"id": order % 5})
        db.flush()
        db.connection().exec_driver_sql(last)
    given = post(f"{nemcon}/{transaction}/branches/ledger", ticket, {"operations": [{"ticket": {}}]})
    post(f"{os.environ['NEXT']}/{order}", given["results"][0]["rows"][0][0], {})
    post(f"{nemcon}/leave", ticket, {})


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            reserve(int(self.path[1:]), self.headers["Nemcon-Ticket"])
            self.send_response(204)
        except Exception:
            self.send_response(500)
        self.end_headers()

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 64
server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler)
print("ready", flush=True)
server.serve_forever()
