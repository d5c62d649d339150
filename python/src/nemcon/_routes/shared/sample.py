"""What a shared part learns from a connection of its pool, which it returns before it joins."""

import json
import time
import weakref
from collections.abc import Iterable
from dataclasses import dataclass, field

from ..._core.source import Borrowed, Source
from ..._core.sql import literal
from ..notifications import RECORDING_PATH
from ..schema import SCHEMA, Schema

# These change what a statement does or returns. Node has the same list, since its parts may share the session.
COMPARED = """DateStyle IntervalStyle timezone_abbreviations bytea_output client_encoding
  standard_conforming_strings transform_null_equals array_nulls row_security session_replication_role lc_monetary
  lc_numeric lc_time default_text_search_config xmlbinary xmloption default_transaction_read_only"""
REPORTED = """server_version server_encoding client_encoding integer_datetimes standard_conforming_strings
  DateStyle IntervalStyle TimeZone application_name is_superuser session_authorization"""

BY_NAME = "SELECT name, coalesce(current_setting(name, true), '') FROM unnest(ARRAY[{}]) name"
# Some values have the same effect: the names of UTC, and any extra digits.
NORMALIZED = f"""VALUES ('database', current_database()::text), ('role', current_user::text),
  ('server', extract(epoch FROM pg_postmaster_start_time())::numeric::text),
  ('search_path', replace(current_setting('search_path'), '{RECORDING_PATH}', '')),
  ('extra_float_digits', least(current_setting('extra_float_digits')::int, 1)::text),
  ('TimeZone', regexp_replace(current_setting('TimeZone'), '^((Etc/)?(UTC|GMT)|<[+]00>-00)$', 'UTC')),
  ('isolation', current_setting('transaction_isolation'))"""
AS_JSON = "SELECT json_object_agg(name, value)::text FROM ({}) settings (name, value)"

# PostgreSQL does not list an application's own settings, so their names are taken from what reads them.
READ_BY_SCHEMA = """SELECT DISTINCT (regexp_matches(code, 'current_setting *[(] *''([^'']+[.][^'']+)''', 'gi'))[1]
FROM (SELECT prosrc FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT concat(qual, with_check) FROM pg_policies
  UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
  UNION ALL SELECT pg_get_viewdef(oid) FROM pg_class WHERE oid >= 16384 AND relkind = 'v') sources (code)"""
NAMES_LAST_S = 5.0

# A query may write through the application's functions, through its views, and through those of large objects.
MAY_WRITE = """SELECT json_agg(DISTINCT lower(name))::text FROM (
  SELECT proname FROM pg_proc WHERE oid >= 16384 AND provolatile <> 'i' AND pronamespace <> 'nemcon'::regnamespace
  UNION ALL SELECT proname FROM pg_proc WHERE proname ~ '^lo(_|write)'
  UNION ALL SELECT relname FROM pg_class WHERE oid >= 16384 AND relkind = 'v') names (name)"""


@dataclass
class CustomNames:
    """The names of a pool's own settings, such as app.tenant."""

    known: frozenset[str] = field(default_factory=frozenset)
    stale_at: float = 0.0

    def learn(self, names: Iterable[str]) -> None:
        self.known |= custom(names)


def custom(names: Iterable[str]) -> set[str]:
    return {name for name in names if "." in name and not name.startswith("nemcon.")}


_custom_names: weakref.WeakKeyDictionary[Source, CustomNames] = weakref.WeakKeyDictionary()


def custom_names_of(source: Source) -> CustomNames:
    return _custom_names.setdefault(source, CustomNames())


def settings_query(names: Iterable[str]) -> str:
    return f"{_by_name(names)} UNION ALL {NORMALIZED}"


def _by_name(names: Iterable[str]) -> str:
    return BY_NAME.format(", ".join(map(literal, names)))


class Sample:
    """Each part takes its own, since a pool's listeners may choose settings for each request."""

    def __init__(self, source: Source, database: Borrowed) -> None:
        own = custom_names_of(source)
        if time.monotonic() >= own.stale_at:
            own.learn(name for (name,) in database.rows(READ_BY_SCHEMA))
            own.stale_at = time.monotonic() + NAMES_LAST_S
        self.names = [*COMPARED.split(), *sorted(own.known)]
        queries = [AS_JSON.format(settings_query(self.names)), AS_JSON.format(_by_name(REPORTED.split())), MAY_WRITE]
        settings, reported, may_write, *schema = database.row(f"SELECT ({'), ('.join(queries)}), {SCHEMA}")
        self.settings: dict[str, str] = json.loads(settings)
        self.isolation = self.settings.pop("isolation")
        self.reported: dict[str, str] = json.loads(reported)
        self.may_write = set(json.loads(may_write))
        self.schema = Schema(*schema)
        self.was_autocommit = database.was_autocommit
        self.info = database.info
        database.release()
