"""
Finds out whether a listener of SQLAlchemy's event after_commit keeps its meaning when it runs later, in another thread.

By then the session has gone on working, and its objects have expired. So the listener may use the session only
to pop entries of `info`, which can be handed over at the commit. Code that is not recognised counts as needing it.
"""

import dis
import functools
import inspect
from collections.abc import Iterator
from contextlib import suppress
from types import CodeType
from typing import Any

import sqlalchemy
from sqlalchemy.orm import InstanceState, Session

HOOKS = {"after_commit", "on_abort", "after_decision"}
SEARCH_DEPTH = 4


def function_of(listener: Any) -> tuple[Any, int]:
    """Returns the plain function, and the position of its parameter for the session."""
    if isinstance(listener, functools.partial):
        function, position = function_of(listener.func)
        return function, position + len(listener.args)
    return (listener.__func__, 1) if inspect.ismethod(listener) else (listener, 0)


def passes_effects_on(listener: Any) -> bool:
    function, _ = function_of(listener)
    return inspect.isfunction(function) and not HOOKS.isdisjoint(function.__code__.co_names)


def popped_keys(listener: Any) -> list[Any] | None:
    """The keys of its calls `session.info.pop(key)`, or None if it uses the session in any other way."""
    function, position = function_of(listener)
    loads = _key_loads(function.__code__, position) if inspect.isfunction(function) else None
    if loads is None:
        return None
    keys = [function.__globals__.get(each.argval) if each.opname == "LOAD_GLOBAL" else each.argval for each in loads]
    return keys if all(isinstance(key, str) for key in keys) else None


@functools.lru_cache(maxsize=256)
def _key_loads(code: CodeType, position: int) -> list[dis.Instruction] | None:
    parameters = inspect.getargs(code)
    name = parameters.args[position] if position < code.co_argcount else parameters.varargs
    if name is None or name in code.co_cellvars:
        return None
    steps = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
    loads = []
    for at, step in enumerate(steps):
        # Newer versions of Python fuse the instructions for two variables.
        names = step.argval if isinstance(step.argval, tuple) else (step.argval,)
        if "FAST" in step.opname and name in names:
            if name in names[:-1] or not _pops_fixed_key(steps[at + 1 : at + 6]):
                return None
            loads.append(steps[at + 3])
    return loads


def _pops_fixed_key(steps: list[dis.Instruction]) -> bool:
    if [each.argval for each in steps[:2] if each.opname in ("LOAD_ATTR", "LOAD_METHOD")] != ["info", "pop"]:
        return False
    key, after, *rest = steps[2:]
    # A default is a constant, an empty literal or a call such as set(). Anything else may go on to compute the key.
    is_default = after.opname in ("LOAD_CONST", "LOAD_SMALL_INT", "LOAD_GLOBAL") or after.opname.startswith("BUILD_")
    is_call = "CALL" in after.opname or (is_default and "CALL" in rest[0].opname)
    return key.opname in ("LOAD_CONST", "LOAD_GLOBAL") and is_call


def reaches_session(value: object, depth: int = SEARCH_DEPTH) -> bool:
    """Whether the value holds a session, or an object that its session expires at a commit."""
    if isinstance(value, Session):
        return True
    if isinstance(state := sqlalchemy.inspect(value, raiseerr=False), InstanceState):
        return state.session is not None and state.session.expire_on_commit
    return depth > 0 and any(reaches_session(each, depth - 1) for each in _members_of(value))


def _members_of(value: Any) -> Iterator[object]:
    if isinstance(value, dict):
        yield from [*value, *value.values()]
    elif isinstance(value, list | tuple | set | frozenset):
        yield from list(value)
    elif isinstance(value, functools.partial):
        yield from (value.func, *value.args, *value.keywords.values())
    elif inspect.ismethod(value):
        yield from (value.__func__, value.__self__)
    elif inspect.isfunction(value):
        yield from (*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values())
        for cell in value.__closure__ or ():
            # A variable may have no value yet.
            with suppress(ValueError):
                yield cell.cell_contents
    elif not (inspect.ismodule(value) or inspect.isclass(value)):
        yield from list(getattr(value, "__dict__", {}).values())
