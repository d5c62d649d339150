"""SQLAlchemy as a service that joins by SQL alone, without the package: see test/support/programs.ts."""

import sys
from contextlib import contextmanager, suppress
from types import SimpleNamespace

from sqlalchemy import create_engine, event, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


@contextmanager
def joined(session, ticket):
    with session.begin():
        last = session.scalar(text("SELECT nemcon.join(:ticket)"), {"ticket": ticket})
        yield
        session.flush()
        session.connection().exec_driver_sql(last)


class Base(DeclarativeBase):
    pass


class Sale(Base):
    __tablename__ = "sale"
    id: Mapped[str] = mapped_column(primary_key=True)


engine = create_engine("postgresql+psycopg:" + sys.argv[1].split(":", 1)[1])


def handle(session, request, id, fault):
    if fault == "late":
        event.listen(session, "before_commit", lambda _: session.add(Sale(id="late")))
    with joined(session, request.headers.get("Nemcon-Ticket")):
        session.add(Sale(id=id))
        if fault == "throw":
            session.flush()
            raise Exception("sold out")
        if fault == "swallow":
            with suppress(Exception):
                session.execute(text("SELECT 1 / 0"))


for line in sys.stdin:
    _, ticket, id, fault = line.rstrip("\n").split("\t")
    try:
        with Session(engine) as session:
            handle(session, SimpleNamespace(headers={"Nemcon-Ticket": ticket or None}), id, fault)
        print("ok", flush=True)
    except Exception as error:
        print(repr(error), flush=True)
