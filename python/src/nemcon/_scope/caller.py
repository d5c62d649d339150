"""What the headers of a request with a ticket say about its caller."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from .._core.statuses import accepted_statuses
from .._errors import NemconError


@dataclass(frozen=True)
class Caller:
    # The header Nemcon-Call, which may be empty.
    call: str
    # The failing statuses with which the caller goes on.
    accepted: frozenset[int]

    @staticmethod
    def of(header: Callable[[str], str | None], accept: str | None) -> Caller:
        """`header` takes a name in lower case. `accept` is the header Nemcon-Accept, which handlers don't get."""
        accepted: frozenset[int] = frozenset()
        # nemcon's senders refuse a malformed list. From any other sender it accepts nothing.
        with suppress(NemconError):
            accepted = accepted_statuses(accept)
        return Caller(header("nemcon-call") or "", accepted)
