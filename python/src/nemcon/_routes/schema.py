"""What a part has to know of PostgreSQL's catalog. Reading it takes long in a large database, so a pool keeps it."""

import time
import weakref
from typing import Any, NamedTuple

from .._core.source import Borrowed, Source
from .notifications import CAN_RECORD, HAS_NOTIFIERS
from .replica import IDENTITY

# Objects with an oid below 16384 are PostgreSQL's own. A function with BEGIN ATOMIC has no prosrc.
SCHEMA = f"""({IDENTITY}),
  EXISTS (SELECT FROM pg_constraint WHERE condeferrable AND connamespace <> 'nemcon'::regnamespace),
  (SELECT string_agg(DISTINCT connamespace::regnamespace || '.' || quote_ident(conname), ', ') FROM pg_constraint
    WHERE condeferrable AND NOT condeferred AND has_schema_privilege(connamespace, 'USAGE')
      AND NOT pg_is_other_temp_schema(connamespace) AND connamespace <> 'nemcon'::regnamespace),
  (SELECT string_agg(code, ';') FROM pg_proc, coalesce(nullif(prosrc, ''), pg_get_functiondef(oid)) code
    WHERE oid >= 16384 AND pronamespace <> 'nemcon'::regnamespace
      AND code ~* 'set_config|advisory_lock|set[[:space:]]'),
  ({CAN_RECORD}), ({HAS_NOTIFIERS})"""

# This changes with each new function or constraint. Other changes are noticed after SCHEMA_LASTS_S.
SCHEMA_VERSION = """concat_ws(' ', current_database(), current_user,
  (SELECT oid FROM pg_proc ORDER BY oid DESC LIMIT 1), (SELECT oid FROM pg_constraint ORDER BY oid DESC LIMIT 1))"""
SCHEMA_LASTS_S = 1.0


class Schema(NamedTuple):
    identity: str
    has_deferrable: bool
    initially_immediate: str | None
    functions: str | None
    can_record: bool
    has_notifiers: bool


NO_SCHEMA = Schema("", False, None, None, False, False)


class _Known(NamedTuple):
    version: str
    read_at: float
    schema: Schema


_known: weakref.WeakKeyDictionary[Source, _Known] = weakref.WeakKeyDictionary()


class SchemaReading:
    """A join selects SCHEMA_VERSION and `columns`, and gives their values to `schema`."""

    def __init__(self, source: Source) -> None:
        self._source = source
        known = _known.get(source)
        self._fresh = known if known and time.monotonic() - known.read_at < SCHEMA_LASTS_S else None
        self.columns = "" if self._fresh else f", {SCHEMA}"

    def schema(self, database: Borrowed, version: str, *values: Any) -> Schema:
        if self._fresh and self._fresh.version == version:
            return self._fresh.schema
        schema = Schema(*(values or database.row(f"SELECT {SCHEMA}")))
        # A part names such constraints in a statement, which would fail after a migration has dropped one.
        if schema.initially_immediate is None:
            _known[self._source] = _Known(version, time.monotonic(), schema)
        else:
            _known.pop(self._source, None)
        return schema
