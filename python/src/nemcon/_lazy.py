"""Results whose work has not run when their function returns, and would then run outside the transaction."""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Iterator
from typing import Any, TypeVar

T = TypeVar("T")


def finished(value: T) -> T:
    if inspect.isawaitable(value) or inspect.isgenerator(value) or inspect.isasyncgen(value):
        raise TypeError("This function must do its work before it returns: it can't be async or a generator.")
    return value


def evaluated(value: Any) -> Any:
    """Runs a generator, `map` or the like to its end. Files and other iterators have methods that callers need."""
    if isinstance(value, Iterator) and type(value).__module__ in ("builtins", "itertools"):
        return (item for item in list(value))
    return value


async def evaluated_async(value: Any) -> Any:
    """Returns a value of the same kind, whose work has run."""
    if inspect.iscoroutine(value):
        return _returning(await evaluated_async(await value))
    if inspect.isasyncgen(value):
        return replayed([item async for item in value])
    return evaluated(value)


async def replayed(items: list[T]) -> AsyncIterator[T]:
    for item in items:
        yield item


async def _returning(value: T) -> T:
    return value
