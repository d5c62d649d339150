"""The blocking calls that an enlisted service has with every ORM."""

import inspect
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from .._core.client import Transaction
from .._core.context import ClientAttempt, ReadOnlyCall, after_decision, place, set_rollback_only, transaction_id
from .._core.lazy import evaluated, finished
from .._core.messages import Message, send
from .._core.source import Source
from .._effects.hooks import checked_after_commit, on_abort
from .._errors import NemconError
from .._scope.scope import Scope, current_scope
from .._transactions.arguments import NOT_GIVEN, check_work, given_key
from .._transactions.consumer import ConsumeOptions, Consumer, Stop
from .._transactions.own_transaction import participant_of, scoped, transact_own
from .._transactions.runs import Begin


class BlockingService:
    after_commit = staticmethod(checked_after_commit)
    after_decision = staticmethod(after_decision)
    on_abort = staticmethod(on_abort)
    send = staticmethod(send)
    set_rollback_only = staticmethod(set_rollback_only)
    transaction_id = staticmethod(transaction_id)

    def __init__(self, source: Callable[[], Source]) -> None:
        """Django's source can't be made before its settings are loaded."""
        self._get_source = source

    @property
    def _source(self) -> Source:
        return self._get_source()

    def transact[T](
        self,
        work: Callable[[Transaction], T] = NOT_GIVEN,
        *,
        key: str | None = NOT_GIVEN,
        fingerprint: str | None = None,
        attempts: int = 1,
        timeout_s: float = 30.0,
        shared: Sequence[str] = (),
    ) -> T:
        """
        As `nemcon.transact`, with the ORM's statements in the transaction, and the key at the own participant.
        The work runs once, unless `attempts` says that it can be repeated after a conflict.
        """
        check_work("transact", work)
        self._require_sync("transact_async")
        self._refuse_open_transaction()
        await_ended_request()
        begin = Begin(attempts, key=given_key(key), fingerprint=fingerprint, shared=shared)
        return transact_own(self._source, scoped(work), timeout_s, begin)

    def atomic[T](
        self,
        work: Callable[[], T] = NOT_GIVEN,
        *,
        attempts: int = 1,
        timeout_s: float = 30.0,
        shared: Sequence[str] = (),
    ) -> T:
        """Runs `work` in the running transaction, or else in a new one, to which the options apply."""
        check_work("atomic", work)
        self._require_sync("atomic_async")
        scope = scope_to_join()
        if scope is None:
            return self.transact(lambda _: work(), attempts=attempts, timeout_s=timeout_s, shared=shared)
        with all_or_nothing(scope):
            value: T = evaluated(finished(work()))
            return value

    def consume(
        self,
        topic: str,
        handler: Callable[[list[Message], Transaction], object],
        *,
        name: str,
        at: str | None = None,
        lanes: int | None = None,
        at_once: int = ConsumeOptions.at_once,
        most: int = ConsumeOptions.most,
        attempts: int = ConsumeOptions.attempts,
        timeout_s: float = ConsumeOptions.timeout_s,
        stop: Stop | None = None,
    ) -> None:
        """Handles batches in threads until `stop` is set. Their writes and messages commit with the position."""
        self._require_sync("consume_async")
        if inspect.iscoroutinefunction(handler) or not callable(handler):
            raise TypeError("consume takes a plain function, which it calls in a thread.")
        at = at or participant_of(self._source)
        options = ConsumeOptions(topic, name, at, lanes, at_once, most, attempts, timeout_s)
        consumer = Consumer(self._source, options, lambda read: scoped(lambda tx: handler(read(), tx)), [stop])
        consumer.run()

    def _require_sync(self, other: str) -> None:
        if self._source.is_async:
            raise NemconError("INVALID_REQUEST", f"An async engine needs {other}.")

    def _refuse_open_transaction(self) -> None:
        if isinstance(here := place.get(), ReadOnlyCall):
            raise here.refuse_write()
        if transaction_id() is not None:
            raise NemconError(
                "INVALID_REQUEST",
                "A transaction is running already. Join it with service.atomic, or leave it with nemcon.outside(). "
                "If an Idempotency-Key has begun it, let the function user of Idempotency return False for this route.",
            )
        if self._source.is_in_plain_transaction():
            raise NemconError(
                "INVALID_REQUEST",
                "A local transaction is open, and would commit apart from the one that begins here. "
                "Put service.atomic or service.transact around the local transaction.",
            )
        if self._source.holds_plain_connection():
            raise NemconError(
                "INVALID_REQUEST",
                "A session or connection has read, and still holds a connection that can't join. Waiting for a second "
                "one could exhaust the pool. Call close() on it before service.atomic or service.transact. "
                "The work can then use the same session.",
            )


def scope_to_join() -> Scope | None:
    here = place.get()
    if isinstance(here, ClientAttempt) and not here.is_over:
        raise here.refuse("atomic can't join nemcon.transact. Use service.transact.")
    return here if isinstance(here, Scope) and here.is_open else None


def await_ended_request() -> None:
    """Work that outlives its request may begin a transaction only if that request has committed."""
    scope = current_scope()
    if scope is not None and not scope.is_open:
        scope.await_commit()


@contextmanager
def all_or_nothing(scope: Scope) -> Iterator[None]:
    """A block can't be undone alone, so its error rolls the request back. The request waits for the block's end."""
    block = object()
    scope.atomic_blocks.add(block)
    try:
        yield
    except BaseException as error:
        scope.note_failed_block("atomic", error)
        raise
    finally:
        scope.atomic_blocks.remove(block)
