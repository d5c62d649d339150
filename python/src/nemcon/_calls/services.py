"""Decides whether an outgoing call needs a ticket."""

from collections.abc import Iterable
from typing import Any, NamedTuple

from .._core.admission import running
from .._core.context import ClientAttempt, place
from .._core.warnings import warn
from .._errors import TICKET_HEADER, NemconError
from .._scope.call_content import UNREAD, Content
from .._scope.scope import Scope
from .addresses import Address, address_of
from .call import Call

CLIENT_TRANSACT = (
    "A call to a named service within nemcon.transact carries no ticket, and commits by itself. "
    "Use service.transact, pass a ticket with invite, or make the call in nemcon.outside()."
)


class NamedService(NamedTuple):
    participant: str
    strict: bool


# One table serves all engines: a call must not depend on which of them has the request.
named_services: dict[Address, NamedService] = {}


def is_in_transaction() -> bool:
    here = place.get()
    return isinstance(here, Scope) or (isinstance(here, ClientAttempt) and not here.is_over)


def call_to(method: str, url: str, headers: Iterable[tuple[Any, Any]], body: object = UNREAD) -> Call | None:
    """Returns None if the request is to be sent as it is."""
    called = address_of(url) if is_in_transaction() else None
    service = called and _service_at(called)
    if service is None:
        return None
    here = place.get()
    scope = here if isinstance(here, Scope) else None
    texts = [(text_of(name).lower(), text_of(value)) for name, value in headers]
    if any(_is_invited(value, scope) for name, value in texts if name == TICKET_HEADER.lower()):
        return None
    if scope is not None:
        return Call(scope, service.participant, f"{method} {called}".strip(), Content(url, texts, body))
    if service.strict:
        raise NemconError("INVALID_REQUEST", f"strict: {CLIENT_TRANSACT}")
    warn("NEMCON_CLIENT_TRANSACT", CLIENT_TRANSACT)
    return None


def text_of(value: object) -> str:
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)


def _is_invited(ticket: str, scope: Scope | None) -> bool:
    """Whether the ticket was taken for this call, and is not just the forwarded one of the request."""
    if scope is None:
        return True
    transaction = ticket.partition("~")[0]
    return ticket != scope.outbox.ticket and (transaction == scope.transaction_id or transaction in running)


def _service_at(called: Address) -> NamedService | None:
    addresses = list(named_services)
    if matches := [address for address in addresses if address.covers(called)]:
        return named_services[max(matches, key=lambda address: len(address.path))]
    if similar := [address for address in addresses if address.resembles(called)]:
        # Further segments may hold ids, each of which would give a warning of its own.
        depth = min(address.path.count("/") for address in similar)
        spelled = called._replace(path="/".join(called.path[:-1].split("/")[:depth]) + "/")
        named = ", ".join(map(str, similar))
        warn(
            "NEMCON_UNNAMED_ORIGIN",
            f"A call to {spelled} carries no ticket, and commits alone. The option services names {named}.",
        )
    return None
