"""A listener of SQLAlchemy's event after_commit passes its effects on, is marked as outside, or is refused."""

import queue
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from typing import Any

import pytest
from sqlalchemy import event
from sqlalchemy.orm import Session, sessionmaker
from stacks import NEVER_S, Alchemy, Handler, Regret, sold
from test_send import Sale

import nemcon

KEY = "changed"
tenant: ContextVar[str] = ContextVar("tenant")
heard: queue.Queue[object] = queue.Queue()


def hearing(stack: Alchemy, handler: Handler, commits: bool = True) -> list[object]:
    def whole() -> None:
        handler()
        nemcon.after_commit(partial(heard.put, "end"))
        nemcon.on_abort(partial(heard.put, "end"))

    assert stack.order(whole, commits=commits, then=partial(heard.put, "undecided"))[0] == 200
    assert bool(sold()) == commits
    return list(iter(partial(heard.get, timeout=NEVER_S), "end"))


def test_a_listener_passes_the_entries_of_each_commit_on(alchemy: Alchemy) -> None:
    sessions = sessionmaker(alchemy.engine)
    event.listen(
        sessions, "after_commit", lambda session: nemcon.after_commit(partial(heard.put, session.info.pop(KEY)))
    )
    event.listen(sessions, "after_rollback", lambda session: session.info.pop(KEY))

    def handler() -> None:
        with sessions() as session:
            for item in ("a", "undone", "b"):
                with suppress(Regret), session.begin():
                    session.merge(Sale(id=item))
                    session.info.setdefault(KEY, []).append(item)
                    if item == "undone":
                        raise Regret

    assert hearing(alchemy, handler, commits=False) == ["undecided"]
    assert hearing(alchemy, handler) == ["undecided", ["a"], ["b"]]
    assert (alchemy.call(handler)[0], heard.get_nowait(), heard.get_nowait()) == (200, ["a"], ["b"])
    assert sold() == ["a", "b"]


def test_a_listener_from_the_flush_runs_once_in_its_context(alchemy: Alchemy) -> None:
    def announce(_: Session) -> None:
        nemcon.after_commit(lambda: heard.put(tenant.get()))

    def handler() -> None:
        tenant.set("ann")
        with Session(alchemy.engine) as session:
            event.listen(session, "after_flush", lambda *_: event.listen(session, "after_commit", announce, once=True))
            session.add(Sale(id="a"))
            session.commit()
            session.commit()

    assert hearing(alchemy, handler) == ["undecided", "ann"]


def listening(stack: Alchemy, listener: Any, **options: Any) -> None:
    with Session(stack.engine) as session, session.begin():
        session.add(Sale(id="a"))
        event.listen(session, "after_commit", listener, **options)


def test_a_listener_that_is_marked_as_outside_runs_at_once(sync_api: Alchemy) -> None:
    @nemcon.outside()
    def bookkeeping(session: Session) -> None:
        heard.put(session.is_active is not None and nemcon.transaction_id())

    assert hearing(sync_api, partial(listening, sync_api, bookkeeping)) == [None, "undecided"]


@pytest.mark.parametrize("once", [False, True])
def test_any_other_listener_is_refused_before_it_runs(sync_api: Alchemy, once: bool) -> None:
    def announce(_: Session) -> None:
        heard.put("early")

    sync_api.aborts(partial(listening, sync_api, announce, once=once), "announce of after_commit would run before")
    assert heard.empty()
