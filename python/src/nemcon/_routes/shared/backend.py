"""The server's side of PostgreSQL's protocol. Prepared statements and portals stay here, so no call inherits any."""

from collections.abc import Callable
from dataclasses import dataclass

from ..._core.sql import statements_in
from .messages import Fields, Message, column_types, error, has_error
from .relay import Query, Relay

# name, text and varchar have the same bytes in both formats. As texts, the coordinator can read the names of settings.
TEXT_TYPES = (19, 25, 1043)
DESCRIPTIONS = (b"T", b"n")


@dataclass
class _Prepared:
    text: str
    types: list[int]
    # The types by which the driver will read rows, if it has asked for them ahead.
    columns: list[int] | None = None


@dataclass
class _Portal:
    query: Query
    columns: list[int] | None
    # What the driver has not yet fetched. The statement runs at the portal's first use.
    reply: list[Message] | None = None


class Backend:
    def __init__(self, relay: Relay) -> None:
        self._relay = relay
        self._prepared: dict[str, _Prepared] = {}
        self._portals: dict[str, _Portal] = {}
        self._skips_until_sync = False

    def answer(self, message: Message) -> list[Message]:
        if message.type == b"S":
            self._skips_until_sync = False
            return [self.ready()]
        if self._skips_until_sync or message.type == b"H":
            return []
        if message.type == b"Q":
            return [*self._query(Fields(message.body).text()), self.ready()]
        handlers: dict[bytes, Callable[[Fields], list[Message]]] = {
            b"P": self._parse,
            b"B": self._bind,
            b"D": self._describe,
            b"E": self._execute,
            b"C": self._close,
        }
        reply = handlers[message.type](Fields(message.body))
        self._skips_until_sync = has_error(reply)
        return reply

    def ready(self) -> Message:
        return Message(b"Z", b"T" if self._relay.has_driver_begun else b"I")

    def _query(self, text: str) -> list[Message]:
        replies = []
        for statement in statements_in(text) or [""]:
            reply = self._relay.execute(Query(statement))
            replies += [message for message in reply if message.type != b"n"]
            if has_error(reply):
                break
        return replies

    def _parse(self, fields: Fields) -> list[Message]:
        name = fields.text()
        self._prepared[name] = _Prepared(fields.text(), fields.numbers(4))
        return [Message(b"1")]

    def _bind(self, fields: Fields) -> list[Message]:
        name = fields.text()
        prepared = self._prepared[fields.text()]
        formats = fields.numbers(2) or [0]
        values: list[str | bytes | None] = []
        for at in range(fields.number(2)):
            value = fields.value()
            is_text = formats[at % len(formats)] == 0 or (at < len(prepared.types) and prepared.types[at] in TEXT_TYPES)
            values.append(value.decode() if value is not None and is_text else value)
        self._portals[name] = _Portal(Query(prepared.text, prepared.types, values, fields.numbers(2)), prepared.columns)
        return [Message(b"2")]

    def _describe(self, fields: Fields) -> list[Message]:
        if fields.take(1) == b"P":
            reply = self._reply_of(self._portals[fields.text()])
            return [message for message in reply if message.type in DESCRIPTIONS] or reply
        prepared = self._prepared[fields.text()]
        reply = self._relay.describe(Query(prepared.text, prepared.types))
        for message in reply:
            if message.type == b"t":
                prepared.types = Fields(message.body).numbers(4)
                prepared.columns = column_types(reply)
        return reply

    def _execute(self, fields: Fields) -> list[Message]:
        portal = self._portals[fields.text()]
        most_rows = fields.number(4)
        reply = [message for message in self._reply_of(portal) if message.type not in DESCRIPTIONS]
        rows = [at for at, message in enumerate(reply) if message.type == b"D"]
        if 0 < most_rows < len(rows) and not has_error(reply):
            portal.reply = reply[rows[most_rows] :]
            return [*reply[: rows[most_rows]], Message(b"s")]
        portal.reply = [message for message in reply if message.type == b"C"]
        return reply

    def _reply_of(self, portal: _Portal) -> list[Message]:
        if portal.reply is None:
            portal.reply = self._relay.execute(portal.query)
            if not has_error(portal.reply) and portal.columns not in (None, column_types(portal.reply)):
                # The server refuses this too, and asyncpg knows that error by its routine.
                self._relay.has_failed = True
                portal.reply = error("0A000", "cached plan must not change result type", "RRevalidateCachedQuery")
        return portal.reply

    def _close(self, fields: Fields) -> list[Message]:
        named = self._portals if fields.take(1) == b"P" else self._prepared
        named.pop(fields.text(), None)
        return [Message(b"3")]
