"""The option `services`. Without it no client is patched."""

import functools
import importlib
from collections.abc import Mapping
from contextlib import suppress
from importlib.util import find_spec

from .._errors import NemconError
from . import with_httpx
from .addresses import checked_address
from .services import NamedService, named_services


def name_services(services: Mapping[str, str] | None, strict: bool) -> None:
    if services is None:
        return
    if not isinstance(services, Mapping) or not all(
        isinstance(each, str) and each for each in (*services, *services.values())
    ):
        raise NemconError("INVALID_REQUEST", 'services must be a dictionary such as {"http://stock:3000": "stock"}.')
    named = {checked_address(address): NamedService(participant, strict) for address, participant in services.items()}
    if named:
        for package in ("urllib", "urllib3", "httpx", "httpx2", "aiohttp", "grpc"):
            _intercept(package)
        for package in ("pycurl", "tornado", "grpclib"):
            # A client that can't be imported, such as pycurl without its libcurl, makes no calls.
            with suppress(ImportError):
                _intercept(package)
    named_services.update(named)


@functools.cache
def _intercept(package: str) -> None:
    """A handler may be the first to import a client, so each one that is installed is imported now."""
    found = find_spec(package)
    # A mere folder of that name has no origin.
    if found is None or found.origin is None:
        return
    if package.startswith("httpx"):
        with_httpx.intercept(importlib.import_module(package))
    else:
        importlib.import_module(f".with_{package}", __package__).intercept()
