"""Atomic commit across services (python/README.md). `nemcon.sqlalchemy` and `nemcon.django` have the middleware."""

from pkgutil import extend_path as _extend_path

from ._core.client import Branch, Result, Transaction, join
from ._core.context import Outcome, after_decision, bind, outside, set_rollback_only, transaction_id
from ._core.idempotency import AtomicRequests, Idempotency
from ._core.log_records import add_transaction_to_records as _add_transaction_to_records
from ._core.messages import Message, send
from ._core.response import Response
from ._effects.hooks import after_commit, on_abort
from ._errors import NemconError, OutcomeUnknown, TransactionAborted
from ._transactions.explicit import transact

# Code that is generated from the protocol buffers is `nemcon.v1`, and lies in a folder of the application.
__path__ = _extend_path(__path__, __name__)
_add_transaction_to_records()

__all__ = [
    "AtomicRequests",
    "Branch",
    "Idempotency",
    "Message",
    "NemconError",
    "Outcome",
    "OutcomeUnknown",
    "Response",
    "Result",
    "Transaction",
    "TransactionAborted",
    "after_commit",
    "after_decision",
    "bind",
    "join",
    "on_abort",
    "outside",
    "send",
    "set_rollback_only",
    "transact",
    "transaction_id",
]
