"""
The connection on which a source asks for decisions. It is outside the pool, which may be full of requests that wait for
a lock that is released only after the answer.
"""

import functools
import os
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from typing import Any

from .source import Source


class ExtraConnection:
    """Its users take turns, so that one connection serves them all."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._users: set[object] = set()
        self._turn = threading.Lock()
        self._connection: Any = None
        self._ending = ExitStack()

    @contextmanager
    def kept_open(self) -> Iterator[None]:
        user = object()
        self._users.add(user)
        try:
            yield
        finally:
            self._users.remove(user)
            if not self._users:
                with self._in_turn():
                    self._close()

    def scalar(self, query: str) -> Any:
        with self._in_turn():
            if self._connection is None:
                with suppress(Exception):
                    self._connection = self._connect()
            if self._connection is not None:
                return self._ask(query)
        # A server that has no room for another connection can still be asked through the pool.
        return self._source.scalar(query)

    def _connect(self) -> Any:
        with ExitStack() as opening:
            connection = opening.enter_context(self._source.connect_extra())
            if self._source.vendor == "mysql":
                # A weaker level sees an undecided part's writes, and a stronger one may wait for its locks.
                with closing(connection.cursor()) as cursor:
                    cursor.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
                connection.rollback()
            self._ending = opening.pop_all()
        return connection

    def _ask(self, query: str) -> Any:
        try:
            with closing(self._connection.cursor()) as cursor:
                cursor.execute(query)
                (value,) = cursor.fetchone()
            self._connection.rollback()
        except BaseException:
            self._close()
            raise
        return value

    def _close(self) -> None:
        self._connection = None
        with suppress(Exception):
            self._ending.close()

    @contextmanager
    def _in_turn(self) -> Iterator[None]:
        self._source.acquire(self._turn)
        try:
            yield
        finally:
            self._turn.release()


def extra_connection_of(source: Source) -> ExtraConnection:
    """A connection can't be shared with a forked process, or with the event loop of another thread."""
    return _shared(source, os.getpid(), threading.get_ident() if source.is_async else None)


@functools.lru_cache
def _shared(source: Source, process: int, thread: int | None) -> ExtraConnection:
    return ExtraConnection(source)
