"""How a call has ended, for HTTP and gRPC alike."""

from collections.abc import Mapping
from dataclasses import dataclass

from .._errors import FAILURE_HEADER, ROLLBACK_HEADER, is_unavailable, printable

OF_OUTAGE = ("RESOURCE_FAILED", "COORDINATOR_UNREACHABLE", "PARTICIPANT_UNREACHABLE")


@dataclass(frozen=True)
class Answer:
    # The HTTP status, or the one that corresponds to the way in which the call has ended.
    status: int
    # The header Nemcon-Failure.
    failure: str = ""
    # What an abort's detail says in place of the status.
    summary: str = ""
    # Whether the client has already tried the call again, with the same ticket.
    was_repeated: bool = False
    # Whether the callee has reported a failure that the status does not show.
    hides_failure: bool = False
    # The header Location.
    location: str = ""

    @property
    def reason(self) -> str:
        return self.failure.partition(" ")[0]

    @property
    def aborts(self) -> bool:
        return self.status >= 500 or self.reason == "TICKET_REFUSED"

    @property
    def is_outage(self) -> bool:
        return self.status in (502, 503) or self.reason in OF_OUTAGE or self.was_repeated

    @property
    def invites_repeat(self) -> bool:
        """Clients try again after these statuses, with a new token or after a pause."""
        return self.status in (401, 408, 429)

    def __str__(self) -> str:
        summary = self.summary or f"answered {self.status}"
        return f"{summary}: {printable(self.failure)}" if self.failure else f"{summary}."


def http_answer(status: int, headers: Mapping[str, str]) -> Answer:
    hides_failure = headers.get(ROLLBACK_HEADER) == "after-call"
    location = headers.get("Location", "")
    return Answer(status, headers.get(FAILURE_HEADER, ""), hides_failure=hides_failure, location=location)


def no_answer(error: BaseException) -> Answer:
    """Others read an abort's detail, so it has only the name of the error."""
    return Answer(503 if is_unavailable(error, "") else 500, summary=f"gave no answer ({type(error).__name__})")
