"""The option `services`, and the patches by which a transaction sees its calls."""

import functools
import importlib
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from importlib.util import find_spec

from .._core.source import Services
from .._errors import NemconError
from . import with_httpx
from .addresses import checked_address, listed_address
from .call import NamedService
from .services import named_services

MARKING = ("urllib", "httpx", "httpx2", "aiohttp", "grpc", "grpclib")
CLIENTS = (*MARKING, "urllib3", "pycurl", "curl_cffi", "tornado")
MISTAKE = (
    'services must be a dictionary such as {"http://stock:3000": "stock"}. '
    'In place of a participant it takes {"participant": "stock", "probe": False}.'
)


def name_services(services: Services | None) -> None:
    given = {} if services is None else services
    if not isinstance(given, Mapping) or not all(isinstance(each, str) for each in given):
        raise NemconError("INVALID_REQUEST", MISTAKE)
    named = {checked_address(address): _named_service(entry) for address, entry in given.items()}
    for entry in _listed("NEMCON_SERVICES") if services is None else ():
        address, _, participant = entry.partition("=")
        if not participant:
            raise NemconError("CONFIG_INVALID", "NEMCON_SERVICES has entries such as stock:8001=stock.")
        named[listed_address(address)] = _named_service(participant)
    # Without any address the usual clients and the loaded ones still mark their writes, for their callees to refuse.
    for package in CLIENTS:
        if named or package in ("urllib", "httpx") or (package in MARKING and package in sys.modules):
            _intercept(package)
    named_services.update({address: each._replace(prefix=address.path[:-1]) for address, each in named.items()})


def _listed(variable: str) -> list[str]:
    return os.environ.get(variable, "").replace(",", " ").split()


def _named_service(entry: object) -> NamedService:
    fields = {"probe": True, **entry} if isinstance(entry, Mapping) else {"participant": entry, "probe": True}
    participant, probes = fields.pop("participant", None), fields.pop("probe")
    if fields or not (isinstance(participant, str) and participant and isinstance(probes, bool)):
        raise NemconError("INVALID_REQUEST", MISTAKE)
    return NamedService(participant, probes and participant not in _listed("NEMCON_NO_PROBE"))


@functools.cache
def _intercept(package: str) -> None:
    """A handler may be the first to import a client, so each one that is installed is imported now."""
    found = find_spec(package)
    # A mere folder of that name has no origin.
    if found is None or found.origin is None:
        return
    # A client that can't be imported, such as pycurl without its libcurl, makes no calls.
    with suppress(ImportError):
        if package.startswith("httpx"):
            with_httpx.intercept(importlib.import_module(package))
        else:
            importlib.import_module(f".with_{package}", __package__).intercept()
