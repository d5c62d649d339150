"""The settings and advisory locks of the one PostgreSQL session that all loans of a request share."""

import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from .._core.source import Borrowed
from .._core.sql import Facts, facts_of_functions, literal
from .._errors import NemconError

# A lock guards writes that commit only with the decision, so the transaction takes each lock of the session too.
KEEP_LOCKS = """SELECT CASE objsubid || mode
    WHEN '1ExclusiveLock' THEN pg_advisory_xact_lock(key) WHEN '1ShareLock' THEN pg_advisory_xact_lock_shared(key)
    WHEN '2ExclusiveLock' THEN pg_advisory_xact_lock(classid::int, objid::int)
    ELSE pg_advisory_xact_lock_shared(classid::int, objid::int) END
  FROM pg_locks, int8or(classid::bigint << 32, objid::bigint) key
  WHERE locktype = 'advisory' AND pid = pg_backend_pid()"""
UNLOCK = "SELECT pg_advisory_unlock_all()"

# These settings change no result.
HARMLESS = re.compile(r"\w+_timeout|enable_\w+|jit\w*|work_mem|application_name|client_min_messages")


@dataclass(eq=False)
class Share:
    """What one connection of the application would have in a session of its own."""

    settings: dict[str, str] = field(default_factory=dict)
    # What the ORM keeps with the connection.
    info: dict[Any, Any] = field(default_factory=dict)


class Session:
    def __init__(self, database: Borrowed, functions: str) -> None:
        """`functions` is the code of the database's functions, any of which a statement may call."""
        self._database = database
        facts = facts_of_functions(functions)
        self._has_locks = facts.may_lock
        self.function_settings = facts.possible_settings
        # The values of the settings that loans have set for the whole session.
        self.at_join: dict[str, str] = {}
        self.in_force: dict[str, str] = {}
        self.lock_holders: dict[str, Share] = {}
        # The shares of the connections that a pool has got back, and would lend again.
        self.returned: list[Share] = []

    def take_share(self) -> Share:
        with suppress(IndexError):
            return self.returned.pop()
        return Share(info=self._database.info)

    def read(self, names: list[str]) -> dict[str, str]:
        if not names:
            return {}
        row = self._database.row("SELECT " + ", ".join(f"current_setting({literal(name)}, true)" for name in names))
        return {name: value or "" for name, value in zip(names, row, strict=True)}

    def check_settings(self, share: Share, overridden: Iterable[str]) -> None:
        for name, value in self.in_force.items():
            is_foreign = value != share.settings.get(name, self.at_join[name])
            if is_foreign and name not in overridden and not HARMLESS.fullmatch(name):
                raise _shared(f"have set {name} differently. Use SET LOCAL.")

    def note_locks(self, share: Share, facts: Facts) -> None:
        self._has_locks |= facts.may_lock
        for key in facts.locks:
            if self.lock_holders.setdefault(key, share) is not share:
                raise _shared("take the same advisory lock. Use pg_advisory_xact_lock.")
        for key in facts.unlocks:
            for each in [key] if key else list(self.lock_holders):
                self.lock_holders.pop(each, None)

    @property
    def keeping_locks(self) -> list[str]:
        """These statements belong outside the savepoints, whose rollback would release the locks."""
        return [KEEP_LOCKS] if self._has_locks else []

    @property
    def before_prepare(self) -> list[str]:
        """PREPARE would leave the settings and the session's locks to the connection's next user."""
        restored = {name: self.at_join[name] for name in self.changed}
        return [*assignments(restored, is_local=False), *self.releasing_locks]

    @property
    def releasing_locks(self) -> list[str]:
        return [KEEP_LOCKS, UNLOCK] if self._has_locks else []

    @property
    def changed(self) -> dict[str, str]:
        return {name: value for name, value in self.in_force.items() if value != self.at_join[name]}

    def abandon(self) -> None:
        """No rollback releases the session's locks, and a failed request can't send its own unlock."""
        if self._has_locks:
            with suppress(Exception):
                self._database.connection.rollback()
                self._database.run(UNLOCK)


def assignments(values: dict[str, str], is_local: bool) -> list[str]:
    """The role comes first, since the current one may lack the right to set the others."""
    names = sorted(values, key=lambda name: name != "role")
    return [f"SELECT set_config({literal(name)}, {literal(values[name])}, {is_local})" for name in names]


def _shared(what: str) -> NemconError:
    return NemconError("INVALID_REQUEST", f"Two connections of the request {what}")
