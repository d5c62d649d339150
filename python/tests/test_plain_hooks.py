"""Without a ticket, a hook follows the local transaction around it or is refused."""

from contextlib import suppress
from functools import partial

import pytest
from conftest import started
from sqlalchemy import text
from sqlalchemy.orm import Session
from stacks import Alchemy, Regret, Stack, sell, sold
from test_send import Sale

import nemcon


def test_hooks_follow_a_session(alchemy: Alchemy) -> None:
    ran: list[str] = []

    def register(name: str) -> None:
        alchemy.service.after_commit(partial(ran.append, f"+{name}"))
        alchemy.service.on_abort(partial(ran.append, f"-{name}"))

    def handler() -> None:
        with Session(alchemy.engine) as session:
            with session.begin():
                alchemy.service.after_commit(lambda: 1 / 0)
                with session.begin_nested():
                    register("released")
                with suppress(Regret), session.begin_nested():
                    register("nested")
                    raise Regret
            session.execute(text("SELECT 1"))
            register("read")
            session.execute(text(sell("a")))
            register("written")
            session.rollback()
            session.add(Sale(id="a"))
            register("closed")

    assert (alchemy.call(handler)[0], ran) == (200, ["-nested", "+released", "+read", "-written", "-closed"])


def test_after_commit_follows_a_block_of_django() -> None:
    site = started("wsgi")
    ran: list[str] = []

    def handler() -> None:
        with site.transaction():
            site.service.after_commit(partial(ran.append, "committed"))
            with suppress(Regret), site.transaction():
                site.service.after_commit(partial(ran.append, "rolled back"))
                nemcon.after_commit(partial(ran.append, "at once"))
                raise Regret
            ran.append("open")

    site.configure()
    assert (site.call(handler)[0], ran) == (200, ["at once", "open", "committed"])


def test_on_abort_needs_atomic_where_no_rollback_is_reported(stack: Stack) -> None:
    def work() -> None:
        with stack.transaction() as run:
            run(sell("a"))
            nemcon.on_abort(print)

    def handler() -> None:
        with pytest.raises(nemcon.NemconError, match=r"on_abort can't follow.*service\.atomic"):
            work()
        stack.atomic(work)

    assert (stack.call(handler)[0], sold()) == (200, ["a"])


def test_only_the_services_after_commit_is_refused(sync_api: Alchemy) -> None:
    ran: list[int] = []
    with Session(sync_api.engine) as one, one.begin(), Session(sync_api.engine) as other, other.begin():
        with pytest.raises(nemcon.NemconError, match="after_commit can't follow"):
            sync_api.service.after_commit(partial(ran.append, 1))
        nemcon.after_commit(partial(ran.append, 2))
        assert ran == [2]
