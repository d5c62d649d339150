"""Gives each record of `logging` the attribute `nemcon_transaction`, which is empty outside a transaction."""

import logging
from typing import Any

from .client import open_join
from .context import ClientAttempt, current_run, transaction_id
from .warnings import FIELD, id_for_log


def add_transaction_to_records() -> None:
    """A filter would have to be added to each handler."""
    make = logging.getLogRecordFactory()

    def make_with_transaction(*args: Any, **kwargs: Any) -> logging.LogRecord:
        record = make(*args, **kwargs)
        setattr(record, FIELD, id_for_log(_present_transaction()))
        return record

    logging.setLogRecordFactory(make_with_transaction)


def _present_transaction() -> str:
    if isinstance(run := current_run(), ClientAttempt):
        return run.transaction_id
    branch = open_join.get()
    return transaction_id() or ("" if branch is None else branch.transaction.id)
