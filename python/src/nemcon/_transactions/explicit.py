"""A transaction without an enlisted pool, which holds only what goes through its `tx`."""

from collections.abc import Callable, Sequence

from .._core.admission import Admission
from .._core.api import Api
from .._core.client import Transaction
from .runs import UNTIL_TIMEOUT, Begin, run_transaction


def transact[T](
    work: Callable[[Transaction], T],
    *,
    key: str | None = None,
    fingerprint: str | None = None,
    key_at: str | None = None,
    timeout_s: float = 30.0,
    url: str | None = None,
    shared: Sequence[str] = (),
) -> T:
    """
    Runs `work` in a transaction, commits, and returns its value. After a conflict or a restart `work` runs again.

    With a used `key`, it returns the first run's value, which must be JSON. The participant `key_at` holds the key: by
    default NEMCON_PARTICIPANT. Raises TransactionAborted, OutcomeUnknown, NemconError, or what `work` raises.
    A `fingerprint` describes the key's request, and a repeat with another one raises KEY_REUSED.
    It waits for room in an enlisted pool before it begins, and raises OVERLOADED if there is none in time.
    At the participants in `shared`, all calls use one database session from the first run on.
    """
    begin = Begin(UNTIL_TIMEOUT, key=key, key_at=key_at, fingerprint=fingerprint, shared=shared)
    return run_transaction(Api(url, timeout_s), Admission(work, timeout_s), lambda tx, _: work(tx), begin)
