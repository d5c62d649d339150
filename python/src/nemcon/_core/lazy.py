"""Results whose work has not run when their function returns, and would then run outside the transaction."""

import inspect
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from typing import Any


def finished[T](value: T) -> T:
    if inspect.isawaitable(value) or inspect.isgenerator(value) or inspect.isasyncgen(value):
        raise TypeError("This function must do its work before it returns: it can't be async or a generator.")
    return value


def evaluated(value: Any) -> Any:
    """Runs an iterator to its end, and returns one that gives the same items."""
    if inspect.isgenerator(value):
        return (item for item in list(value))
    if isinstance(value, Iterator) and not _is_file_or_result(value):
        return _Replay(value, list(value))
    return value


async def evaluated_async(value: Any) -> Any:
    """Returns a value of the same kind, whose work has run."""
    if inspect.iscoroutine(value):
        return _returning(await evaluated_async(await value))
    if inspect.isasyncgen(value):
        return replayed([item async for item in value])
    if isinstance(value, AsyncIterator) and not _is_file_or_result(value):
        return _AsyncReplay(value, [item async for item in value])
    return evaluated(value)


def each_within(body: Iterable[bytes], block: Callable[[], AbstractContextManager[None]]) -> Iterator[bytes]:
    """A server reads a body after its application has returned. That still belongs to the request."""
    chunks = iter(body)
    while True:
        with block():
            chunk = next(chunks, None)
        if chunk is None:
            return
        yield chunk


def _is_file_or_result(iterator: object) -> bool:
    """Their callers use methods that would find nothing after an iteration."""
    return hasattr(iterator, "read") or hasattr(iterator, "fetchall")


class _Exhausted:
    """Keeps the items of an iterator, and passes on its attributes."""

    def __init__(self, iterator: object, items: list[Any]) -> None:
        self._iterator = iterator
        self._items = iter(items)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._iterator, name)


class _Replay(_Exhausted, Iterator[Any]):
    def __next__(self) -> Any:
        return next(self._items)


class _AsyncReplay(_Exhausted, AsyncIterator[Any]):
    async def __anext__(self) -> Any:
        try:
            return next(self._items)
        except StopIteration:
            raise StopAsyncIteration from None


async def replayed[T](items: list[T]) -> AsyncIterator[T]:
    for item in items:
        yield item


async def _returning[T](value: T) -> T:
    return value
