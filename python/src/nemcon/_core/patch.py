"""Changes other packages in a way that composes with tools such as Sentry, whichever patches first."""

import functools
from collections.abc import Callable, Mapping
from typing import Any

from .._errors import NemconError


def replacing(owner: object, name: str) -> Callable[[Callable[..., Any]], None]:
    """A decorator that puts its function in the place of a method."""
    return lambda own: setattr(owner, name, functools.wraps(getattr(owner, name))(own))


def method_of(instance: Any, name: str) -> Callable[..., Any]:
    """What a patch of one object has to call. Another tool may patch its class later, so that is asked at each call."""
    own: Callable[..., Any] | None = vars(instance).get(name)
    return own or (lambda *args, **kwargs: getattr(type(instance), name)(instance, *args, **kwargs))


def require_members(package: str, tested: str, members: Mapping[str, object]) -> None:
    """Each key is a label and a dotted path from its value, such as `Pool.dispatch.reset`."""
    for path, owner in members.items():
        try:
            functools.reduce(getattr, path.split(".")[1:], owner)
        except AttributeError:
            detail = f"{package} lacks {path}, which nemcon needs. The tested versions are {tested}."
            raise NemconError("INVALID_REQUEST", detail) from None
