"""Requests to nemcon's HTTP API, at one or several addresses (docs/use/http-api.md)."""

import json
import math
import os
import random
import re
import select
import ssl
import threading
import time
import uuid
from collections.abc import Mapping
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any
from urllib.parse import urlsplit

from .._errors import NemconError, OutcomeUnknown, TransactionAborted
from .context import without_context
from .credentials import tls_context, token_headers

# How long an abort may take, also after the deadline.
ABORT_S = 2.0
# How long one of several servers may be silent before the next one is asked.
SILENCE_S = 3.0
ROUND_PAUSE_S = 0.1
# Most requests must not be repeated, so none is sent on a connection that the server may be closing as idle.
IDLE_S = 2.0
# With TLS 1.3 a server refuses a certificate after the handshake, while the client writes or reads.
TLS_REFUSALS = (ssl.SSLError, ConnectionResetError, BrokenPipeError)

# For each list of addresses, the index of the one that is asked first.
_preferred: dict[str, int] = {}
# Each thread keeps its own connection, since a socket of gevent serves only the thread that has made it.
_thread = threading.local()


class _Kept:
    def __init__(self, address: str, context: ssl.SSLContext | None) -> None:
        parts = urlsplit(address)
        self.place = (os.getpid(), address, context)
        self.used_at = 0.0
        is_secure = parts.scheme == "https"
        self.connection = HTTPSConnection(parts.netloc, context=context) if is_secure else HTTPConnection(parts.netloc)

    def __del__(self) -> None:
        if connection := getattr(self, "connection", None):
            connection.close()

    @staticmethod
    def take(address: str) -> _Kept:
        context = tls_context()
        kept: _Kept | None = vars(_thread).pop("kept", None)
        is_fresh = kept and kept.place == (os.getpid(), address, context) and time.monotonic() < kept.used_at + IDLE_S
        if kept and is_fresh and kept.connection.sock is not None:
            # An idle connection is readable only if the server has closed it.
            poll = select.poll()
            poll.register(kept.connection.sock, select.POLLIN)
            if not poll.poll(0):
                return kept
        return _Kept(address, context)


class _Unreached(NemconError):
    """No connection was made, so any request may go to the next address."""


class _OtherProgram(NemconError):
    """The answer is neither nemcon's nor that of a load balancer without a server, so a run does not ask again."""


class Api:
    def __init__(self, url: str | None, timeout_s: float) -> None:
        self.url = url or os.environ.get("NEMCON_URL", "")
        self._addresses = [each.rstrip("/") for each in re.split(r"\s*,\s*", self.url.strip())]
        if not all(each.startswith(("http://", "https://")) for each in self._addresses):
            raise NemconError(
                "CONFIG_INVALID", "Set NEMCON_URL, or the option url, to an address such as http://127.0.0.1:7410."
            )
        self.deadline = time.monotonic() + timeout_s

    @property
    def address(self) -> str:
        return self._in_turn()[0]

    def left_s(self) -> float:
        left_s = self.deadline - time.monotonic()
        if left_s <= 0:
            raise NemconError("DEADLINE_EXCEEDED", "The transaction's time is over.")
        return left_s

    def left_ms(self) -> int:
        return int(self.left_s() * 1000) + 1

    def pause(self, pause_s: float) -> bool:
        """Returns False if there is no time for another attempt."""
        if time.monotonic() + pause_s >= self.deadline:
            return False
        time.sleep(pause_s)
        return True

    def post(self, path: str, body: object, headers: Mapping[str, str]) -> dict[str, Any]:
        return self.send(f"/v1/transactions/{path}", json.dumps(body, allow_nan=False), headers)

    def get(self, path: str) -> dict[str, Any]:
        return self.send(f"/v1/{path}", None, {})

    def send(self, path: str, text: str | None, headers: Mapping[str, str]) -> dict[str, Any]:
        """At most one server carries the request out. An abort is raised."""
        *firsts, last = self._in_turn()
        for address in firsts:
            with suppress(_Unreached):
                status, answer = self._exchange(address, path, text, headers)
                if answer.get("reason") != "NOT_MINE":
                    return _unless_aborted(status, answer)
        return _unless_aborted(*self._exchange(last, path, text, headers))

    def ask(self, path: str, body: Mapping[str, object], headers: Mapping[str, str]) -> dict[str, Any]:
        """Repeats a request of a run at the next address, for as long as that may help."""
        told = None
        id, unanswered, first_sent_at = uuid.uuid4().hex, 0, time.monotonic()
        silence_s = SILENCE_S if len(self._addresses) > 1 else math.inf
        while True:
            for address in self._in_turn():
                repeat = {"Nemcon-Repeat": f"{id} {unanswered} {int((time.monotonic() - first_sent_at) * 1000)}"}
                answer = None
                try:
                    text = json.dumps({"leftMs": self.left_ms(), **body})
                    status, answer = self._exchange(address, path, text, {**headers, **repeat}, silence_s)
                    if status < 300:
                        return answer
                    if answer.get("retryable"):
                        self._pass_over(address)
                    raise _problem_in(answer)
                except NemconError as error:
                    unanswered += answer is None
                    error.retryable &= not isinstance(error, _OtherProgram)
                    # The end of the time says less than the failure before it.
                    if told is not None and error.reason == "DEADLINE_EXCEEDED" and not error.retryable:
                        raise told from None
                    if not error.retryable:
                        raise
                    told = told if told is not None and error.reason == "DEADLINE_EXCEEDED" else error
            if told is not None and not self.pause(random.uniform(0.5, 1) * ROUND_PAUSE_S):
                raise told

    def _in_turn(self) -> list[str]:
        first = _preferred.get(self.url, 0)
        return self._addresses[first:] + self._addresses[:first]

    def _pass_over(self, address: str) -> None:
        _preferred[self.url] = (self._addresses.index(address) + 1) % len(self._addresses)

    def _exchange(
        self, address: str, path: str, text: str | None, headers: Mapping[str, str], silence_s: float = math.inf
    ) -> tuple[int, dict[str, Any]]:
        own = {"Content-Type": "application/json", **headers, **token_headers(address)}
        timeout_s = min(silence_s, self.left_s())
        kept = _Kept.take(address)
        connection = kept.connection
        kind: type[NemconError] = _Unreached
        try:
            connection.timeout = timeout_s if len(self._addresses) == 1 else min(timeout_s, SILENCE_S)
            if connection.sock is None:
                connection.connect()
            kind = NemconError
            connection.sock.settimeout(timeout_s)
            with without_context():
                method, body = ("GET", None) if text is None else ("POST", text.encode())
                connection.request(method, urlsplit(address).path + path, body, own)
                response = connection.getresponse()
            content = self.body_of(response)
            kind = _OtherProgram if response.status < 500 else NemconError
            answer: dict[str, Any] = json.loads(content)
        except BaseException as error:
            connection.close()
            if not isinstance(error, (OSError, HTTPException, ValueError)):
                raise
            self._pass_over(address)
            self.left_s()
            raise kind("COORDINATOR_UNREACHABLE", _no_answer(address, error), retryable=True) from error
        kept.used_at, _thread.kept = time.monotonic(), kept
        return response.status, answer

    def body_of(self, response: HTTPResponse) -> bytes:
        body = bytearray()
        while chunk := response.read1():
            body += chunk
            self.left_s()
        # This raises if the body is shorter than its Content-Length.
        response.read()
        return bytes(body)


def _unless_aborted(status: int, answer: dict[str, Any]) -> dict[str, Any]:
    if status >= 300 or answer.get("outcome") == "aborted":
        raise _problem_in(answer)
    return answer


def _problem_in(answer: dict[str, Any]) -> NemconError:
    reason, detail = answer.get("reason", "INTERNAL"), answer.get("detail", "")
    if "KEY_IN_PROGRESS" in (reason, answer.get("abortReason")):
        held = OutcomeUnknown("KEY_IN_PROGRESS", detail)
        held.retryable = True
        return held
    kind = TransactionAborted if answer.get("outcome") == "aborted" else NemconError
    refusal = kind(reason, detail, answer.get("retryable", False))
    refusal._abort_reason = answer.get("abortReason", "")
    return refusal


def _no_answer(address: str, error: BaseException) -> str:
    if not address.startswith("https://") or not isinstance(error, TLS_REFUSALS):
        return f"{address} gave no answer. Check that nemcon serve runs there."
    return (
        f"{address} gave no answer over TLS: {error}. Check NEMCON_TLS_AUTHORITY, "
        "and NEMCON_TLS_CERTIFICATE with NEMCON_TLS_KEY or else NEMCON_CALLER_TOKEN."
    )
