"""What a service is told whose database can't take a ticket. It starts all the same, and serves plain requests."""

from .._core.warnings import warn

JOIN_EXPLICITLY = (
    "Remove nemcon's middleware, and send a ticket's statements through `with nemcon.join(ticket)`"
    " (docs/reference/tickets.md#join-through-the-sidecar)."
)


def warn_cannot_join(why: str) -> None:
    warn("NEMCON_CANNOT_JOIN", f"Every ticket will be refused. {why}")
