"""How a call has ended, for HTTP and gRPC alike."""

import re
from dataclasses import dataclass

from .._errors import is_unavailable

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
    def may_be_from_gateway(self) -> bool:
        """A gateway answers with these statuses before the service gets the call, and clients then try again."""
        return self.status in (401, 408, 429)

    def __str__(self) -> str:
        summary = self.summary or f"answered {self.status}"
        return f"{summary}: {re.sub(r'[^ -~]', '?', self.failure[:300])}" if self.failure else f"{summary}."


def no_answer(error: BaseException) -> Answer:
    """Others read an abort's detail, so it has only the name of the error."""
    return Answer(503 if is_unavailable(error, "") else 500, summary=f"gave no answer ({type(error).__name__})")
