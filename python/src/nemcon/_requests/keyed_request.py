"""
A request with an Idempotency-Key runs in a transaction that stores its response under the key (docs/use/keys.md).
Keys and values have the same format as those of Node's middleware.
"""

import base64
import json
import re
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

from .._core.client import Transaction
from .._core.context import without_context
from .._core.exchange import Exchange, current_exchange
from .._core.source import Source
from .._core.statuses import may_write
from .._core.warnings import warn
from .._errors import NemconError, OutcomeUnknown, is_passing
from .._scope.scope import Scope
from .._transactions.own_transaction import transact_own
from .._transactions.runs import Begin, FailedResponse

UNSTORED_HEADERS = ("set-cookie", "date", "connection", "keep-alive", "transfer-encoding", "content-length")
# A client repeats its request after these, so they always roll back.
REPEATED_STATUSES = (408, 409, 425, 429)
# A repeat may succeed after these. Each commits, so that failed logins still count, and so uses up a round.
UNREPLAYED_STATUSES = (401, 403)
LAST_ROUND = 15
VALUE_LENGTH = 65_536
REPLAYED = ("Idempotent-Replayed", "true")
# A handler is not written to run twice for one request, so the retry is left to its caller.
ONCE = 1
RETRY = ("Retry-After", "1")


@dataclass(frozen=True)
class Answer:
    status: int
    headers: list[tuple[str, str]]
    body: bytes
    # The response in its framework's form, if the application has just made it.
    original: Any = None


class Refusal(Exception):
    def __init__(self, status: int, reason: str, message: str, *headers: tuple[str, str]) -> None:
        body = json.dumps({"reason": reason, "message": message}).encode()
        self.answer = _with_length(status, [("Content-Type", "application/json"), *headers], body)


def _with_length(status: int, headers: list[tuple[str, str]], body: bytes) -> Answer:
    return Answer(status, [*headers, ("Content-Length", str(len(body)))] if body else headers, body)


def is_keyed(source: Source, method: str, header: str | None, ticket: str | None) -> bool:
    if source.options.idempotency is None or header is None or not may_write(method):
        return False
    return ticket is None


class KeyedRequest:
    """Its constructor and its methods raise a Refusal for the middleware to send."""

    def __init__(self, source: Source, header: str, user: object) -> None:
        assert source.options.idempotency is not None
        self.options = source.options.idempotency
        self._source = source
        self._clients_key = key = _key_in(header.strip())
        if user is None or user == "":
            raise Refusal(
                401,
                "UNAUTHENTICATED",
                "A request with an Idempotency-Key needs a known user. Log in, or send it without the key.",
            )
        if not isinstance(user, str):
            raise TypeError(f"The function user of the option idempotency returns a str or False, not {type(user)}.")
        self._key = "http:" + sha256(f"{key}\n{user}".encode(errors="surrogatepass")).hexdigest()

    def check_size(self, body_bytes: int) -> None:
        if body_bytes > self.options.max_body_bytes:
            raise too_large()

    def answer(self, fingerprint: str, handle: Callable[[Scope, str], Answer]) -> Answer:
        """`handle` runs the application in the scope with the ticket. It is called once at most."""
        run = _Run(fingerprint, handle, current_exchange().for_middleware(self._clients_key))
        for number in range(LAST_ROUND + 1):
            run.is_last_round = number == LAST_ROUND
            try:
                begin = Begin(ONCE, key=f"{self._key}:{number}", shared=self.options.shared)
                stored = transact_own(self._source, run.work, self.options.timeout_s, begin, exchange=run.exchange)
            except NemconError as error:
                raise run.refusal_for(error) from error
            if stored is run.value:
                return run.answer
            if _kind_of(stored) != "refused":
                break
        return _replayed(stored, fingerprint)


def is_atomic(source: Source, request: Any, ticket: str | None) -> bool:
    options = source.options.atomic_requests
    return options is not None and ticket is None and options.when(request)


def answer_atomically(source: Source, handle: Callable[[Scope, str], Answer]) -> Answer:
    """Runs a request without a key, for the option atomic_requests."""
    options = source.options.atomic_requests
    assert options is not None
    run = _Run("", handle, current_exchange().for_middleware())
    try:
        with without_context():
            transact_own(source, run.work, options.timeout_s, Begin(ONCE, shared=options.shared), exchange=run.exchange)
    except NemconError as error:
        return run.refusal_for(error).answer
    return run.answer


class _Run:
    """A request without a key has an empty fingerprint."""

    answer: Answer

    def __init__(self, fingerprint: str, handle: Callable[[Scope, str], Answer], exchange: Exchange) -> None:
        self.exchange = exchange
        self.is_last_round = False
        self.value: dict[str, Any] = {}
        self._fingerprint = fingerprint
        self._handle = handle
        self._scope: Scope | None = None

    def work(self, scope: Scope, ticket: str, transaction: Transaction) -> dict[str, Any]:
        self._scope = scope
        transaction._stage = "begun"
        scope.rollback_statuses = REPEATED_STATUSES if self._fingerprint else ()
        try:
            self.answer = self._handle(scope, ticket)
        except Exception:
            scope.check()
            raise
        if not scope.is_prepared:
            if (
                scope.rollback_cause is not None
                and not scope.is_rollback_only
                and not scope.reports_failure(self.answer.status)
            ):
                # Unlike a caller with a ticket, this client would not learn of the rollback.
                raise scope.rollback_cause
            raise FailedResponse(self.value, self.answer.status)
        self.value = self._to_store(scope, self.answer) if self._fingerprint else {}
        return self.value

    def _to_store(self, scope: Scope, answer: Answer) -> dict[str, Any]:
        if answer.status in UNREPLAYED_STATUSES and not scope.join.has_sent and not self.is_last_round:
            return {"version": 1, "kind": "refused"}
        origin = {"key": self.exchange.key, "request": self.exchange.request}
        head = {"version": 1, "origin": origin, "request": self._fingerprint, "status": int(answer.status)}
        headers = [[name, value] for name, value in answer.headers if name.lower() not in UNSTORED_HEADERS]
        body = base64.b64encode(zlib.compress(answer.body)).decode()
        whole = {**head, "kind": "response", "headers": headers, "body": body}
        if len(json.dumps(whole, separators=(",", ":"))) <= VALUE_LENGTH:
            return whole
        warn("NEMCON_RESPONSE_NOT_STORED", "A response is too large to store, so a repeat of its request gets a 410.")
        return {**head, "kind": "too-large"}

    def refusal_for(self, error: NemconError) -> Refusal:
        """The callers are strangers, so the detail goes only to the log."""
        warn(
            "NEMCON_ROLLED_BACK",
            f"A request's own transaction has failed: {error}",
            cause=error.reason,
            transaction=self.exchange.transaction,
        )
        if isinstance(error, OutcomeUnknown) and not self._fingerprint:
            return Refusal(504, error.reason, "It is not known whether the request was carried out.")
        if error.reason == "KEY_EXPIRED":
            lost = "A request with this Idempotency-Key may have been carried out, and its response is lost."
            return Refusal(410, error.reason, f"{lost} Check that before you send it with a new key.")
        has_no_database = error.reason == "OPERATION_FAILED" and not hasattr(self._scope, "part")
        if not (is_passing(error) or has_no_database):
            return Refusal(500, error.reason, "The request has failed.")
        status = 409 if error.reason == "KEY_IN_PROGRESS" else 503
        return Refusal(
            status, error.reason, "The request has no result yet. Retry it, with the same key if any.", RETRY
        )


def too_large() -> Refusal:
    return Refusal(413, "MESSAGE_TOO_LARGE", "The body is too large for a request with an Idempotency-Key.")


def _key_in(header: str) -> str:
    key = header
    if header.startswith('"'):
        quoted = re.fullmatch(r'"((?:[^"\\]|\\["\\])*)"', header)
        key = re.sub(r"\\(.)", r"\1", quoted[1]) if quoted else ""
    if not re.fullmatch("[ -~]{1,256}", key):
        raise Refusal(400, "INVALID_REQUEST", "An Idempotency-Key has 1 to 256 printable ASCII characters.")
    return key


def fingerprint_of(method: str, path: str, query: str, content_type: str, body: bytes) -> str:
    """A client draws a new multipart boundary for each try, so that is left out."""
    if boundary := re.match(r'multipart/.*?;\s*boundary=(?:"([^"]+)"|([^;\s]+))', content_type, re.IGNORECASE):
        body = body.replace((boundary[1] or boundary[2]).encode(), b"")
    target = f"{path}?{query}" if query else path
    return sha256(f"{method} {target}\n".encode() + body).hexdigest()


def _kind_of(stored: Any) -> object:
    return stored.get("kind") if isinstance(stored, dict) and stored.get("version") == 1 else None


def _replayed(stored: Any, fingerprint: str) -> Answer:
    kind = _kind_of(stored)
    if kind not in ("response", "too-large"):
        raise Refusal(500, "INTERNAL", "This version of the service can't read what is stored for the key.")
    if stored["request"] != fingerprint:
        raise Refusal(422, "KEY_REUSED", "This Idempotency-Key was used for another request.")
    if kind == "too-large":
        message = f"The request was carried out with status {stored['status']}. Its response was too large to store."
        raise Refusal(410, "MESSAGE_TOO_LARGE", message, REPLAYED)
    headers = [(name, value) for name, value in stored["headers"]]
    return _with_length(stored["status"], [*headers, REPLAYED], zlib.decompress(base64.b64decode(stored["body"])))
