"""Decides what a transaction does about an outgoing call."""

from collections.abc import Iterable
from typing import Any

from .._core.admission import running
from .._core.context import ReadOnlyCall, current_run, place
from .._core.statuses import ACCEPT_HEADER, accepted_statuses, may_write
from .._errors import TICKET_HEADER, NemconError
from .._scope.scope import Scope
from .addresses import Address, address_of
from .call import Call, NamedService

CLIENT_TRANSACT = (
    "{} would commit by itself, since nemcon.transact gives a call no ticket. "
    "Use service.transact, pass a ticket with invite, or make the call in nemcon.outside()."
)
REDIRECTED = "{} follows the redirect of a named service, and would commit alone. Name this address in services too."
UNNAMED = (
    "{} would commit alone, since the option services names only {}. "
    "Name its address as it is spelled here, or make the call in nemcon.outside()."
)

# One table serves all engines: a call must not depend on which of them has the request.
named_services: dict[Address, NamedService] = {}


def is_in_transaction() -> bool:
    return current_run() is not None or isinstance(place.get(), ReadOnlyCall)


def call_to(method: str, url: str, headers: Iterable[tuple[Any, Any]]) -> Call | None:
    """Returns None unless the request needs a ticket. Raises a refusal."""
    run, here = current_run(), place.get()
    called = address_of(url) if is_in_transaction() else None
    if isinstance(here, ReadOnlyCall) and may_write(method) and called and service_at(called):
        raise here.refuse_write()
    if run is None or called is None:
        return None
    scope = run if isinstance(run, Scope) else None
    given = by_name(headers)
    name = f"{method} {called}".strip()
    writes = may_write(method)
    if _is_invited(given.get(TICKET_HEADER.lower()), scope):
        if scope is not None:
            scope.calls.may_have_written |= writes
        return None
    service = service_at(called)
    if service is not None and scope is not None:
        return Call(scope, service, method, called, _checked_accept(scope, given))
    if writes:
        if service is not None:
            raise run.refuse(CLIENT_TRANSACT.format(name))
        if scope is not None and scope.is_open and called._replace(path="") in scope.calls.redirected_to:
            raise scope.refuse(REDIRECTED.format(name))
        similar = [str(address) for address in named_services if address.resembles(called)]
        if similar and (scope is None or scope.is_open):
            raise run.refuse(UNNAMED.format(name, ", ".join(similar)))
    return None


def text_of(value: object) -> str:
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)


def by_name(headers: Iterable[tuple[Any, Any]]) -> dict[str, str]:
    values: dict[str, list[str]] = {}
    for name, value in headers:
        values.setdefault(text_of(name).lower(), []).append(text_of(value))
    return {name: ",".join(each) for name, each in values.items()}


def _checked_accept(scope: Scope, headers: dict[str, str]) -> frozenset[int]:
    try:
        accepted = accepted_statuses(headers.get(ACCEPT_HEADER.lower()))
    except NemconError as refusal:
        raise scope.fail(refusal) from None
    # The middlewares hide the header from handlers. A gRPC servicer gets it, and may forward its request's metadata.
    is_forwarded = TICKET_HEADER.lower() in headers and accepted == scope.accepted
    return frozenset() if is_forwarded else accepted


def _is_invited(ticket: str | None, scope: Scope | None) -> bool:
    """Whether the ticket was taken for this call, and is not just the forwarded one of the request."""
    if ticket is None or scope is None:
        return ticket is not None
    transaction = ticket.partition("~")[0]
    return ticket != scope.join.ticket and (transaction == scope.transaction_id or transaction in running)


def service_at(called: Address) -> NamedService | None:
    matches = [address for address in list(named_services) if address.covers(called)]
    return named_services[max(matches, key=lambda address: len(address.path))] if matches else None
