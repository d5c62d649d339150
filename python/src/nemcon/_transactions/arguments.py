"""Checks how `atomic` and `transact` are called. Django's `atomic` suggests forms that could not run work again."""

import linecache
import re
import sys
from typing import Any

from .._errors import NemconError

NOT_GIVEN: Any = sentinel("NOT_GIVEN")


def check_work(name: str, work: object) -> None:
    """The method `name` must call this directly, since only its caller's source line reveals a decorator."""
    caller = sys._getframe(1).f_back
    line = linecache.getline(caller.f_code.co_filename, caller.f_lineno).strip() if caller else ""
    is_decorator = re.fullmatch(r"@[\w.]+\s*(#.*)?", line)
    if is_decorator or not callable(work):
        raise TypeError(
            f"service.{name} is neither a context manager nor a decorator. Call service.{name}(work) with a function."
        )


def given_key(key: str | None) -> str | None:
    if key is None:
        raise NemconError("INVALID_REQUEST", "With key=None a repeat would run again. Pass a str, or omit key.")
    return None if key is NOT_GIVEN else key
