"""
PostgreSQL can't prepare a transaction that has notified. So statements that may notify are led to the participant's
recording `pg_notify`. A notification that escapes this makes the PREPARE fail, and so none is lost.
"""

import time
import weakref
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, NamedTuple

from .._core.source import Borrowed, Source
from .._core.sql import Facts

# At the end of the search_path, this changes neither current_schema() nor where CREATE puts an object.
RECORDING_PATH = ", nemcon_notify, pg_catalog"
SURVEY_LASTS_S = 1.0

CAN_RECORD = """SELECT EXISTS (SELECT FROM pg_proc WHERE proname = 'notification_survey'
  AND pronamespace = to_regnamespace('nemcon_notify')
  AND has_schema_privilege(pronamespace, 'USAGE') AND has_function_privilege(oid, 'EXECUTE'))"""
HAS_NOTIFIERS = """SELECT EXISTS (SELECT FROM pg_proc WHERE oid >= 16384
  AND coalesce(nullif(prosrc, ''), pg_get_functiondef(oid)) ~* 'notify'
  AND pronamespace NOT IN ('nemcon'::regnamespace, to_regnamespace('nemcon_notify')))"""

# No query shows a pending notification, but with these settings the server reports each one in a notice.
START_TRACE = """SELECT set_config('nemcon.messages', current_setting('client_min_messages'), true),
  set_config('client_min_messages', 'debug1', true), set_config('trace_notify', 'on', true)"""
END_TRACE = """SELECT set_config('client_min_messages', current_setting('nemcon.messages'), true),
  set_config('trace_notify', 'off', true)"""


@contextmanager
def traced_notifications(database: Borrowed) -> Iterator[list[str]]:
    """After the block, the list has a notice for each of its notifications. It needs START_TRACE."""
    driver: Any = getattr(database.connection, "driver_connection", database.connection)
    notices: list[str] = []

    def note(*given: Any) -> None:
        notices.append(str(getattr(given[-1], "message_primary", given[-1])))

    with ExitStack() as listening:
        if hasattr(driver, "add_notice_handler"):
            driver.add_notice_handler(note)
            listening.callback(driver.remove_notice_handler, note)
        elif hasattr(driver, "add_log_listener"):
            driver.add_log_listener(note)
            listening.callback(driver.remove_log_listener, note)
        elif hasattr(driver, "notices"):
            listening.callback(setattr, driver, "notices", driver.notices)
            driver.notices = notices
        yield notices
    notices[:] = [text for text in notices if "Async_Notify(" in text]


class _Survey(NamedTuple):
    taken_at: float
    has_notifiers: bool
    # The functions and tables whose use may lead to a notification.
    notifiers: set[str]
    # An array of the schemas beside which the longer search_path would change the meaning of a name.
    obstacles: str


_surveys: weakref.WeakKeyDictionary[Source, _Survey] = weakref.WeakKeyDictionary()


class Notifications:
    def __init__(self, source: Source, database: Borrowed, can_record: bool, has_notifiers: bool) -> None:
        self.can_record = can_record
        self._source = source
        self._database = database
        self._has_notifiers = has_notifiers
        self._notifiers = self._survey().notifiers if can_record and has_notifiers else {"pg_notify"}

    def _survey(self) -> _Survey:
        last = _surveys.get(self._source)
        if last and last.has_notifiers == self._has_notifiers and time.monotonic() - last.taken_at < SURVEY_LASTS_S:
            return last
        rows = self._database.rows("SELECT kind, value FROM nemcon_notify.notification_survey()")
        notifiers = {value for kind, value in rows if kind == "notifier"}
        survey = _Survey(time.monotonic(), self._has_notifiers, notifiers, dict(rows)["obstacles"])
        _surveys[self._source] = survey
        return survey

    def may_notify(self, facts: Facts) -> bool:
        return self.can_record and not self._notifiers.isdisjoint(facts.calls if facts.is_query else facts.names)

    def start_recording(self) -> None:
        self._database.run(
            f"SELECT set_config('search_path', current_setting('search_path') || '{RECORDING_PATH}', true) "
            f"WHERE current_schema() IS NOT NULL AND NOT current_schemas(false) && {self._survey().obstacles}"
        )
