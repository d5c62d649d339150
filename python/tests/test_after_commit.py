"""A listener of SQLAlchemy's event after_commit waits for the decision, or is named in a warning."""

import asyncio
import queue
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest
from sqlalchemy import event
from sqlalchemy.orm import Session, sessionmaker
from stacks import NEVER_S, Alchemy, Handler, Regret, sold
from test_send import Sale

import nemcon
from nemcon._adapters.sqlalchemy_listeners import popped_keys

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


def test_a_listener_waits_with_the_entries_of_each_commit(alchemy: Alchemy) -> None:
    sessions = sessionmaker(alchemy.engine)
    event.listen(sessions, "after_commit", lambda session: heard.put(session.info.pop(KEY, [])))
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
    is_async = alchemy.is_async

    def announce(_: Session) -> None:
        heard.put((tenant.get(), is_async and asyncio.get_running_loop().is_running()))

    def handler() -> None:
        tenant.set("ann")
        with Session(alchemy.engine) as session:
            event.listen(session, "after_flush", lambda *_: event.listen(session, "after_commit", announce, once=True))
            session.add(Sale(id="a"))
            session.commit()
            session.commit()

    assert hearing(alchemy, handler) == ["undecided", ("ann", is_async)]


def test_a_listener_that_needs_its_session_runs_at_once(sync_api: Alchemy, caplog: Any) -> None:
    def handler() -> None:
        sale = Sale(id="a")

        def bookkeeping(session: Session) -> None:
            heard.put(len(session.identity_map))

        def reading(_: Session) -> None:
            heard.put(sale.id)

        def popping(session: Session) -> None:
            heard.put(session.info.pop(KEY)[0].id)

        def passing(_: Session) -> None:
            nemcon.after_commit(partial(heard.put, sale.id))

        def namesake(_: Session) -> None:
            SimpleNamespace(after_commit=heard.put).after_commit("early")

        def waiting(_: Session) -> None:
            heard.put("late")

        with Session(sync_api.engine, info={KEY: [sale]}) as session, session.begin():
            session.add(sale)
            for listener in (bookkeeping, reading, popping, passing, namesake, waiting):
                event.listen(session, "after_commit", listener)

    assert hearing(sync_api, handler) == [1, "a", "a", "early", "undecided", "a", "late"]
    named = [text.split()[3].split(".")[-1] for text in caplog.messages if "NEMCON_EARLY_LISTENER" in text]
    assert named == ["bookkeeping", "reading", "popping", "namesake"]
    assert ["waiting" in text for text in caplog.messages if "NEMCON_LATE_LISTENER" in text] == [True]


@pytest.mark.parametrize(
    ("listener", "keys"),
    [
        (lambda *_: None, []),
        (lambda s: [s.info.pop("a"), s.info.pop("b", set()), s.info.pop(KEY, None)], ["a", "b", KEY]),
        (partial(lambda first, s: first(s.info.pop("a", {})), print), ["a"]),
        (lambda s: s.info.pop("a" + KEY), None),
        (lambda s: s.info.pop(KEY.upper()), None),
        (lambda s: s.info.get("a"), None),
        (lambda s: lambda: s, None),
        (lambda *given: given, None),
        (print, None),
    ],
)
def test_only_fixed_keys_are_handed_over(listener: Any, keys: list[str] | None) -> None:
    assert popped_keys(listener) == keys
