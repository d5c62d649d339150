"""Warnings in the log `nemcon`. docs/use/aborts.md#warnings lists their codes."""

import logging
import re
import time

log = logging.getLogger("nemcon")

FIELD = "nemcon_transaction"
ID = re.compile(r"[a-zA-Z][\w-]{0,62}\.[0-9a-z]{4,8}\.[0-9a-z]{8,11}(-[0-9a-z]{8})?", re.ASCII)
SECRET = re.compile(r"~[\w-]{22}", re.ASCII)

# Texts with data in them must not fill the log, or the memory.
MOST_PER_MINUTE = 10
_minutes: dict[tuple[str, str], tuple[float, set[str]]] = {}


def id_for_log(transaction: str) -> str:
    """Anybody can send a ticket, so only the form of an id is taken."""
    return transaction if ID.fullmatch(transaction) else ""


def _name_transaction(record: logging.LogRecord) -> bool:
    """Puts the id into the text too, since few formats show the attribute. The extra `transaction` may name it."""
    transaction = id_for_log(vars(record).pop("transaction", "")) or getattr(record, FIELD, "")
    text = SECRET.sub("~...", record.getMessage())
    setattr(record, FIELD, transaction)
    record.msg, record.args = text if transaction in text else f"{text} (transaction {transaction})", ()
    return True


log.addFilter(_name_transaction)


def warn(code: str, text: str, error: BaseException | None = None, cause: str = "", transaction: str = "") -> None:
    """Logs each text once a minute. Each `cause` has its own limit, so that a frequent one does not hide a rare one."""
    now = time.monotonic()
    minute = _minutes.get((code, cause))
    if minute is None or now - minute[0] >= 60:
        minute = _minutes[code, cause] = (now, set())
    _, texts = minute
    if len(texts) < MOST_PER_MINUTE and text not in texts:
        texts.add(text)
        log.warning("%s: %s", code, text, exc_info=error, extra={"code": code, "transaction": transaction})
