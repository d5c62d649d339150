"""Makes the participant's branch look like one transaction on a connection of the driver."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from ..._core.sql import as_local_setting, facts_of, first_words
from ..._errors import NemconError
from ..route import READ_ONLY
from .channel import Channel
from .messages import Message, completion, error, has_error, messages_in

# The coordinator knows these by their exact text. From BEGIN to END, the statements of other calls wait.
BEGIN = "SAVEPOINT enlisted_local"
UNDO = "ROLLBACK TO SAVEPOINT enlisted_local"
END = "RELEASE SAVEPOINT enlisted_local"

OF_SAVEPOINTS = ("savepoint", "release", "rollback")
WITHOUT_ROWS = (*OF_SAVEPOINTS, "set", "reset", "begin", "commit", "")
IN_FAILED_TRANSACTION = "current transaction is aborted, commands ignored until end of transaction block"


@dataclass(frozen=True)
class Query:
    text: str
    types: list[int] = field(default_factory=list)
    # A value in the binary format is bytes.
    values: list[str | bytes | None] = field(default_factory=list)
    result_formats: list[int] = field(default_factory=list)


class Relay:
    """The endpoint's thread uses it while the driver waits for an answer, and the route at other times."""

    def __init__(self, channel: Channel, fail_scope: Callable[[NemconError], object]) -> None:
        self.has_driver_begun = False
        # The participant undoes a failed statement and goes on, where PostgreSQL refuses all but a rollback.
        self.has_failed = False
        self.is_read_only = False
        # Until the connection is set up, its settings are only noted, since the pool's sample has their values.
        self.is_set_up = False
        self.initial_settings: set[str] = set()
        self.failure: NemconError | None = None
        self._channel = channel
        self._fail_scope = fail_scope

    def fail(self, failure: NemconError) -> None:
        self.failure = self.failure or failure
        self._fail_scope(failure)

    def describe(self, query: Query) -> list[Message]:
        if first_words(query.text)[0] in WITHOUT_ROWS:
            return [Message(b"t", bytes(2)), Message(b"n")]
        return error("25P02", IN_FAILED_TRANSACTION) if self.has_failed else self._send("prepare", query)

    def execute(self, query: Query) -> list[Message]:
        verb, *following = first_words(query.text)
        if verb == "":
            return [Message(b"n"), Message(b"I")]
        # These are the driver's own, since a loan passes on none of the application's.
        if verb in ("begin", "commit", "rollback") and "to" not in following:
            self.has_driver_begun = verb == "begin"
            self.has_failed = False
            return completion(verb.upper())
        if verb == "deallocate":
            return completion("DEALLOCATE")
        if self.has_failed and verb != "rollback":
            return error("25P02", IN_FAILED_TRANSACTION)
        if not self.is_set_up:
            return self._set_up(verb, query)
        if query.text == READ_ONLY:
            self.is_read_only = True
            return completion("SET")
        if verb in ("set", "reset"):
            query = Query(as_local_setting(query.text))
        return self._send("execute", query, self.is_read_only and verb not in OF_SAVEPOINTS)

    def _set_up(self, verb: str, query: Query) -> list[Message]:
        facts = facts_of(query.text, query.values)
        self.initial_settings.update(facts.session_settings)
        if verb in ("set", "reset"):
            return completion(verb.upper())
        if "set_config" not in facts.calls:
            return self._send("execute", query)
        replies = [self._send("execute", each) for each in (Query(BEGIN), query, Query(UNDO), Query(END))]
        return next(filter(has_error, replies), replies[1])

    def _send(self, command: Literal["prepare", "execute"], query: Query, is_read_only: bool = False) -> list[Message]:
        if self.failure is None:
            layout = {"types": query.types, "formats": query.result_formats, "readOnly": is_read_only}
            try:
                reply = messages_in(self._channel.messages(command, query.text, query.values, layout))
            except NemconError as failure:
                self.fail(failure)
            else:
                self.has_failed = has_error(reply)
                return reply
        assert self.failure is not None
        self.has_failed = True
        return error("40001" if self.failure.reason == "CONFLICT" else "58000", str(self.failure))
