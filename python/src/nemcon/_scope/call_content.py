"""What a request asks for, by which a repeat is told from another request to the same path."""

from __future__ import annotations

import hashlib
import re
from typing import Literal

# Stands for a body that can't be read before it is sent.
UNREAD = object()
# Each try has its own ticket and its own span.
OF_ONE_TRY = re.compile(r"nemcon-.*|traceparent|tracestate|baggage|sentry-trace|grpc-trace-bin|b3|x-b3-.*|x-datadog-.*")
CREDENTIALS = {"authorization", "cookie"}


class Content:
    def __init__(self, url: str, headers: list[tuple[str, str]], body: object) -> None:
        """The names of the headers are in lower case."""
        self._url = url
        self._headers = {(name, value) for name, value in headers if not OF_ONE_TRY.fullmatch(name)}
        self._body_digest = _digest_of(body)

    def sameness(self, status: int, later: Content) -> Literal["same", "different", "unknown"]:
        """`status` is the one with which this request was refused."""
        if self._url != later._url:
            return "different"
        if self._body_digest is None or later._body_digest is None:
            return "unknown"
        if self._body_digest != later._body_digest:
            # A client draws a new boundary whenever it encodes a form.
            is_multipart = dict(self._headers).get("content-type", "").startswith("multipart/")
            return "unknown" if is_multipart else "different"
        changed = {name for name, _ in self._headers ^ later._headers}
        # A header that differs may count the tries, or name another tenant.
        return "same" if not changed or (status == 401 and changed <= CREDENTIALS) else "unknown"


def _digest_of(body: object) -> bytes | None:
    if body is None or isinstance(body, str):
        body = (body or "").encode(errors="surrogatepass")
    return hashlib.sha256(body).digest() if isinstance(body, bytes | bytearray) else None
