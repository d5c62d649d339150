"""What a method and a status mean for a transaction (docs/use/aborts.md#what-a-status-does)."""

import re

from .._errors import NemconError

ACCEPT_HEADER = "Nemcon-Accept"
# These headers describe a body, which a probe lacks.
OF_BODY = ("content-length", "content-type", "content-encoding", "transfer-encoding", "expect")


def may_write(method: str) -> bool:
    """A gRPC call has no method, and may always write."""
    return method.upper() not in ("GET", "HEAD", "OPTIONS", "TRACE")


def accepted_statuses(header: str | None) -> frozenset[int]:
    """Reads the header Nemcon-Accept."""
    if not header:
        return frozenset()
    if not re.fullmatch(r" *[34][0-9]{2} *(, *[34][0-9]{2} *)*", header):
        raise NemconError("INVALID_REQUEST", f'{ACCEPT_HEADER} names statuses from 300 to 499, such as "404, 409".')
    return frozenset(map(int, header.split(",")))


def counted_status(status: int, hides_failure: bool) -> int:
    """A success that hides a failure, such as a rendered exception or a GraphQL result with errors, counts as 400."""
    return 400 if hides_failure and status < 400 else status


def is_failure(status: int, accepted: frozenset[int]) -> bool:
    """For a handler's own response, which may well be a redirect, as after a form."""
    return status >= 400 and status not in accepted
