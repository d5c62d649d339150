"""
The header Nemcon-Context on writes that get no ticket. By it an enlisted service takes a call that is meant to commit
alone, and refuses one from within a transaction whose option `services` lacks that service.
"""

from collections.abc import Iterable
from typing import Any

from .._core.context import place
from .._core.statuses import may_write
from .._errors import TICKET_HEADER
from .._scope.scope import Scope
from .addresses import address_of
from .services import by_name, service_at

CONTEXT_HEADER = "nemcon-context"
UNNAMED = "A service has refused a write without a ticket. Name its address in services, or call it in outside()."


def mark_of(method: str, url: str, headers: Iterable[tuple[Any, Any]]) -> str | None:
    """Code without a context may have lost that of a transaction, so its calls get no mark."""
    here = place.get()
    if here is None or not may_write(method) or (called := address_of(url)) is None:
        return None
    given = by_name(headers)
    # A ticket from `invite` speaks for itself, and the context of a proxy's transaction is for a --call port.
    if TICKET_HEADER.lower() in given or given.get(CONTEXT_HEADER, "none") != "none":
        return None
    if isinstance(here, Scope) and here.is_open:
        return "unproxied"
    # A late call to a named service gets here only after its transaction's commit.
    return "none" if (here == "plain" or isinstance(here, Scope)) and service_at(called) else None


def note_answer(mark: str | None, failure: str | None) -> None:
    """A refusal fails the transaction, even if the application ignores it. `failure` is the header Nemcon-Failure."""
    here = place.get()
    is_refused = mark == "unproxied" and (failure or "").startswith("INVALID_REQUEST ")
    if is_refused and isinstance(here, Scope) and here.is_open:
        here.refuse(UNNAMED)
